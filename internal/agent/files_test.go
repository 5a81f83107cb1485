//go:build unix

package agent

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func expectText(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Fatalf("%s has %q, %v; want %q", name, got, err, want)
	}
}

func TestADeletedSourceIsDeliveredAndWarningsAreShownOnce(t *testing.T) {
	dir := t.TempDir()
	o := Options{
		To:     dir + "/out",
		Copy:   dir,
		Render: client.RenderOptions{Keys: client.Keys("a"), Overlays: client.Overlay("prod/")},
	}
	a, err := build(o)
	must(t, err)
	var log strings.Builder
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	read := func(text string, sources ...string) readResult {
		return readResult{
			document: &client.Copy{
				Source:   a.copies.source,
				Document: []byte(text),
				Keys:     []int{0, 1},
				Sources:  sources,
				Warnings: []string{"careful"},
			},
		}
	}
	must(t, a.receive(t.Context(), read("", "prod/a")))
	must(t, a.receive(t.Context(), read("2", "a", "prod/a")))
	must(t, a.receive(t.Context(), read("3", "a")))
	expectText(t, o.To, "3")
	must(t, a.receive(t.Context(), read("2", "a", "prod/a")))
	if strings.Count(log.String(), "careful") != 1 || !slices.Equal(a.status.Warnings, []string{"careful"}) {
		t.Errorf("status %v, log:\n%s", a.status.Warnings, &log)
	}

	a, err = build(o)
	must(t, err)
	a.options.Wait = time.Minute
	results := make(chan readResult, 1)
	results <- read("3", "a") // The copy still has prod/a.
	must(t, a.awaitFirst(t.Context(), results))
	expectText(t, o.To, "3")
}

func TestTheGivenPathIsRestored(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, files{"one/etc/out": "", "two/etc/out": "", "other": "keep"})
	must(t, os.Symlink("one", dir+"/current"))
	must(t, os.Symlink("one/etc/out", dir+"/link"))
	for to, damages := range map[string][]string{
		"/current/etc/out": {"rm one/etc/out", "echo 9 > one/etc/out", "rm -r one", "mv one old",
			"ln -sfn two current", "ln -sf $PWD/other two/etc/out"},
		"/link": {"rm -r one", "ln -sf two/etc/new link", "rm link"},
	} {
		a, err := build(Options{To: dir + to})
		must(t, err)
		must(t, offer(t, a, "1"))
		for _, damage := range damages {
			must(t, a.runCommand(t.Context(), []string{"sh", "-c", "cd " + dir + " && " + damage}, nil))
			a.maintain(t.Context())
			expectText(t, dir+to, "1")
		}
		must(t, errors.Join(os.Remove(dir+to), os.Mkdir(dir+to, 0o755)))
		if a.maintain(t.Context()); !strings.Contains(a.status.Problems["destination"], "remove it") ||
			a.status.StaleSince.IsZero() {
			t.Errorf("problems %v, stale since %v", a.status.Problems, a.status.StaleSince)
		}
		must(t, errors.Join(os.Remove(dir+to), os.MkdirAll(dir+"/one/etc", 0o755)))
	}
	expectText(t, dir+"/other", "keep")
}

func TestAChangedTemplateIsReread(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, files{"t": "a{{.a}}"})
	a, err := build(Options{To: dir + "/out", Template: dir + "/t"})
	must(t, err)
	must(t, offer(t, a, `{"a":1}`))
	before := "a1"
	for _, step := range []struct{ text, want, failing string }{
		{"b{{.a}}", "b1", ""}, {"{{", "b1", "template"}, {"{{.x}}", "b1", "document"}, {"c{{.a}}", "c1", ""},
		{`{{.Files.Get "a"}}`, "c1", "template"}, {"c{{.a}}", "c1", ""},
	} {
		writeFiles(t, dir, files{"t": step.text})
		a.maintain(t.Context())
		expectText(t, dir+"/out", before) // The file may be half written.
		a.maintain(t.Context())
		expectText(t, dir+"/out", step.want)
		if before = step.want; a.status.Problems[step.failing] == "" && len(a.status.Problems)+len(step.failing) > 0 {
			t.Errorf("%v: problems %v", step, a.status.Problems)
		}
	}
}

func TestSettleWaitsForABurstButNotForever(t *testing.T) {
	out := t.TempDir() + "/out"
	bubble.Test(t, func(t *testing.T) {
		a, err := build(Options{To: out, Settle: time.Second})
		must(t, err)
		must(t, offer(t, a, "first"))
		results := make(chan readResult)
		go a.loop(t.Context(), results)
		burst := func(text string, changes int) {
			for range changes {
				results <- readResult{document: &client.Copy{Source: a.copies.source, Document: []byte(text)}}
				time.Sleep(900 * time.Millisecond)
			}
			synctest.Wait()
		}
		burst("short", 5)
		expectText(t, out, "first")
		time.Sleep(200 * time.Millisecond)
		expectText(t, out, "short")
		burst("endless", 12)
		expectText(t, out, "endless")
	})
}

