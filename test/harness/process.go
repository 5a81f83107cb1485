package harness

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A Process is one run of a program. Its standard output and standard error go to a log file. On Linux, it dies with
// the test's process, even if the test is killed.
type Process struct {
	cmd *exec.Cmd
	log string
	// exited is closed when the process has exited and err is set.
	exited chan struct{}
	err    error
}

// Start runs a command until the test ends, and prints the end of its log if the test has failed. On Linux, the
// children in its process group end with it.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	useOwnGroup(cmd)
	p := Launch(t, cmd, filepath.Join(t.TempDir(), "log"))
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", filepath.Base(cmd.Path), LogTail(p.log))
		}
	})
	return p
}

// Launch starts a command, and appends its output to the file log. Unlike Start, it leaves the cleanup to the
// caller, so it suits a fixture that restarts its program.
func Launch(t testing.TB, cmd *exec.Cmd, log string) *Process {
	t.Helper()
	file, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd.Stdout = file
	cmd.Stderr = file
	dieWithParent(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", cmd, err)
	}
	p := &Process{cmd: cmd, log: log, exited: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		killOwnGroup(cmd)
		close(p.exited)
	}()
	return p
}

// PID returns the process's ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal to the process. It fails if the process has exited.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// HasExited reports whether the process has exited.
func (p *Process) HasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// Wait waits for the process to exit, and returns the error of [exec.Cmd.Wait]. After Timeout, it fails the test.
func (p *Process) Wait(t testing.TB) error {
	t.Helper()
	select {
	case <-p.exited:
	case <-time.After(Timeout):
		t.Fatalf("%s has not exited within %v", p.cmd, Timeout)
	}
	return p.err
}

// Stop sends a signal unless the process has exited, and then acts like Wait.
func (p *Process) Stop(t testing.TB, signal os.Signal) error {
	t.Helper()
	_ = p.Signal(signal) // Wait reports an earlier exit.
	return p.Wait(t)
}

// Kill ends the process as a crash would, and returns when it is gone. It never fails, so it suits cleanups.
func (p *Process) Kill() {
	_ = p.Signal(os.Kill) // It may have exited.
	<-p.exited
}

// Output returns the whole log so far.
func (p *Process) Output() string { return readLog(p.log) }

// AwaitReady waits until /readyz at the address returns 200. It fails the test at once if the process exits.
func (p *Process) AwaitReady(t testing.TB, address string) {
	t.Helper()
	Await(t, address+" gets ready", func() error {
		if p.HasExited() {
			t.Fatalf("%s exited before it was ready: %v\n%s", p.cmd, p.err, LogTail(p.log))
		}
		return checkReady(address)
	})
}

// probeClient uses no proxy and keeps no connection, which would count as a leak or against a server's limit.
var probeClient = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func checkReady(address string) error {
	reply, err := probeClient.Get("http://" + address + "/readyz")
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(reply.Body) // A part of the reason is enough for the message.
	return fmt.Errorf("%s: %s", reply.Status, reason)
}

// tailLines is how much of a log a failing test shows.
const tailLines = 40

// LogTail returns the end of a log file. If a Go program crashed, the result shows the crash instead of the end of
// the goroutine dump.
func LogTail(log string) string {
	lines := strings.Split(strings.TrimSpace(readLog(log)), "\n")
	if crash := slices.IndexFunc(lines, isCrashLine); crash >= 0 {
		lines = lines[:min(len(lines), crash+tailLines/2)]
	}
	if omitted := len(lines) - tailLines; omitted > 0 {
		lines = append([]string{fmt.Sprintf("(%d lines before)", omitted)}, lines[omitted:]...)
	}
	return strings.Join(lines, "\n")
}

// readLog returns a file's text, or why it can't be read.
func readLog(log string) string {
	text, err := os.ReadFile(log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// isCrashLine reports whether a line starts a crash report of the Go runtime.
func isCrashLine(line string) bool {
	return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") ||
		strings.HasPrefix(line, "unexpected fault address ")
}
