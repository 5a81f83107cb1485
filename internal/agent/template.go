package agent

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	templateBytesMax = 1 << 20
	outputBytesMax   = 16 << 20
)

var errOutputLimit = fmt.Errorf("the template's output exceeds the limit of %d bytes", outputBytesMax)

// templateFile is the file of --template.
type templateFile struct {
	name   string
	parsed *template.Template
	// readsFiles is set if the template contained .Files.Get when the agent started. Only then does the agent
	// fetch the stored files along with the document.
	readsFiles bool
	// text is the source of parsed, and lastRead is the file's content at the last read.
	text, lastRead []byte
	// problem says why the file's last version is not in use.
	problem error
	// isStream is set for a pipe, which can be read only once.
	isStream bool
}

func readTemplate(name string) (*templateFile, error) {
	text, err := readTemplateText(name)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(name)
	t := &templateFile{name: name, text: text, lastRead: text, isStream: err != nil || !info.Mode().IsRegular()}
	t.parsed, t.readsFiles, err = parseTemplate(name, text)
	return t, err
}

// reread reloads the template if the file has changed. The file may be half-written, so a new text counts only
// once two consecutive calls have read it. While the file is unusable, each call returns the error, and the
// previous template stays in use.
func (t *templateFile) reread() (changed bool, err error) {
	if t.isStream {
		return false, nil
	}
	text, err := readTemplateText(t.name)
	stable := bytes.Equal(text, t.lastRead)
	t.lastRead = text
	switch {
	case !stable:
		return false, t.problem
	case err == nil && !bytes.Equal(text, t.text):
		err = t.use(text)
		changed = err == nil
	}
	t.problem = nil
	if err != nil {
		t.problem = fmt.Errorf("the previous template stays in use: %w", err)
	}
	return changed, t.problem
}

// use parses text, and replaces the template with it. After an error, the template is unchanged.
func (t *templateFile) use(text []byte) error {
	parsed, readsFiles, err := parseTemplate(t.name, text)
	if err != nil {
		return err
	}
	if readsFiles && !t.readsFiles {
		return errors.New("the new one calls .Files.Get, for which the agent must read more from the store; restart the agent")
	}
	t.parsed, t.text = parsed, text
	return nil
}

func readTemplateText(name string) ([]byte, error) {
	text, err := bounded.ReadFile(name, templateBytesMax)
	if errors.Is(err, bounded.ErrTooLong) {
		return nil, fmt.Errorf("%s exceeds the limit of %d bytes", name, templateBytesMax)
	}
	if err != nil {
		return nil, err
	}
	if text, err = textfile.UTF8(name, text); err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf("%s is empty and would erase --to; write the template first", name)
	}
	return text, nil
}

// parseTemplate parses a template, and adapts its syntax tree with a rewriter. readsFiles reports whether the
// template calls .Files.Get.
func parseTemplate(name string, text []byte) (parsed *template.Template, readsFiles bool, err error) {
	parsed, err = template.New(filepath.Base(name)).Option("missingkey=error").Funcs(helmFunctions()).Funcs(functions).
		Parse(string(text))
	if err != nil {
		return nil, false, withSyntaxHint(err)
	}
	var r rewriter
	for _, one := range parsed.Templates() {
		r.rewriteList(one.Root)
	}
	return parsed, r.readsFiles, nil
}

// withSyntaxHint adds a remedy to parse errors that are typical of Helm, Jinja and consul-template syntax.
func withSyntaxHint(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "bad character"):
		return fmt.Errorf(`%w; read the key db/max-conn with {{index . "db" "max-conn"}}`, err)
	case strings.HasSuffix(text, "not defined"):
		return fmt.Errorf("%w; read the key db/url with {{.db.url}}; the functions are has, json, .Files.Get, those of Go's text/template, "+
			"and most of Helm's, such as default, toYaml and upper; docs/reference/agent.md lists them", err)
	}
	return err
}

// executeTemplate renders the template with a JSON document. If the template reads files, the JSON is followed
// by filesSeparator and an archive of the stored files.
func executeTemplate(t *templateFile, document []byte) ([]byte, error) {
	budget := newStepBudget(len(document))
	t.parsed.Funcs(budget.meter(helmFunctions(), functions))
	document, archive, _ := bytes.Cut(document, []byte(filesSeparator))
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	var data any
	if decoder.Decode(&data) != nil {
		return nil, errors.New("the document is not valid JSON")
	}
	if t.readsFiles {
		files, err := client.DecodeTree(archive)
		if err != nil {
			return nil, err
		}
		read := func(name string) (string, error) { return fileText(files, name) }
		t.parsed.Funcs(budget.meter(template.FuncMap{fileFunction: read}))
	}
	var out limitedBuffer
	if err := t.parsed.Execute(&out, toTemplateValue(data)); err != nil {
		return nil, withoutValues(err)
	}
	return out, nil
}

// fileText implements .Files.Get. files must be sorted by path.
func fileText(files []client.TreeFile, name string) (string, error) {
	i, found := slices.BinarySearchFunc(files, name, func(f client.TreeFile, name string) int {
		return strings.Compare(f.Path, name)
	})
	if !found {
		return "", safeError("no such key; write it, or name it without --prefix, such as tls/store.p12")
	}
	return string(files[i].Bytes), nil
}

// errorPosition matches the start of an execution error, such as `template: a:1:2: executing "a" at <.db>: `.
var errorPosition = regexp.MustCompile(`(?s)^template: .*? at <.*?>: `)

// withoutValues redacts a template error, because text/template may quote configuration values, which may be
// secret. It keeps the position and replaces the reason, unless that is a safeError from the agent's own
// functions.
func withoutValues(err error) error {
	position := errorPosition.FindString(err.Error())
	switch reason, isSafe := errors.AsType[safeError](err); {
	case isSafe:
		return fmt.Errorf("%s%w", position, reason)
	case errors.Is(err, errOutputLimit):
		return errOutputLimit
	case strings.HasPrefix(err.Error(), position+"map has no entry"):
		return fmt.Errorf("%s%w", position, errMissing)
	}
	return fmt.Errorf("%sthe action can't use its arguments; compare their types with the output of conclave render; of numbers, only integers can be compared", position)
}

// toTemplateValue converts decoded JSON for a template, in place. Integers become int64, so that they can be
// compared. Other numbers become decimal and keep their digits, and nil becomes null.
func toTemplateValue(value any) any {
	switch v := value.(type) {
	case nil:
		return null(nil)
	case json.Number:
		if n, err := v.Int64(); err == nil && strconv.FormatInt(n, 10) == string(v) {
			return n
		}
		return newDecimal(v)
	case map[string]any:
		for name, member := range v {
			v[name] = toTemplateValue(member)
		}
	case []any:
		for i, element := range v {
			v[i] = toTemplateValue(element)
		}
	}
	return value
}

// limitedBuffer collects a template's output, up to outputBytesMax.
type limitedBuffer []byte

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(*b)+len(p) > outputBytesMax {
		return 0, errOutputLimit
	}
	*b = append(*b, p...)
	return len(p), nil
}
