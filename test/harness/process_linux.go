package harness

import (
	"os/exec"
	"syscall"
)

// dieWithParent makes the kernel kill the command when the test's process ends.
func dieWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}

// useOwnGroup makes the command the leader of a new process group.
func useOwnGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// killOwnGroup kills the children that a group's leader has left behind. Call it right after the leader's exit,
// because another process may later get the same ID.
func killOwnGroup(cmd *exec.Cmd) {
	if cmd.SysProcAttr.Setpgid {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // The group is usually empty.
	}
}
