//go:build unix

package agent

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestDestinationMustNotOverwriteInput(t *testing.T) {
	dir := t.TempDir()
	input := dir + "/input"
	must(t, os.WriteFile(input, []byte("{{.a}}"), 0o600))
	must(t, os.Symlink(input, dir+"/link"))
	for _, o := range []Options{{Template: input}, {Fallback: input}, {PIDFile: input, OnChange: "signal:HUP"}} {
		for _, o.To = range []string{input, dir + "/link"} {
			_, err := build(o)
			expectError(t, err, "would overwrite")
		}
	}
}

func TestTemplateMistakesNameTheRemedy(t *testing.T) {
	name := t.TempDir() + "/t"
	for text, want := range map[string]string{
		"": "is empty", "\ufeff\r\n": "is empty",
		"{{.max-conn}}": "{{index", "{{.db/url}}": "{{index",
		"{{ db.host }}": "{{.db.url}}", "{{.a | now}}": "has, json",
	} {
		must(t, os.WriteFile(name, []byte(text), 0o600))
		_, err := readTemplate(name)
		expectError(t, err, want)
	}
}

func TestFilesOfOtherFormatsGetJSONOnlyOnRequest(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/t", []byte("{{.a}}"), 0o600))
	for name, want := range map[string]string{
		"/.env": "dotenv", "/a.Properties": "--format properties", "/a.toml": "--template",
	} {
		_, err := build(Options{To: dir + name})
		expectError(t, err, want)
		_, err = build(Options{To: dir + name, Render: client.RenderOptions{Format: client.FormatJSON}})
		must(t, err)
		_, err = build(Options{To: dir + name, Template: dir + "/t"})
		must(t, err)
	}
}

func TestAMistypedOverlayIsLoggedOnce(t *testing.T) {
	a, err := build(Options{
		To: t.TempDir() + "/out", Render: client.RenderOptions{Overlays: client.Overlay("eu/", "typo/")},
	})
	must(t, err)
	var log strings.Builder
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	for _, text := range []string{"1", "2"} {
		must(t, a.receive(t.Context(), readResult{
			document: &client.Copy{
				Source: a.copies.source, Document: []byte(text), Keys: []int{1, 1, 0},
				Warnings: []string{`overlay "typo/" matches no key; check its spelling`},
			},
		}))
	}
	if got := log.String(); strings.Count(got, "matches no key") != 1 || !strings.Contains(got, `overlay \"typo/\"`) {
		t.Errorf("want one warning, about typo/:\n%s", got)
	}
}

func TestAMissingCopyNamesWhatSelectsIt(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Copy: dir})
	must(t, err)
	_, problems := a.copies.load()
	expectError(t, errors.Join(problems...), "this --to or program")
}
