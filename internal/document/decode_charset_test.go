package document_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestRenderReadsValuesAsTheyWereSaved(t *testing.T) {
	for _, c := range []struct{ mediaType, value, want string }{
		{typeYAML, "a: 1\n---\nb: 2\n", `[{"a":1},{"b":2}]`},
		{typeYAML, "\ufeff---\r\na: 1\r\n---\r\n# none\r\n---\r\nnull\r\n", `[{"a":1},null]`},
		{typeYAML, "---\na: 1\n---\n", `{"a":1}`},
		{typeYAML + "; charset=latin1", "a: \xe9", `{"a":"é"}`},
		{typeJSON, "\ufeff[1]", `[1]`},
		{typeJSON, "\xff\xfe1\x00", `1`},
		{typeJSON, "\xff\xfe\x00\x001\x00\x00\x00", `1`},
		{typeJSON + "; charset=utf-16be", "\x001", `1`},
		{typeJSON + "; charset=utf-16", `"é"`, `"é"`},
		{"text/plain", "\ufeffa", `"a"`},
		{"text/plain", "\xfe\xff\x00a\xff\xfd", "\"a\ufffd\""},
		{`Text/Plain; Charset="ISO-8859-1"`, "\xe9", `"é"`},
		{"text/plain; charset=iso-8859-1", "é", `"é"`},
		{"text/plain; charset=windows-1252", "\x80", `"€"`},
		{"text/plain; charset=shift_jis", "\x93\xfa", `"日"`},
		{"text/plain; charset=unknown", "é", `"é"`},
		// Bytes that are not valid text stay whole.
		{"text/plain; charset=shift_jis", "\x93", `{"base64":"kw=="}`},
		{"text/plain", "\xff\xfea", `{"base64":"//5h"}`},
		{"application/octet-stream", "\xff\xfea\x00", `{"base64":"//5hAA=="}`},
	} {
		if got, err := embedded(c.value, c.mediaType); got != c.want {
			t.Errorf("%q as %s: got %s, %v; want %s", c.value, c.mediaType, got, err, c.want)
		}
	}
}

func TestDecodeErrorsGiveTheLine(t *testing.T) {
	for value, mediaType := range map[string]string{
		"\ufeff{\r\n\"a\": 1,\r\n}": typeJSON,
		"{\n\"a\": 1\n\"b\": 2}":    typeJSON,
		"{\n\"a\": 1,\n\"a\": 2}":   typeJSON,
		"{\"a\":\n\n tru}":          typeJSON,
		"1\n\n2":                    typeJSON,
		"a: 1\n\nb: \xe9":           typeYAML,
		"a: 1\n---\nb: c: d":        typeYAML,
	} {
		_, err := document.Decode([]byte(value), mediaType)
		if bad, ok := errors.AsType[*document.DecodeError](err); !ok || bad.Line != 3 {
			t.Errorf("%q: got %v, want line 3", value, err)
		}
	}
}

func TestValidationTakesOnePlainDocument(t *testing.T) {
	for _, c := range [][3]string{
		{"a\n---\nb", typeYAML, "more than one YAML"},
		{"\xe9", typeJSON, "not UTF-8"},
	} {
		if got := describeViolations(t, compile(t, "true").Validate([]byte(c[0]), c[1])); !strings.Contains(got, c[2]) {
			t.Errorf("%q: got %q, want %q", c[0], got, c[2])
		}
	}
}

func TestValidateReadsTextAsRenderDoes(t *testing.T) {
	schema := compile(t, `{"const":"é"}`)
	for value, mediaType := range map[string]string{
		"\ufeff\"é\"":                        typeJSON,
		"\xff\xfe\"\x00\xe9\x00\"\x00":       "application/octet-stream",
		"\x00\"\x00\xe9\x00\"":               "text/plain; charset=utf-16be",
		"\"\xe9\"":                           "text/plain; charset=iso-8859-1",
		"\xff\xfe\"\x00\xe9\x00\"\x00\n\x00": typeYAML,
	} {
		if err := schema.Validate([]byte(value), document.TypeOf("a.json", mediaType)); err != nil {
			t.Errorf("Validate(%q as %s) = %v, want nil", value, mediaType, err)
		}
	}
	if err := schema.Validate([]byte("\xff\xfe\"\x00e\x00\"\x00"), typeJSON); !errors.Is(err, document.ErrSchema) {
		t.Errorf("Validate of another string in UTF-16 = %v, want ErrSchema", err)
	}
}

func TestLacksMarkReportsOnlyUnmarkedWideFiles(t *testing.T) {
	const wide = "a\x00=\x001\x00"
	for _, c := range []struct {
		key, mediaType, value string
		want                  bool
	}{
		{".env", "text/plain; charset=utf-8", wide, true},
		{"db", typeJSON, "\x00[\x00]", true},
		{"a.properties", "", wide + "\xe9\x00", true},
		{".env", "text/plain; charset=utf-16le", wide, false},
		{".env", "", "\xff\xfe" + wide, false},
		{"blob", "application/octet-stream", wide, false},
		{"a.yaml", typeYAML, "\x00GITCRYPT\x00", false},
	} {
		got := document.LacksMark(document.Part{Key: c.key, MediaType: c.mediaType, Value: []byte(c.value)})
		if got != c.want {
			t.Errorf("LacksMark(%+v) = %v", c, got)
		}
	}
}
