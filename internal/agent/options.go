package agent

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// Options are the flags and arguments of "conclave agent", whose help describes them.
type Options struct {
	Namespace                    string
	Render                       client.RenderOptions
	Template, To, Mode           string
	Check, OnChange, PIDFile     string
	Copy, Fallback, Status       string
	Spread, Wait, Grace, Timeout time.Duration
	ShowOutput                   bool
	Program                      []string
}

var formats = []client.Format{
	client.FormatJSON, client.FormatYAML, client.FormatEnv, client.FormatDotenv, client.FormatEnvFile, client.FormatProperties,
}

// notJSON has the remedy for each file extension whose readers can't parse JSON. YAML readers can.
var notJSON = map[string]string{
	".env": "--format env, dotenv or env-file", ".sh": "--format env", ".properties": "--format properties",
	".ini": "--template", ".toml": "--template", ".xml": "--template",
}

// complete sets the default format and rejects contradictory options.
func (o *Options) complete() error {
	r := &o.Render
	if o.To == "" {
		r.Format = cmp.Or(r.Format, client.FormatEnv)
	}
	if remedy := notJSON[strings.ToLower(filepath.Ext(o.To))]; remedy != "" && r.Format == "" && o.Template == "" {
		return fmt.Errorf("--to %s would get JSON, the default format; pass %s", o.To, remedy)
	}
	r.Format = cmp.Or(r.Format, client.FormatJSON)
	switch {
	case o.Namespace == "":
		return errors.New("NAMESPACE is empty")
	case o.To == "" && len(o.Program) == 0:
		return errors.New("pass --to FILE, or a program after --")
	case !slices.Contains(formats, r.Format):
		return fmt.Errorf("--format %q: expected one of %v", r.Format, formats)
	case o.To == "" && (o.Template != "" || o.Mode != "" || strings.Contains(o.Check, "{}")):
		return errors.New("--template, --mode and {} in --check need --to FILE")
	case o.To == "" && r.Format != client.FormatEnv:
		return fmt.Errorf("--format %s needs --to FILE; use --format env for a program's variables", r.Format)
	case o.To != "" && o.Check != "" && !strings.Contains(o.Check, "{}"):
		return errors.New("--check would not see the new file; put {} where its name belongs")
	case o.Template != "" && r.Format != client.FormatJSON:
		return errors.New("--template reads the JSON document; omit --format")
	case sameFile(o.To, o.Template), sameFile(o.To, o.Fallback), sameFile(o.To, o.PIDFile):
		return fmt.Errorf("--to %s would overwrite the file of --template, --fallback or --pid-file; choose another name", o.To)
	case r.Names != "" && r.Names != client.NamesUpper && r.Names != client.NamesKeep:
		return fmt.Errorf("--names %q: expected upper or keep", r.Names)
	case r.Names != "" && !document.Format(r.Format).HasVariables():
		return errors.New("--names needs --format env, dotenv or env-file")
	case min(o.Wait, o.Timeout) <= 0:
		return errors.New("--wait and --timeout must be positive, such as 10s")
	case min(o.Spread, o.Grace) < 0:
		return errors.New("--spread and --grace can't be negative")
	case len(o.Program) > 0:
		_, err := exec.LookPath(o.Program[0])
		return err
	}
	return nil
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// parseCommand splits a command at white space outside quotes, and looks up its program.
// A backslash is an ordinary character, as in Windows paths.
func parseCommand(line string) ([]string, error) {
	var words []string
	var quote byte
	inWord := false
	for i, c := range []byte(line) {
		if quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0 {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case quote == 0 && strings.IndexByte("|&;<>", c) >= 0:
			return nil, fmt.Errorf("commands run without a shell; quote the %q, or use sh -c", c)
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case c == quote:
			quote = 0
		default:
			words[len(words)-1] += line[i : i+1]
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the closing %c is missing", quote)
	}
	if len(words) == 0 {
		return nil, errors.New("the command is empty")
	}
	_, err := exec.LookPath(words[0])
	return words, err
}
