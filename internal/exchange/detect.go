package exchange

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

var (
	// jsonStart matches the start of an object, or of an array that is empty or holds objects, but not
	// [section].
	jsonStart = regexp.MustCompile(`^(\{|\[\s*([{\]]|$))`)
	// manifestField matches the field apiVersion in YAML or JSON.
	manifestField = regexp.MustCompile(`(?m)(^|[{,]) *["']?apiVersion["']? *:`)
	// assignment matches name=, which may be dotenv or properties.
	assignment = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\pL\pN_.-]+[ \t]*=`)
	})
	// envAssignment matches "export name=" and UPPER_CASE=, which count as dotenv.
	envAssignment = regexp.MustCompile(`^(export[ \t]+\w+|[A-Z_][A-Z0-9_]*)[ \t]*=`)
)

// formatByName returns Properties or Dotenv if a file's name implies that format. Otherwise it returns Auto,
// which means that the content must decide. It also returns Auto if head, the start of the content, looks like
// JSON, because an export in JSON lines may have any name.
func formatByName(name string, head []byte) Format {
	base := strings.TrimSuffix(strings.ToLower(filepath.Base(name)), ".txt") // Notepad appends it
	// A JSON or YAML extension wins over ".env." within the name, as in app.env.yaml.
	_, isDocument := TypeByExtension(base)
	switch format := document.FileFormat(document.Part{Key: base}); {
	case isDocument, jsonStart.Match(bytes.TrimLeftFunc(head, flatfile.IsBlank)):
		return Auto
	case format == document.Properties:
		return Properties
	case format == document.Dotenv, strings.Contains(base, ".env."): // also app.env.example
		return Dotenv
	}
	return Auto
}

// detect returns the format of a file. It fails where a guess could change a value.
func detect(text []byte, name string) (Format, error) {
	if format := formatByName(name, text); format != Auto {
		return format, nil
	}
	start := skipComments(text)
	format := Auto
	switch {
	// A file with only comments and blank lines is a valid dotenv file without keys.
	case len(start) == 0, envAssignment.Match(start):
		format = Dotenv
	case jsonStart.Match(start):
		format = detectJSON(start)
	// A line such as db.pool=8 fits both dotenv and properties, which treat quotes and backslashes differently.
	// A guess is safe only if both give the same result.
	case assignment().Match(start):
		if !sameAsDotenvAndProperties(text) {
			return "", fmt.Errorf("%s has NAME=value lines whose meaning depends on the format; add --format dotenv, env-file or properties", name)
		}
		format = Dotenv
	case manifestField.Match(start):
		format = ConfigMap
	}
	if format == Auto {
		return "", fmt.Errorf("%s: unknown format; name it with --format (nested splits JSON or YAML into keys), or store the file as one value with conclave put", name)
	}
	return format, nil
}

// checkStart returns an error if the text starts with a Markdown code fence or a // comment. Both are common in
// pasted text, and would hide the file's format.
func checkStart(text []byte, name string) error {
	start := bytes.TrimLeftFunc(text, flatfile.IsBlank)
	for marker, what := range map[string]string{"```": "a Markdown code fence", "//": "a // comment"} {
		if bytes.HasPrefix(start, []byte(marker)) {
			return fmt.Errorf("%s:%d: the file starts with %s; remove it", name, textfile.Line(text, len(text)-len(start)), what)
		}
	}
	return nil
}

// skipComments returns text from its first line that is neither blank nor a comment.
func skipComments(text []byte) []byte {
	for {
		text = bytes.TrimLeftFunc(text, flatfile.IsBlank)
		if !bytes.HasPrefix(text, []byte("#")) {
			return text
		}
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
}

// fieldPresent records that a JSON field exists, without a copy of its value.
type fieldPresent bool

// UnmarshalJSON accepts any value.
func (p *fieldPresent) UnmarshalJSON([]byte) error {
	*p = true
	return nil
}

// detectJSON returns the format of a JSON file, based on the fields of its first object, or Auto if it is
// unknown. The order of the cases matters: both Conclave's and Consul's entries have a key, and only Consul's
// have flags.
func detectJSON(text []byte) Format {
	var has struct{ Key, Text, Base64, Flags, Header, KVs, APIVersion fieldPresent }
	err := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("[")))).Decode(&has)
	switch {
	// This isn't JSON, but YAML such as {apiVersion: v1}.
	case err != nil && manifestField.Match(text[:min(len(text), 64)]):
		return ConfigMap
	// Lines is Conclave's own export, whose entries have text or base64. Invalid JSON goes there too, because
	// that format's parser explains the syntax error.
	case err != nil, bool(has.Text || has.Base64):
		return Lines
	case bool(has.Key && has.Flags):
		return Consul
	case bool(has.Key):
		return Lines
	case bool(has.APIVersion):
		return ConfigMap
	case bool(has.Header || has.KVs):
		return Etcd
	}
	return Auto
}

// sameAsDotenvAndProperties reports whether text has the same keys and values as .env and as .properties.
func sameAsDotenvAndProperties(text []byte) bool {
	if len(text) > maxTextBytes {
		return false
	}
	asDotenv := newSource("")
	if err := asDotenv.readDotenv(text, ""); err != nil {
		return false
	}
	asProperties := newSource("")
	if err := asProperties.readProperties(text, ""); err != nil {
		return false
	}
	sameItem := func(a, b Item) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	return slices.EqualFunc(asDotenv.Items, asProperties.Items, sameItem)
}
