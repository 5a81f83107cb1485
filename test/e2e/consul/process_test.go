//go:build linux

package consul

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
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
	// host is a loopback address that other runs are unlikely to use.
	host     = fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
	lastPort atomic.Int32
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

func newPort() int32 { return 19100 + lastPort.Add(1) }

func newAddress() string { return fmt.Sprintf("%s:%d", host, newPort()) }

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

// process is a program that runs until the test ends.
type process struct {
	cmd   *exec.Cmd
	log   string
	ended func() error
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

func start(t *testing.T, dir string, env []string, line ...string) *process {
	t.Helper()
	p := &process{cmd: newCommand(t, dir, env, line...), log: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	p.cmd.Stdout, p.cmd.Stderr = log, log
	must(t, p.cmd.Start())
	p.ended = sync.OnceValue(p.cmd.Wait)
	t.Cleanup(func() {
		p.kill()
		if out := p.output(); t.Failed() {
			t.Logf("%s:\n%s", line[0], out[max(0, len(out)-1500):])
		}
	})
	return p
}

func (p *process) kill() {
	if p.cmd.ProcessState == nil {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		_ = p.ended()
	}
}

func (p *process) output() string { return readFile(p.log) }

// memory returns a field of /proc/PID/status in MiB.
func (p *process) memory(field string) (mib float64) {
	_, rest, _ := strings.Cut(readFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid)), field+":")
	_, _ = fmt.Sscan(rest, &mib)
	return mib / 1024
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
