//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	running *harness.Process
}

// start starts the node's process and returns at once.
func (n *node) start() {
	n.t.Helper()
	program := n.program
	if program == "" {
		program = nodeBinary(n.t)
	}
	line := append(append([]string{}, n.wrap...), program)
	line = append(line, n.args...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), n.env...)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running != nil {
		n.t.Fatalf("node %s runs already", n.name)
	}
	n.running = harness.Launch(n.t, cmd, n.log)
}

// signal sends a signal to the running process.
func (n *node) signal(s syscall.Signal) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running == nil {
		n.t.Fatalf("node %s doesn't run", n.name)
	}
	if err := n.running.Signal(s); err != nil {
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
	err := p.Wait(n.t)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = nil
	return err
}

func (n *node) process() *harness.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running
}

// discard kills the process, if there is one. It never fails the test, so it suits cleanups.
func (n *node) discard() {
	if p := n.process(); p != nil {
		p.Kill()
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
	if p.HasExited() {
		return fmt.Errorf("node %s ended by itself: %v\n%s", n.name, p.Wait(n.t), n.logTail())
	}
	return nil
}

// awaitReady waits until /readyz returns 200.
func (n *node) awaitReady() {
	n.t.Helper()
	if err := n.alive(); err != nil {
		n.t.Fatal(err)
	}
	n.process().AwaitReady(n.t, n.ops)
}

// logTail returns the end of the node's log.
func (n *node) logTail() string {
	return "--- log of node " + n.name + ", " + filepath.Base(n.log) + "\n" + harness.LogTail(n.log)
}
