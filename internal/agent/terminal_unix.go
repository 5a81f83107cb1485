//go:build unix

package agent

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is the agent's standard input, if that is a terminal. Only its foreground process
// group may read it, and the program has a group of its own.
type terminal struct {
	// lent is set if the agent was in the foreground at the start.
	lent bool
}

// foreground returns the terminal's foreground process group, or -1 without a terminal.
func foreground() int {
	group, err := unix.IoctlGetInt(syscall.Stdin, unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

// lend allows the program to take the terminal's foreground until takeBack is called. It resumes a program that
// Ctrl-Z suspends: the shell watches only the agent, so it would not take the terminal back from that program.
func (t *terminal) lend(program func() *process) (takeBack func()) {
	t.lent = foreground() == syscall.Getpgrp()
	if !t.lent {
		return func() {}
	}
	changes := make(chan os.Signal, 1)
	signal.Notify(changes, syscall.SIGCHLD)
	go func() {
		for range changes {
			t.resume(program())
		}
	}()
	return func() {
		signal.Stop(changes)
		close(changes)
		if t.isHeldBy(program()) {
			signal.Ignore(syscall.SIGTTOU) // Otherwise the next call would suspend the agent.
			_ = unix.IoctlSetPointerInt(syscall.Stdin, unix.TIOCSPGRP, syscall.Getpgrp())
		}
	}
}

func (t *terminal) isHeldBy(program *process) bool {
	return t.lent && program != nil && foreground() == program.Pid
}

// resume continues a program that may have been suspended while it holds the terminal.
func (t *terminal) resume(program *process) {
	if t.isHeldBy(program) {
		program.signalGroup(syscall.SIGCONT)
	}
}

// setForeground makes cmd start in the foreground if the agent or the previous program is there. It reports
// whether it did.
func (t *terminal) setForeground(cmd *exec.Cmd, previous *process) bool {
	group := foreground()
	heldByAgent := group == syscall.Getpgrp()
	heldByPrevious := previous != nil && group == previous.Pid
	cmd.SysProcAttr.Foreground = t.lent && (heldByAgent || heldByPrevious)
	return cmd.SysProcAttr.Foreground
}
