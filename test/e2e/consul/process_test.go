//go:build linux

package consul

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
)

// waitTimeout limits every wait. Reaching it means a bug.
const waitTimeout = 60 * time.Second

var (
	binDir string
	builds sync.Map
	// host differs from the manual's 127.0.0.1, so that snippet finds an address that a test forgot to replace.
	host = harness.RandomLoopback()
)

func TestMain(m *testing.M) {
	var err error
	if binDir, err = os.MkdirTemp("", "conclave-consul-"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(binDir) }()
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newAddress(t *testing.T) string { return harness.AddressOn(t, host) }

var await = harness.Await

func awaitText(t *testing.T, read func() string, want string) {
	t.Helper()
	await(t, fmt.Sprintf("%q", want), func() error {
		if got := read(); !strings.Contains(got, want) {
			return fmt.Errorf("got %q", got[max(0, len(got)-1000):])
		}
		return nil
	})
}

// build compiles a package of the module in dir, once per run.
func build(t *testing.T, name, dir, pkg string) string {
	t.Helper()
	program := filepath.Join(binDir, name)
	once, _ := builds.LoadOrStore(name, sync.OnceValue(func() error {
		if out, err := exec.Command("go", "build", "-C", dir, "-ldflags=-s -w", "-o", program, pkg).
			CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", name, err, out)
		}
		return nil
	}))
	must(t, once.(func() error)())
	return program
}

// conclave returns the program's path, and links it into the snippets' PATH. Its own folder can't be on that
// PATH, because Conclave's node would hide Node.js.
func conclave(t *testing.T) string {
	program := harness.Program(t, "conclave")
	if err := os.Symlink(program, filepath.Join(binDir, "conclave")); !errors.Is(err, os.ErrExist) {
		must(t, err)
	}
	return program
}

// newCommand returns a command that inherits no variable but PATH, so that it finds no proxy, token or other
// server.
func newCommand(t *testing.T, dir string, env []string, line ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = dir
	cmd.Env = append([]string{"PATH=" + binDir + ":" + os.Getenv("PATH"),
		"HOME=" + t.TempDir(), "CHECKPOINT_DISABLE=1"}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// start runs a program until the test ends.
func start(t *testing.T, dir string, env []string, line ...string) *harness.Process {
	t.Helper()
	return harness.Start(t, newCommand(t, dir, env, line...))
}

// run returns a program's standard output. Its error includes the standard error.
func run(t *testing.T, dir string, env []string, line ...string) (string, error) {
	out, err := newCommand(t, dir, env, line...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func readFile(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(dir, name+".new"), []byte(text), 0o600))
	must(t, os.Rename(filepath.Join(dir, name+".new"), filepath.Join(dir, name)))
	return filepath.Join(dir, name)
}

// snippet returns the first code block of a page that contains a text. Its addresses become the test's.
func snippet(t *testing.T, page, contains string, oldnew ...string) string {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```\n").
		FindAllStringSubmatch(readFile("../../../docs/use/"+page), -1) {
		if !strings.Contains(block[1], contains) {
			continue
		}
		text := strings.NewReplacer(oldnew...).Replace(block[1])
		if strings.Contains(text, "127.0.0.1") || strings.Contains(text, "cfg:") {
			t.Fatalf("the snippet has an address that is not the test's:\n%s", text)
		}
		return text
	}
	t.Fatalf("%s has no snippet with %q", page, contains)
	return ""
}
