package cli

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// savedForms writes text as Windows programs and people save it, and returns the files.
func savedForms(t *testing.T, text string) (files []string) {
	windows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	for _, form := range []string{windows, string(wide), strings.ReplaceAll("\n"+text, "\n", " \r  ")} {
		files = append(files, scratchFile(t, "file", form))
	}
	return files
}

func scratchFile(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// succeed runs a command that must exit with 0, and returns its standard output.
func succeed(t *testing.T, url, in string, args ...string) string {
	t.Helper()
	got := runCommand(t.Context(), url, in, args...)
	if got.status != exitOK {
		t.Fatalf("%q: got %+v, want success", args, got)
	}
	return got.out
}

func TestParsedFilesGiveTheCleanResultInAnyEncoding(t *testing.T) {
	schemas := savedForms(t, "{\"required\":\n[\"ü\"]}\n")
	txns := savedForms(t, "{\"Then\":\n"+`[{"OP":"PUT","key":"k","type":"application/json","text":"{\"ü\":1}"}]}`)
	for i, patch := range savedForms(t, "{\"a\":\n\"😀\"}\n") {
		url := startNode(t)
		succeed(t, url, "", "schema", "put", "pay", "k", schemas[i])
		succeed(t, url, "", "txn", "pay", txns[i])
		succeed(t, url, "", "patch", "pay", "k", patch+"\r", "--if-match", "*")
		if got := strings.TrimSpace(succeed(t, url, "", "get", "pay", "k")); got != `{"ü":1,"a":"😀"}` {
			t.Errorf("form %d: got %s", i, got)
		}
		succeed(t, url, "", "put", "pay", "raw", patch, "--type", "application/json")
		if want, _ := os.ReadFile(patch); succeed(t, url, "", "get", "pay", "raw") != string(want) {
			t.Errorf("form %d: put changed the bytes", i)
		}
	}
}

func TestParsedFileInUTF16NeedsItsMark(t *testing.T) {
	schema := scratchFile(t, "file", "{\x00}\x00")
	wantRun(t, startNode(t), "", "schema set pay k "+schema, exitFailure, "without a byte order mark")
}

func TestCredentialFilesInAnyEncoding(t *testing.T) {
	for _, file := range savedForms(t, "first-token\nsecond-token\n") {
		if got, err := command.ReadToken(file); got != "first-token" {
			t.Errorf("readToken = %q, %v", got, err)
		}
	}
	if _, err := command.ReadToken(scratchFile(t, "token", "\nBearer x")); err == nil ||
		!strings.Contains(err.Error(), "line 2") {
		t.Errorf("a token with a space: %v", err)
	}
	if _, err := command.ReadToken(scratchFile(t, "token", "a\x00b\x00")); err == nil ||
		!strings.Contains(err.Error(), "without a byte order mark") {
		t.Errorf("a token in UTF-16 without a mark: %v", err)
	}
	certificate, key := writeClientCertificate(t, t.TempDir())
	public, _ := os.ReadFile(certificate)
	private, _ := os.ReadFile(key)
	both, url := string(public)+"\ufeff"+string(private), startNode(t)
	for _, file := range append(savedForms(t, both), scratchFile(t, "latin1", "# Z\xfcrich\n"+both)) {
		succeed(t, url, "", "status", "--ca", file, "--cert", file, "--cert-key", file)
	}
	if _, err := command.ReadPEM(scratchFile(t, "ca.cer", "\x30\x82\x01")); err == nil ||
		!strings.Contains(err.Error(), "DER") {
		t.Errorf("a DER file: %v", err)
	}
}

func TestFlagsAndVariablesAcceptStrayWhiteSpace(t *testing.T) {
	url := startNode(t)
	succeed(t, " "+url+", "+url+",\r", "", "put", "pay", "k", "--value", " V\r", "--timeout", "10s\r")
	got := succeed(t, "", "", "render", "pay", "--endpoint", url+" ,\n"+url,
		"--format", " JSON", "-o", "Text\r", "--revision", "1 ")
	if got != `{"k":" V\r"}`+"\n" {
		t.Errorf("got %q, want the value with its white space intact", got)
	}
}

func TestEditKeepsARefusedFile(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	g := newAPIFixture(t)
	g.want("put pay a.yaml -", "a: 1\n", 0, "")
	g.env["EDITOR"] = scratchFile(t, "editor", "#!/bin/sh\necho 'a: [' > \"$1\"\n")
	g.want("edit pay a.yaml", "", exitUsage, "edits are saved")
	g.want("get pay a.yaml", "", 0, "a: 1")
}

func TestEditReportsWhatTheEditorDid(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	url := startNode(t)
	for _, c := range []struct{ before, saved, stored, warning string }{
		{"a: 1", "a: 2\r\n", "a: 2", ""},
		{"a: 1\r\n", "a: 2\r\n", "a: 2\r\n", ""},
		{"a: 1\n", "a: 2\r\n", "a: 2\r\n", "line ends"},
		{"a: 1", "\ufeffa: 2", "\ufeffa: 2", "byte order mark"},
		{"1", "\xfe\xff\x002\x00\n", "\xfe\xff\x002\x00\n", "encoding"},
		{"a: 1", "a: 1\nb: 0755", "a: 1\nb: 0755", "line 2: an unquoted number"},
	} {
		editor := scratchFile(t, "my editor", "#!/bin/sh\ncp '"+scratchFile(t, "saved", c.saved)+"' \"$1\"\n")
		env := func(name string) string { return map[string]string{"EDITOR": editor, "CONCLAVE_ENDPOINT": url}[name] }
		succeed(t, url, c.before, "put", "pay", "k", "-", "--type", "application/yaml")
		var output bytes.Buffer
		status := run(t.Context(), command.Program{Getenv: env, Stdout: &output, Stderr: &output}, words("edit pay k"))
		got := succeed(t, url, "", "get", "pay", "k")
		if got != c.stored || status != exitOK || !strings.Contains(output.String(), c.warning) {
			t.Errorf("%q: stored %q, status %d, %s", c.saved, got, status, &output)
		}
	}
}

func FuzzParseTxn(f *testing.F) {
	f.Add([]byte(`{"if":[{"key":"a","exists":true}],"then":[{"op":"put","key":"a","text":""}],"else":null}`))
	f.Add([]byte(`{"then":1e999}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var located *textfile.Error
		if txn, err := parseTxn(command.Input{Name: "f", Data: data}); txn == nil &&
			(!errors.As(err, &located) || located.Line < 1) {
			t.Fatalf("an error without a line: %v", err)
		}
	})
}
