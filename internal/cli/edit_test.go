package cli

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestEditLosesNoConcurrentChange(t *testing.T) {
	for name, before := range map[string]string{"of a value": "first", "of its creation": ""} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("TMPDIR", t.TempDir())
			real := startNode(t)
			c, err := client.New(client.Options{Endpoints: []string{real}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			write := func(value string) {
				if _, err := c.Put(t.Context(), "pay", "k", []byte(value), client.PutOptions{}); err != nil {
					t.Error(err)
				}
			}
			if before != "" {
				write(before)
			}
			// Another client writes just before the edited value arrives.
			target, err := url.Parse(real)
			if err != nil {
				t.Fatal(err)
			}
			proxy := httputil.NewSingleHostReverseProxy(target)
			between := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut {
					write("somebody else's")
				}
				proxy.ServeHTTP(w, r)
			}))
			defer between.Close()

			editor := filepath.Join(t.TempDir(), "editor")
			if err := os.WriteFile(editor, []byte("#!/bin/sh\nprintf mine > \"$1\"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			var complaints bytes.Buffer
			env := func(name string) string {
				return map[string]string{"EDITOR": editor, "CONCLAVE_ENDPOINT": between.URL}[name]
			}
			p := command.Program{
				Name:   "conclave",
				Getenv: env,
				Stdin:  strings.NewReader(""),
				Stdout: io.Discard,
				Stderr: &complaints,
			}
			if status := run(t.Context(), p, []string{"edit", "pay", "k"}); status != exitChanged {
				t.Errorf("status %d with %s, want %d", status, complaints.String(), exitChanged)
			}
			if entry, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{}); err != nil ||
				string(entry.Value) != "somebody else's" {
				t.Errorf("Get = %+v, %v: the other change is lost", entry, err)
			}
			kept, err := filepath.Glob(filepath.Join(os.Getenv("TMPDIR"), "conclave-edit-*", "*"))
			if err != nil || len(kept) != 1 || !strings.Contains(complaints.String(), kept[0]) {
				t.Fatalf("kept %q, %v, and told %s: want one file, and named", kept, err, complaints.String())
			}
			if !strings.Contains(complaints.String(), "The key changed while you edited") {
				t.Errorf("told %s, want why it was not written", complaints.String())
			}
			if text, err := os.ReadFile(kept[0]); err != nil || string(text) != "mine" {
				t.Errorf("kept %q, %v, want what was edited", text, err)
			}
		})
	}
}

func TestAnEditorThatWritesNothingMakesNoKey(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	real := startNode(t)
	env := func(name string) string { return map[string]string{"EDITOR": "true", "CONCLAVE_ENDPOINT": real}[name] }
	for _, args := range [][]string{{"edit", "pay", "k"}, {"edit", "pay", "k", "--type", "application/json"}} {
		var output bytes.Buffer
		p := command.Program{Name: "conclave", Getenv: env, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: &output}
		if status := run(t.Context(), p, args); status != 0 || !strings.Contains(output.String(), "nothing was changed") {
			t.Errorf("%q: status %d with %s", args, status, output.String())
		}
	}
	c, err := client.New(client.Options{Endpoints: []string{real}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if entry, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{}); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("Get = %+v, %v: a key was made", entry, err)
	}
}

func TestAnInterruptWithinTheEditorIsForTheEditor(t *testing.T) {
	real := startNode(t)
	editor := filepath.Join(t.TempDir(), "editor")
	// Ctrl-C on a terminal interrupts both the editor and the command.
	script := "#!/bin/sh\nkill -INT $PPID && sleep 0.5 && printf mine > \"$1\"\n"
	if err := os.WriteFile(editor, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	edit := exec.CommandContext(t.Context(), os.Args[0], "edit", "pay", "k")
	edit.Env = append(os.Environ(), asProgram+"=1", "VISUAL="+editor, "CONCLAVE_ENDPOINT="+real, "TMPDIR="+t.TempDir())
	if out, err := edit.CombinedOutput(); err != nil {
		t.Fatalf("edit: %v with %s", err, out)
	}
	c, err := client.New(client.Options{Endpoints: []string{real}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if entry, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{}); err != nil || string(entry.Value) != "mine" {
		t.Errorf("Get = %+v, %v, want what was edited", entry, err)
	}
}

func TestEditTakesItsEditorAsGitDoes(t *testing.T) {
	tier.Program(t, "sh", "any Unix")
	g := newAPIFixture(t)
	g.check(os.Mkdir("My Editor", 0o700))
	g.save("My Editor/run", "#!/bin/sh\nfor file; do :; done\nprintf %s \"$# $1 $MODE\" | sed \"s|$file|FILE|\" > \"$file\"\n")
	for editor, want := range map[string]string{
		`./My Editor/run`:              "1 FILE ",
		`"./My Editor/run" --wait`:     "2 --wait ",
		`./My\ Editor/run 'two words'`: "2 two words ",
		`MODE=plain './My Editor/run'`: "1 FILE plain",
	} {
		g.env["EDITOR"] = editor
		g.want("edit pay 'a $(key)'", "", exitOK, "")
		if got := g.want("get pay 'a $(key)'", "", exitOK, "").out; strings.TrimSuffix(got, "\n") != want {
			t.Errorf("with EDITOR=%s, the editor got %q, want %q", editor, got, want)
		}
	}
}
