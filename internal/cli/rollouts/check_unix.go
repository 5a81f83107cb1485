//go:build unix

package rollouts

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand runs a line in a shell. When ctx ends, it also kills the shell's children.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}
