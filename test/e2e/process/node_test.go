//go:build linux

package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
)

// waitTimeout bounds every wait for an event that must happen. It is far above what an idle machine needs, so
// reaching it means a bug.
const waitTimeout = 60 * time.Second

// pollInterval is the time between two checks of a condition.
const pollInterval = 5 * time.Millisecond

// await polls a function until it returns nil. On a timeout, it fails the test with the last error.
var await = harness.Await

// A node manages one node process. Its name, directory and addresses stay the same across restarts.
type node struct {
	t    testing.TB
	name string
	// args are the flags of the next start.
	args []string
	// program, if not empty, runs instead of the default node program.
	program string
	// env is added to the process's environment.
	env []string
	// wrap, if not empty, is a command that runs the program, such as nsenter with its arguments.
	wrap []string
	dir  string
	log  string
	// http, peer and ops are the addresses it listens at.
	http, peer, ops string

	mu      sync.Mutex
	running *process
}

// process is one run of a node.
type process struct {
	cmd *exec.Cmd
	// ended is closed when the process has exited and err is set.
	ended chan struct{}
	err   error
}

// start starts the node's process and returns at once.
func (n *node) start() {
	n.t.Helper()
	log, err := os.OpenFile(n.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		n.t.Fatal(err)
	}
	defer log.Close()
	program := n.program
	if program == "" {
		program = nodeBinary(n.t)
	}
	line := append(append([]string{}, n.wrap...), program)
	line = append(line, n.args...)
	p := &process{cmd: exec.Command(line[0], line[1:]...), ended: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), n.env...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	// The process dies with the test, even if the test is killed.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running != nil {
		n.t.Fatalf("node %s runs already", n.name)
	}
	if err := p.cmd.Start(); err != nil {
		n.t.Fatalf("start node %s: %v", n.name, err)
	}
	n.running = p
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
}

// signal sends a signal to the running process.
func (n *node) signal(s syscall.Signal) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running == nil {
		n.t.Fatalf("node %s doesn't run", n.name)
	}
	if err := n.running.cmd.Process.Signal(s); err != nil {
		n.t.Fatalf("send %v to node %s: %v", s, n.name, err)
	}
}

// kill ends the process as a crash would, and returns when it is gone.
func (n *node) kill() {
	n.t.Helper()
	n.signal(syscall.SIGKILL)
	_ = n.wait() // The error only reports the kill.
}

// stop asks the process to end and fails the test unless it does so cleanly.
func (n *node) stop() {
	n.t.Helper()
	n.signal(syscall.SIGTERM)
	if err := n.wait(); err != nil {
		n.t.Errorf("node %s, told to stop: %v", n.name, err)
	}
}

// wait waits for the process to exit, and returns its exit error.
func (n *node) wait() error {
	n.t.Helper()
	p := n.process()
	if p == nil {
		return nil
	}
	select {
	case <-p.ended:
	case <-time.After(waitTimeout):
		n.t.Fatalf("node %s has not ended within %v", n.name, waitTimeout)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = nil
	return p.err
}

func (n *node) process() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running
}

// discard kills the process, if there is one. It never fails the test, so it suits cleanups.
func (n *node) discard() {
	if p := n.process(); p != nil {
		_ = p.cmd.Process.Kill() // It may have ended by itself.
		<-p.ended
	}
}

// wipe empties the data directory, as a lost disk does.
func (n *node) wipe() {
	n.t.Helper()
	if err := os.RemoveAll(n.dir); err != nil {
		n.t.Fatal(err)
	}
}

// alive returns nil if the process runs, and otherwise an error that says how it ended.
func (n *node) alive() error {
	p := n.process()
	if p == nil {
		return fmt.Errorf("node %s doesn't run", n.name)
	}
	select {
	case <-p.ended:
		return fmt.Errorf("node %s ended by itself: %v\n%s", n.name, p.err, n.logTail())
	default:
		return nil
	}
}

// awaitReady waits until /readyz returns 200.
func (n *node) awaitReady() {
	n.t.Helper()
	await(n.t, "node "+n.name+" gets ready", func() error {
		if err := n.alive(); err != nil {
			n.t.Fatal(err)
		}
		status, text := n.health("/readyz")
		if status != 200 {
			return errors.New(text)
		}
		return nil
	})
}

// logLinesShown is how much of each node's log a failing test shows.
const logLinesShown = 40

// logTail returns the end of the node's log.
func (n *node) logTail() string {
	text, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	// Show the crash, not the long goroutine dump after it.
	if crash := slices.IndexFunc(lines, isCrashLine); crash >= 0 {
		lines = lines[:min(len(lines), crash+logLinesShown/2)]
	}
	if more := len(lines) - logLinesShown; more > 0 {
		lines = append([]string{fmt.Sprintf("(%d lines before)", more)}, lines[more:]...)
	}
	return "--- log of node " + n.name + ", " + filepath.Base(n.log) + "\n" + strings.Join(lines, "\n")
}

// isCrashLine reports whether a line starts a crash report of the Go runtime.
func isCrashLine(line string) bool {
	return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") ||
		strings.HasPrefix(line, "unexpected fault address ")
}
