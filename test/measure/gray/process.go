//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A process is a server or sidecar that runs in the background. exited is closed when it has exited.
type process struct {
	*os.Process
	exited chan struct{}
}

// start runs a command until the lab closes, and appends its output to NAME.log in the trial's directory.
func (l *lab) start(name string, command ...string) (*process, error) {
	log, err := os.OpenFile(filepath.Join(l.trial.Dir, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + l.dataDir}
	if l.trial.Scene != nil {
		// Go chooses two threads under any quota below two cores, but a member starts without its quota.
		cmd.Env = append(cmd.Env, "GOMAXPROCS=2")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p := &process{Process: cmd.Process, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // The log has the cause.
		close(p.exited)
	}()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.processes = append(l.processes, p)
	return p, nil
}

// terminate ends the process as a kubelet does. A signal fails only if the process has exited.
func (p *process) terminate(ctx context.Context) {
	_ = p.Signal(syscall.SIGTERM)
	select {
	case <-p.exited:
	case <-ctx.Done():
	case <-time.After(gracePeriod):
		_ = p.Kill()
	}
}

// execute runs a program to its end.
func execute(name string, arguments ...string) error {
	return executeScript(nil, name, arguments...)
}

// executeScript runs a program to its end, with the lines as its input.
func executeScript(lines []string, name string, arguments ...string) error {
	cmd := exec.Command(name, arguments...)
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(output))
	}
	return nil
}
