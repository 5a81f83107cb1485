package command

import (
	"context"
	"os/exec"
	"strconv"
	"syscall"
)

// ShellCommand runs a line in a shell. When ctx ends, it also kills the shell's children.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd", "/C", line)
	cmd.Cancel = func() error { return exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(cmd.Process.Pid)).Run() }
	return cmd
}

// editorCommand runs a line in a shell, with a file as its last argument. cmd has its own rules for quotes, so it gets
// the line without Go's escapes, and the file through a variable.
func editorCommand(line, file string) *exec.Cmd {
	cmd := exec.Command("cmd")
	cmd.Env = append(cmd.Environ(), "CONCLAVE_EDITED_FILE="+file)
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + line + ` "%CONCLAVE_EDITED_FILE%""`}
	return cmd
}
