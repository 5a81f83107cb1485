package agent

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"text/template"

	"github.com/conclave-dev/conclave/internal/textfile"
)

const (
	templateBytesMax = 1 << 20
	outputBytesMax   = 16 << 20
)

var (
	errMissing     = errors.New("no such key; write it, or test for it with has")
	errOutputLimit = fmt.Errorf("the template's output exceeds the limit of %d bytes", outputBytesMax)
)

func readTemplate(name string) (*template.Template, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, templateBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(text) > templateBytesMax {
		return nil, fmt.Errorf("%s exceeds the limit of %d bytes", name, templateBytesMax)
	}
	if text, err = textfile.UTF8(name, text); err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf("%s is empty and would erase --to; write the template first", name)
	}
	functions := template.FuncMap{"index": index, "has": has, "json": toJSON}
	parsed, err := template.New(filepath.Base(name)).Option("missingkey=error").Funcs(functions).Parse(string(text))
	if err != nil {
		return nil, withSyntaxHint(err)
	}
	return parsed, nil
}

// withSyntaxHint adds the remedy for habits from Helm, Jinja and consul-template.
func withSyntaxHint(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "bad character"):
		return fmt.Errorf(`%w; read the key db/max-conn with {{index . "db" "max-conn"}}`, err)
	case strings.HasSuffix(text, "not defined"):
		return fmt.Errorf("%w; read the key db/url with {{.db.url}}; the functions are has, json and those of Go's text/template", err)
	}
	return err
}

func execute(t *template.Template, document []byte) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	var data any
	if decoder.Decode(&data) != nil {
		return nil, errors.New("the document is not valid JSON")
	}
	var out limitedBuffer
	if err := t.Execute(&out, exact(data)); err != nil {
		return nil, withoutValues(err)
	}
	return out, nil
}

var errorPlace = regexp.MustCompile(`(?s)^template: .*? at <.*?>: `)

// withoutValues keeps the place of an error and replaces its reason, where text/template prints data.
func withoutValues(err error) error {
	place := errorPlace.FindString(err.Error())
	switch {
	case errors.Is(err, errOutputLimit):
		return errOutputLimit
	case errors.Is(err, errMissing), strings.HasPrefix(err.Error(), place+"map has no entry"):
		return fmt.Errorf("%s%w", place, errMissing)
	}
	return fmt.Errorf("%sthe action can't use its arguments; compare their types with the output of conclave render; of numbers, only integers can be compared", place)
}

// null is false in a condition and prints as null. A nil would print as "<no value>".
type null []struct{}

// String implements fmt.Stringer.
func (null) String() string { return "null" }

// decimal prints its digits and fails in a comparison. A json.Number would compare as text, with 10.5 below 9.5.
type decimal []byte

// String implements fmt.Stringer.
func (d decimal) String() string { return string(d) }

// MarshalJSON implements json.Marshaler.
func (d decimal) MarshalJSON() ([]byte, error) { return d, nil }

// exact makes integers comparable. Every other number keeps its text.
func exact(value any) any {
	switch v := value.(type) {
	case nil:
		return null(nil)
	case json.Number:
		if n, err := v.Int64(); err == nil && strconv.FormatInt(n, 10) == string(v) {
			return n
		}
		return decimal(v)
	case map[string]any:
		for name, member := range v {
			v[name] = exact(member)
		}
	case []any:
		for i, element := range v {
			v[i] = exact(element)
		}
	}
	return value
}

// index replaces the built-in function, which ignores missingkey=error.
func index(value any, path ...any) (any, error) {
	for _, step := range path {
		found := false
		switch v := value.(type) {
		case map[string]any:
			value, found = v[fmt.Sprint(step)]
		case []any:
			if i := reflect.ValueOf(step); i.CanInt() && i.Int() >= 0 && i.Int() < int64(len(v)) {
				value, found = v[i.Int()], true
			}
		}
		if !found {
			return nil, errMissing
		}
	}
	return value, nil
}

func has(value any, path ...any) bool {
	_, err := index(value, path...)
	return err == nil
}

func toJSON(value any) (string, error) {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return strings.TrimSuffix(text.String(), "\n"), err
}

type limitedBuffer []byte

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(*b)+len(p) > outputBytesMax {
		return 0, errOutputLimit
	}
	*b = append(*b, p...)
	return len(p), nil
}
