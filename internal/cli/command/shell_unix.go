//go:build unix

package command

import (
	"context"
	"os/exec"
	"syscall"
)

// ShellCommand runs a line in a shell. When ctx ends, it also kills the shell's children.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	// The shell gets its own process group, and the negative PID kills that whole group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// editorCommand runs a line in a shell, with a file as its last argument. The trap keeps the shell waiting if the user
// presses Ctrl-C in the editor.
func editorCommand(line, file string) *exec.Cmd {
	return exec.Command("/bin/sh", "-c", `trap : INT; `+line+` "$@"`, "sh", file)
}
