package agent

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A process is a child of the agent.
type process struct {
	*os.Process
	started time.Time
	// code is set before exited is closed.
	exited chan struct{}
	code   int
}

// finish records the exit code. As in a shell, a process that a signal killed gets 128 plus the signal's number.
func (p *process) finish(status syscall.WaitStatus) {
	p.code = status.ExitStatus()
	if status.Signaled() {
		p.code = 128 + int(status.Signal())
	}
	close(p.exited)
}

// processes starts children and collects their exit codes.
type processes struct {
	mu sync.Mutex
	// byPID is non-nil if the agent is PID 1. reapOrphans then waits for all children, and exec.Cmd.Wait would
	// race with it.
	byPID map[int]*process
	// hangups is the agent's subscription to SIGHUP if its children must ignore that signal, and otherwise nil.
	hangups chan<- os.Signal
}

func (s *processes) start(cmd *exec.Cmd) (*process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A child inherits an ignored signal, but not a handled one. The agent handles SIGHUP at all other times, because
	// the program may install a handler of its own.
	if s.hangups != nil {
		signal.Ignore(syscall.SIGHUP)
		defer signal.Notify(s.hangups, syscall.SIGHUP)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{Process: cmd.Process, started: time.Now(), exited: make(chan struct{})}
	if s.byPID != nil {
		s.byPID[p.Pid] = p
		return p, nil
	}
	go func() {
		_ = cmd.Wait()
		if cmd.ProcessState == nil {
			p.code = 1
			close(p.exited)
			return
		}
		p.finish(cmd.ProcessState.Sys().(syscall.WaitStatus))
	}()
	return p, nil
}

// newCommand returns a command whose environment is the agent's, without its tokens, plus variables.
func newCommand(words, variables []string) *exec.Cmd {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool {
		return strings.HasPrefix(pair, "CONCLAVE_CLIENT_TOKEN=") || strings.HasPrefix(pair, "CONCLAVE_ADMIN_TOKEN=")
	})
	cmd.Env = append(cmd.Env, variables...)
	cmd.SysProcAttr = childAttributes()
	return cmd
}

// runCommand runs a check or an action. Their output tends to quote values, so it is discarded by default.
func (a *Agent) runCommand(ctx context.Context, words, variables []string) error {
	cmd := newCommand(words, variables)
	hint := "; --show-output shows its messages"
	if a.options.ShowOutput {
		cmd.Stdout = os.Stderr
		cmd.Stderr = os.Stderr
		hint = ""
	}
	p, err := a.processes.start(cmd)
	if err != nil {
		return err
	}
	defer func() { _ = p.Release() }()
	ctx, cancel := context.WithTimeoutCause(ctx, a.options.Timeout,
		fmt.Errorf("it ran longer than --timeout %v", a.options.Timeout))
	defer cancel()
	select {
	case <-p.exited:
	case <-ctx.Done():
		p.killGroup()
		<-p.exited
		return fmt.Errorf("%s was killed: %w", words[0], context.Cause(ctx))
	}
	if p.code != 0 {
		return fmt.Errorf("%s exited with code %d%s", words[0], p.code, hint)
	}
	return nil
}
