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

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Options are the flags and arguments of "conclave agent", whose help describes them.
type Options struct {
	Namespace                    string
	Render                       client.RenderOptions
	Template, To, ToDir, Mode    string
	Check, OnChange, PIDFile     string
	Copy, Fallback, Status       string
	Spread, Wait, Grace, Timeout time.Duration
	Settle                       time.Duration
	Probe                        string
	ProbeInterval, ProbeGrace    time.Duration
	ShowOutput, Once             bool
	// GraceGiven makes Grace apply also after a stop signal from outside.
	GraceGiven bool
	Program    []string
	// FirstRead has the Consistency and StaleIfError of the first read. Later reads are linearizable.
	FirstRead client.ReadOptions
	// Version is the agent's version, for its metrics.
	Version string
	// readerFlag is Render.Reader before it gets its default.
	readerFlag string
}

var formats = []client.Format{
	client.FormatJSON, client.FormatYAML, client.FormatEnv, client.FormatDotenv,
	client.FormatEnvFile, client.FormatProperties, client.FormatTOML,
}

// notJSON has the remedy for each file extension whose readers can't parse JSON. YAML readers can.
var notJSON = map[string]string{
	".env": "--format env, dotenv or env-file", ".sh": "--format env", ".properties": "--format properties",
	".ini": "--template", ".toml": "--template", ".xml": "--template",
}

// formatByName returns the format that a file's name implies, or "".
func formatByName(name string) client.Format {
	return client.Format(document.FileFormat(document.Part{Key: filepath.Base(name)}))
}

func extension(name string) string { return strings.ToLower(filepath.Ext(name)) }

// destination returns --to or --to-dir, or "" if the document becomes the program's variables.
func (o *Options) destination() string { return cmp.Or(o.To, o.ToDir) }

// complete sets the default format and rejects contradictory options.
func (o *Options) complete() error {
	if err := cmp.Or(o.checkDestination(), o.checkFirstRead(), o.completeFormat()); err != nil {
		return err
	}
	if err := cmp.Or(o.checkRender(), o.checkTiming(), o.checkProbe(), o.completeReader()); err != nil {
		return err
	}
	if len(o.Program) == 0 {
		return nil
	}
	_, err := exec.LookPath(o.Program[0])
	return err
}

func (o *Options) checkDestination() error {
	switch to := o.destination(); {
	case o.Namespace == "":
		return errors.New("NAMESPACE is empty")
	case o.Once && (to == "" || len(o.Program) > 0):
		return errors.New("--once writes --to or --to-dir and exits; to run a program, omit --once")
	case to == "" && len(o.Program) == 0:
		return errors.New("pass --to FILE, --to-dir DIRECTORY, or a program after --")
	case o.To != "" && o.ToDir != "":
		return errors.New("pass either --to or --to-dir")
	case o.ToDir != "" && (o.Template != "" || o.Render.Format != ""):
		return errors.New("--to-dir writes each key as it is stored; omit --template and --format, or use --to FILE")
	case to == "" && (o.Template != "" || o.Mode != "" || strings.Contains(o.Check, "{}")):
		return errors.New("--template, --mode and {} in --check need --to FILE")
	case to != "" && o.Check != "" && !strings.Contains(o.Check, "{}"):
		return errors.New("--check would not see the new file; put {} where its name belongs")
	case sameFile(o.To, o.Template), sameFile(o.To, o.Fallback), sameFile(o.To, o.PIDFile):
		return fmt.Errorf("--to %s would overwrite the file of --template, --fallback or --pid-file; choose another name", o.To)
	}
	return nil
}

// completeFormat validates --format or sets its default. It leaves the format empty if the first source of --key
// decides it.
func (o *Options) completeFormat() error {
	r, keys := &o.Render, o.Render.Keys.Names()
	switch {
	case r.Format != "" && !slices.Contains(formats, r.Format):
		return fmt.Errorf("--format %q: expected one of %v", r.Format, formats)
	case r.Format != "": // Keep a valid --format.
	case o.ToDir != "":
		r.Format = client.FormatTree
	case o.To == "":
		r.Format = client.FormatEnv
	case o.Template != "":
		r.Format = client.FormatJSON
	case len(keys) > 0:
		from, to := formatByName(keys[0]), formatByName(o.To)
		if from != "" && to != "" && from != to {
			return fmt.Errorf("--to %s would get %s, the format of %s; pass --format %s", o.To, from, keys[0], to)
		}
	case notJSON[extension(o.To)] != "":
		return fmt.Errorf("--to %s would get JSON, the default format; pass %s, or --key for a stored file",
			o.To, notJSON[extension(o.To)])
	default:
		r.Format = client.FormatJSON
	}
	return nil
}

func (o *Options) checkRender() error {
	r, keys := o.Render, o.Render.Keys.Names()
	switch {
	case slices.Contains(keys, ""):
		return errors.New("--key is empty; name a file under --prefix, such as application.yaml")
	case o.destination() == "" && r.Format != client.FormatEnv:
		return fmt.Errorf("--format %s needs --to FILE; use --format env for a program's variables", r.Format)
	case o.Template != "" && r.Format != client.FormatJSON:
		return errors.New("--template reads the JSON document; omit --format")
	case r.Names != "" && r.Names != client.NamesUpper && r.Names != client.NamesKeep:
		return fmt.Errorf("--names %q: expected upper or keep", r.Names)
	case (r.Names != "" || r.Separator != "") && !document.Format(r.Format).HasVariables():
		return errors.New("--names and --separator need --format env, dotenv or env-file")
	case len(keys) == 0 && (r.Separator != "" || r.Format == client.FormatTOML):
		return errors.New("--separator and --format toml need --key")
	case len(keys) == 0 && r.Profile != "" && o.ToDir == "":
		return errors.New("--profile needs --key or --to-dir")
	}
	return nil
}

// completeReader sets the reader name, under which the agent reports to the store, to the host name. It doesn't
// if --reader gave a name, or with --once, which never reports.
func (o *Options) completeReader() error {
	r := &o.Render
	o.readerFlag = r.Reader
	switch {
	case r.Channel != "" && r.Release != "":
		return errors.New("--channel chooses the release; omit --release")
	case o.Once && (r.Reader != "" || o.Probe != ""):
		return errors.New("--once never reports, and gets a channel's stable release; omit --reader and --probe")
	case o.Once:
		return nil
	case r.Reader != "":
		if err := client.CheckReaderName(r.Reader); err != nil {
			return fmt.Errorf("--reader %q: %w", r.Reader, err)
		}
		return nil
	}
	host, _ := os.Hostname()
	if client.CheckReaderName(host) == nil {
		r.Reader = host
	} else if r.Channel != "" || o.Probe != "" {
		return fmt.Errorf("the host name %q can't name a reader; pass --reader", host)
	}
	return nil
}

func (o *Options) checkFirstRead() error {
	switch o.FirstRead.Consistency {
	case "", client.Linear, client.Local:
		return nil
	}
	return fmt.Errorf("--consistency %q: expected linear or local", o.FirstRead.Consistency)
}

func (o *Options) checkTiming() error {
	switch {
	case min(o.Wait, o.Timeout) <= 0:
		return errors.New("--wait and --timeout must be positive, such as 10s")
	case min(o.Spread, o.Grace, o.Settle) < 0:
		return errors.New("--spread, --grace and --settle can't be negative")
	case o.Once && o.Settle > 0:
		return errors.New("--settle delays changes, and --once waits for none; omit one of them")
	}
	return nil
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
