package exchange

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

func TestCheckKeyReportsWhatNodesRefuse(t *testing.T) {
	deep := strings.Repeat("[", 65) + strings.Repeat("]", 65)
	for _, value := range []string{"{{ x }}", "!Ref x", ".inf", "!!binary AA==", "{<<: 1}", "1.0e+999", "&a [*a]", deep} {
		got := CheckKey(new(document.Workspace), "k", []byte("a: 0755\nb: "+value), yamlType)
		if len(got) != 2 || got[1].Line != 2 {
			t.Errorf("%s: got %v, want a second warning, for line 2", value, got)
		}
	}
	for _, value := range []string{"1e999", deep, "[1,]"} {
		if got := CheckKey(new(document.Workspace), "k", []byte("\n"+value), jsonType); len(got) != 1 || got[0].Line != 2 {
			t.Errorf("%s: got %v, want one warning for line 2", value, got)
		}
	}
}

func TestAmbiguityWarningMatchesDecoder(t *testing.T) {
	for scalar := range strings.FieldsSeq("yes NO 0755 089 0o17 0b11 -0x1F 1_000 1_0.5 22:22 1e3 2024-01-31") {
		value, err := document.Decode([]byte(scalar), yamlType)
		_, reading, found := strings.Cut(fmt.Sprint(textfile.AmbiguousScalars([]byte(scalar))), "Conclave reads it as ")
		if err != nil || !found || (value == scalar) != strings.HasPrefix(reading, "a string") {
			t.Errorf("%s is %#v (%v), but the warning says %q", scalar, value, err, reading)
		}
	}
}

func TestLostCharactersWarn(t *testing.T) {
	for format, byCount := range map[Format][2][]string{
		Properties: {
			{`p=C\:\\Program Files\\new`, `p=Error:\n\tb\u00e9`, `p=http\://a`},
			{`p=C:\Program Files\app`, `p=C:\new\tools`, `p=\d+`, `p=.\temp`, `p=C:\`},
		},
		Dotenv: {
			{`P='C:\nginx'`, `P=C:\nginx`, `P="Error:\nb"`, `Q="a#b"`, `Q=a #b`},
			{`P="C:\nginx"`, `P="opt\bin\nginx"`, `Q=a#b`},
		},
	} {
		for want, lines := range byCount {
			for _, line := range lines {
				if got := mustRead(t, line, "f", format).Warnings; len(got) != want {
					t.Errorf("%s: got %q, want %d warnings", line, got, want)
				}
			}
		}
	}
}

func TestCheckKeyWarnsOfOctalByFileName(t *testing.T) {
	for key, want := range map[string]int{"a.yaml": 1, "a.txt": 0} {
		if got := CheckKey(new(document.Workspace), key, []byte("mode: 0755\n"), "text/plain"); len(got) != want {
			t.Errorf("%s: got %v, want %d warnings", key, got, want)
		}
	}
}

func TestCheckKeyQuotesNoValue(t *testing.T) {
	for _, c := range []struct{ key, mediaType, value string }{
		{"a.json", "", `{"hush": 1, "hush": 2}`},
		{"a", jsonType, `{"hush": 1, "hush": 2}`},
		{"a", jsonType, `{"a": hush}`},
		{"a.yaml", "", "hush: 1\nhush: 2\n"},
		{"a", yamlType, "hush: 1\nhush: 2\n"},
		{"a", yamlType, "a: *hush\n"},
		{"a.toml", "", "hush = 1\nhush = 2\n"},
		{"a.toml", "", "a = hush\n"},
		{".env", "", "hush it\n"},
		{"a.properties", "", "hush=\\u12\n"},
	} {
		got := CheckKey(new(document.Workspace), c.key, []byte(c.value), c.mediaType)
		if len(got) != 1 || strings.Contains(got[0].WithoutNames().Reason, "hush") {
			t.Errorf("%s %q: got %v", c.key, c.value, got)
		}
	}
}

func TestSkipNoteIgnoresTemplateMarksThatParse(t *testing.T) {
	for text, wantsNote := range map[string]bool{
		"pool: 8\nhost: <%= host %>\n":                        false,
		"pool: 8\nhost: <%= host %>\npool: 9\n":               false,
		"pool: 8\n<% if large %>\npool: 9\n<% end %>\n":       true,
		"pool: 8\npool: 9\n<% if large %>\nb: 1\n<% end %>\n": true,
	} {
		if note := SkipNote("settings.yml", []byte(text), "application/yaml"); (note != "") != wantsNote {
			t.Errorf("SkipNote(%q) = %q, want a note: %t", text, note, wantsNote)
		}
	}
}
