package document_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// fragments are special to at least one reader.
var fragments = []string{
	"a", "B", "n", "7", " ", "\t", "\f", "\n", "\r", "'", `"`, "`", `\`, "$", "${x}", "$(id)", "#", "!", "=", ":",
	"export ", `\u0041`, "é", "日", "😀", "\u00a0", "\u2028", "\ufeff", "\x01", "\x00",
}

func randomText(r *rand.Rand) (text string) {
	for range r.IntN(7) {
		text += fragments[r.IntN(len(fragments))]
	}
	return text
}

// randomFile renders those of 2,000 seeded values that the format accepts.
func randomFile(t *testing.T, format document.Format) (path string, want map[string]string) {
	r, options := rand.New(rand.NewPCG(1, 2)), document.RenderOptions{Format: format, KeepCase: true}
	want = map[string]string{"v_Long": strings.Repeat("x", 64<<10-len("v_Long=\n"))}
	parts := entries("v_Long", "", want["v_Long"])
	for i := range 2000 {
		name, value := fmt.Sprint("v_N", i), randomText(r)
		if format == document.Properties {
			name = randomText(r) + name
		}
		_, err := new(document.Workspace).Render(entries(name, "", value), options)
		if err == nil {
			parts, want[name] = append(parts, entries(name, "", value)...), value
		} else if refusal, ok := errors.AsType[*document.RenderError](err); !ok || refusal.Keys[0] != name {
			t.Fatalf("%q is not refused by key: %v", value, err)
		}
	}
	text, err := new(document.Workspace).Render(parts, options)
	path = filepath.Join(t.TempDir(), "rendered")
	if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil || len(want) < 1500 {
		t.Fatalf("rendered %d values: %v", len(want), err)
	}
	return path, want
}

// runReader runs a program with an empty environment, or skips the test if it is missing.
func runReader(t *testing.T, program string, args ...string) []byte {
	path, err := exec.LookPath(program)
	if err != nil {
		path, err = exec.LookPath(filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), program)) // That folder has a kubectl.
	}
	if err != nil {
		tier.Missing(t, "needs %s in the PATH", program)
	}
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), path, args...)
	command.Env, command.Stderr = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}, &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &stderr)
	}
	return out
}

func parse[T any](t *testing.T, text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func readWithShell(t *testing.T, path string) map[string]string {
	got := map[string]string{}
	for variable := range strings.SplitSeq(string(runReader(t, "sh", "-aec", `. "$0"; env -0`, path)), "\x00") {
		name, value, _ := strings.Cut(variable, "=")
		got[name] = value
	}
	return got
}

func readWithNode(t *testing.T, path string) map[string]string {
	if !bytes.HasPrefix(runReader(t, "node", "-p", "typeof util.parseEnv"), []byte("function")) {
		tier.Missing(t, "node is older than 20.12 and reads no multi-line values")
	}
	return parse[map[string]string](t, runReader(t, "node", "--env-file="+path, "-p", "JSON.stringify(process.env)"))
}

func readWithKubectl(t *testing.T, path string) map[string]string {
	server := httptest.NewServer(http.NotFoundHandler()) // keeps kubectl away from any real cluster
	defer server.Close()
	out := runReader(t, "kubectl", "--server", server.URL, "create", "configmap", "c",
		"--from-env-file", path, "--dry-run=client", "-o", "json")
	return parse[struct{ Data map[string]string }](t, out).Data
}

func readWithJava(t *testing.T, path string) map[string]string {
	// macOS has a java that only prints how to install one, and fails.
	modules, err := exec.CommandContext(t.Context(), "java", "--list-modules").Output()
	if err != nil || !bytes.Contains(modules, []byte("jdk.compiler")) {
		tier.Missing(t, "needs a java with a compiler (Debian: default-jdk-headless)")
	}
	return parse[map[string]string](t,
		runReader(t, "java", "-XX:TieredStopAtLevel=1", "testdata/ReadProperties.java", path))
}

func TestRealReadersGetTheStoredValues(t *testing.T) {
	tier.CI(t)
	for format, read := range map[document.Format]func(*testing.T, string) map[string]string{
		document.Env: readWithShell, document.Dotenv: readWithNode,
		document.EnvFile: readWithKubectl, document.Properties: readWithJava,
	} {
		t.Run(string(format), func(t *testing.T) {
			path, want := randomFile(t, format)
			got := read(t, path)
			for name, value := range want {
				if found, ok := got[name]; !ok || found != value {
					t.Errorf("%q: read %.80q, stored %.80q", name, found, value)
				}
			}
			t.Logf("read back %d values", len(want))
		})
	}
}

func TestValuesThatAFormatCannotCarryAreRefusedByKey(t *testing.T) {
	for format, values := range map[document.Format][]string{
		document.Dotenv:     {"\xff", "\x00", "a\r\nb", "it's $HOME", "'\"\n", `$a\`},
		document.EnvFile:    {"\xff", "\x00", "a\n", "a\r", strings.Repeat("x", 64<<10-2)},
		document.Properties: {"\xff"},
	} {
		for _, value := range values {
			_, err := render(entries("a", "text/plain", "fine", "k", "text/plain", value), "", format)
			if refusal, ok := errors.AsType[*document.RenderError](err); !ok || !slices.Equal(refusal.Keys, []string{"k"}) {
				t.Errorf("%s of %.20q: %v", format, value, err)
			}
		}
		if _, err := render(entries("a/b", "", "", "a.b", "", ""), "", format); !errors.Is(err, document.ErrRender) {
			t.Errorf("%s of two keys with one name: %v", format, err)
		}
	}
}

func TestLineFormatsReserveMemoryForTheirEscapes(t *testing.T) {
	for _, format := range []document.Format{document.Env, document.Dotenv, document.Properties} {
		var reserved int64
		w := document.Workspace{Reserve: func(size int64) (func(), error) {
			reserved = max(reserved, size)
			return func() {}, nil
		}}
		out, err := w.Render(entries("k", "", strings.Repeat("'\x01", 200_000)), document.RenderOptions{Format: format})
		if err != nil || reserved < 3*int64(len(out)) {
			t.Errorf("%s: reserved %d bytes for an output of %d: %v", format, reserved, len(out), err)
		}
	}
}
