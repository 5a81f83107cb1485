//go:build unix

package agent

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v, want an error with %q and without values", err, part)
	}
}

func build(o Options) (*Agent, error) {
	o.Namespace, o.Wait, o.Timeout = "pay", time.Minute, time.Minute
	return New(o, slog.New(slog.DiscardHandler))
}

func offer(t *testing.T, a *Agent, text string) error {
	return a.receive(t.Context(), readResult{document: &client.Copy{Source: a.copies.source, Document: []byte(text)}})
}

func TestTemplates(t *testing.T) {
	render := func(text string) ([]byte, error) {
		name := filepath.Join(t.TempDir(), "t")
		must(t, os.WriteFile(name, []byte(text), 0o600))
		parsed, err := readTemplate(name)
		must(t, err)
		return executeTemplate(parsed, []byte(`{"n":[9007199254740993,1.10,1e400,-0,0,null],"s":"secret<","a-b":{"c":10}}`))
	}
	for text, want := range map[string]string{
		`{{range .n}}{{.}} {{end}}`:                 "9007199254740993 1.10 1e400 -0 0  ",
		`{{json .n}}{{json .s}}`:                    `[9007199254740993,1.10,1e400,-0,0,null]"secret<"`,
		`{{gt (index . "a-b" "c") 9}}`:              "true",
		`{{not (or (index .n 4) (index .n 5))}}`:    "true",
		"\ufeff{{has . `s`}} {{has . `x` `y`}}\r\n": "true false\r\n",
	} {
		if got, err := render(text); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		`{{.x}}`:                           "<.x>: no such key",
		`{{index . .s}}`:                   "no such key",
		`{{index .n 6}}`:                   "no such key",
		"\n{{range .s}}{{end}}":            "t:2:",
		`{{lt (index .n 1) (index .n 2)}}`: "only integers",
		`{{eq . .}}`:                       "types",
		`{{range 17}}{{printf "%999999d" 1}}{{end}}`: "limit",
	} {
		_, err := render(text)
		expectError(t, err, want)
	}
}

func TestContradictoryOptions(t *testing.T) {
	to, program := filepath.Join(t.TempDir(), "out"), []string{"true"}
	for want, o := range map[string]Options{
		"pass --to":            {},
		"regular file":         {To: t.TempDir()},
		"create the directory": {To: to + "/below"},
		"octal":                {To: to, Mode: "4755"},
		"put {}":               {To: to, Check: "true"},
		"without a shell":      {To: to, Check: "true {} && false"},
		"closing":              {To: to, Check: "true '{}"},
		"name the program":     {To: to, OnChange: "restart"},
		"or --pid-file":        {To: to, OnChange: "signal:HUP"},
		"has the signals":      {To: to, OnChange: "signal:HOP", Program: program},
		"can't change":         {OnChange: "signal:HUP", Program: program},
		"--spread":             {To: to, Spread: time.Second},
	} {
		_, err := build(o)
		expectError(t, err, want)
	}
}

func TestQuotesInCommands(t *testing.T) {
	got, err := parseCommand(` true 'a "b";' "" à\x'y z'` + "\r")
	if want := []string{"true", `a "b";`, "", `à\xy z`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestReservedVariablesInEveryFormat(t *testing.T) {
	for format, good := range map[client.Format]string{
		client.FormatEnv: "A='x\nPATH=y'\n", client.FormatDotenv: "A=\"'\nPATH=y\"\n", client.FormatEnvFile: "A='\n",
	} {
		a, err := build(Options{To: filepath.Join(t.TempDir(), "out"), Render: client.RenderOptions{Format: format}})
		must(t, err)
		must(t, offer(t, a, good))
		expectError(t, offer(t, a, good+"LD_PRELOAD='secret'\n"), "LD_PRELOAD")
		for _, name := range []string{"GLIBC_TUNABLES", "GCONV_PATH"} {
			expectError(t, offer(t, a, good+name+"='secret'\n"), name)
		}
	}
}

func TestModesAndLinks(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Symlink("out", dir+"/link"))
	for _, step := range []struct {
		to, mode, text string
		want           fs.FileMode
	}{{"/out", "", "1", 0o640}, {"/out", "604", "1", 0o604}, {"/link", "", "2", 0o604}, {"/link", "0400", "3", 0o400}} {
		a, err := build(Options{To: dir + step.to, Mode: step.mode, Copy: dir})
		must(t, err)
		must(t, offer(t, a, step.text))
		for name, want := range map[string]fs.FileMode{dir + "/out": step.want, a.copies.ownPath: 0o600} {
			info, err := os.Stat(name)
			must(t, err)
			if text, _ := os.ReadFile(name); info.Mode() != want || !strings.HasSuffix(string(text), step.text) {
				t.Errorf("%v: %s has mode %v and text %q", step, name, info.Mode(), text)
			}
		}
	}
}

func TestAHangingCheckIsKilledAndRetried(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Check: "sh -c 'sleep 60' {}"})
	must(t, err)
	a.options.Timeout = time.Millisecond
	expectError(t, offer(t, a, "1"), "--timeout")
	if left, _ := os.ReadDir(dir); len(left) > 0 || a.nextApply.due == nil {
		t.Errorf("files %v, retry %v; want no file, and a retry", left, a.nextApply)
	}
}

func TestTheNewestCopyThatPassesTheCheckWins(t *testing.T) {
	for _, c := range []struct {
		revision       uint64
		fallback, want string
	}{{9, "good", "fallback"}, {1, "good", "copy"}, {9, "bad", "copy"}} {
		dir := t.TempDir()
		a, err := build(Options{To: dir + "/out", Copy: dir, Fallback: dir + "/fallback", Check: "grep good {}"})
		must(t, err)
		must(t, a.copies.save(client.NewCopy(a.copies.source, "c", &client.Document{Revision: 5, Bytes: []byte("good")})))
		must(t, client.NewCopy(a.copies.source, "c", &client.Document{Revision: c.revision, Bytes: []byte(c.fallback)}).
			WriteFile(a.copies.fallbackPath))
		if !a.applyCopy(t.Context()) || a.status.From != c.want {
			t.Errorf("%v: started from %q", c, a.status.From)
		}
	}
}
