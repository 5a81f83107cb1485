package command

import (
	"context"
	"os/exec"
	"strconv"
)

// ShellCommand runs a line in a shell. When ctx ends, it also kills the shell's children.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd", "/C", line)
	cmd.Cancel = func() error { return exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(cmd.Process.Pid)).Run() }
	return cmd
}