func TestTemplateFunctions(t *testing.T) {
	dir := t.TempDir()
	render := func(text string) ([]byte, error) {
		writeFiles(t, dir, files{"t": text})
		parsed, err := readTemplate(dir + "/t")
		must(t, err)
		return executeTemplate(parsed, []byte(`{"l":["a",1.10,null],"o":{"on":"no","d":1.10,"z":null},"s":"secret%!","n":7,"e":"","Files":{"Get":"key"}}`+
			filesSeparator+archive(t, files{"d/bin": "\x00\xff"})))
	}
	for text, want := range map[string]string{
		`{{.x.y | default 1}} {{default 2 $.x}} {{index .x "y" | default 3}} {{default 4 (index . "x")}} {{.e | default 5}} {{.n | default 6}}`: "1 2 3 4 5 7",
		`{{required "set n" .n}} {{join "," .l}} {{(split "," "a,b")._1}} {{splitList "," "a,b" | json}}`:                                       `7 a,1.10 b ["a","b"]`,
		`{{toYaml .o | nindent 2}}`:                                   "\n  d: 1.10\n  \"on\": \"no\"\n  z: null",
		`{{quote .n}} {{b64enc "hi"}} {{b64dec "aGk="}}`:              `"7" aGk= hi`,
		`{{printf "%s %03d %v 1%%" .s .n .o.d}}`:                      "secret%! 007 1.10 1%",
		`{{.Files.Get "d/bin"}} {{$.Files.Get "d/bin" | b64enc}}`:     "\x00\xff AP8=",
		`{{.Files.Get}}{{$o := .o}}{{with $o}}{{.on}}{{else}}{{end}}`: "keyno",
	} {
		if got, err := render(text); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for want, texts := range map[string][]string{
		"toYaml": {
			"{{.}}", "{{.l}}", "{{if .e}}{{else}}{{.o}}{{end}}",
			`{{define "d"}}{{.}}{{end}}{{template "d" .o}}`, "{{range .}}{{.}}{{end}}",
			"{{print .o}}", "{{println .l}}", `{{printf "%v" .o}}`, "{{html .o}}", "{{js .l}}",
			"{{urlquery .o}}", "{{quote .o}}", `{{join "," .o}}`,
		},
		"one verb for each": {`{{printf "%d" .s}}`, `{{printf "%s" .n}}`, `{{printf "%d" .o.d}}`,
			`{{printf "%v %v" .n}}`, `{{printf "" .s}}`},
		"no such key": {`{{.Files.Get "x"}}`, `{{define "d"}}{{.}}{{end}}{{template "d"}}`},
		"set x":       {`{{required "set x" .x}}`, `{{.e | required "set x"}}`},
		"base64":      {"{{b64dec .s}}"},
		"width":       {"{{indent -1 .s}}"},
	} {
		for _, text := range texts {
			_, err := render(text)
			expectError(t, err, want)
		}
	}
}

func TestShellSyntaxIsWarnedOf(t *testing.T) {
	for line, want := range map[string]string{
		`true $(cat pid)`: "$", `true "$HOME"`: "$", "true `id`": "`", "true *.conf": "*",
		"true ~/x": "~", "true # note": "#", "true\ntrue": "\n",
		`true '$HOME *' "*" a~ {}`: "", `sh -ec "echo $HOME"`: "", `true -c $HOME`: "$",
	} {
		words, err := parseCommand(line)
		if got := shellSyntax(line, words); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
	var log strings.Builder
	_, err := New(Options{Namespace: "pay", Wait: 1, Timeout: 1,
		Program: []string{"true", "--pass=secret$X", "&&", "true"}}, slog.New(slog.NewTextHandler(&log, nil)))
	if must(t, err); strings.Count(log.String(), "sh -c") != 2 || strings.Contains(log.String(), "secret") {
		t.Errorf("want two warnings without the words:\n%s", &log)
	}
}

func TestContradictoryFileOptions(t *testing.T) {
	dir, key := t.TempDir(), client.RenderOptions{Keys: client.Keys("app.yaml")}
	for want, o := range map[string]Options{
		"either --to":        {To: dir + "/out", ToDir: dir},
		"as it is stored":    {ToDir: dir, Template: "t"},
		"put {}":             {ToDir: dir, Check: "true"},
		"omit --once":        {To: dir + "/out", Once: true, Program: []string{"true"}},
		"waits for none":     {ToDir: dir, Once: true, Settle: time.Second},
		"pass --format json": {To: dir + "/app.json", Render: key},
		"--profile needs":    {To: dir + "/out", Render: client.RenderOptions{Profile: "prod"}},
		"need --key":         {Program: []string{"true"}, Render: client.RenderOptions{Separator: "__"}},
		"put env before":     {ToDir: dir, Check: "A=1 true {}"},
	} {
		_, err := build(o)
		expectError(t, err, want)
	}
}
