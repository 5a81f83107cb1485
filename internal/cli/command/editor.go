package command

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"

	"github.com/conclave-dev/conclave/internal/exchange"
)

// RunEditor writes value to file, runs the editor on it, and returns the result.
func RunEditor(ctx context.Context, env *Env, file string, value []byte) ([]byte, error) {
	if err := os.WriteFile(file, value, 0o600); err != nil {
		return nil, err
	}
	editor := cmp.Or(env.Getenv("VISUAL"), env.Getenv("EDITOR"), "vi")
	// ctx doesn't end the editor, which handles its own signals.
	run := exec.Command(editor, file)
	// As for git, any other text than a program's path is a command for the shell.
	if _, err := exec.LookPath(editor); err != nil {
		run = editorCommand(editor, file)
	}
	run.Stdin = env.Stdin
	run.Stdout = env.RawErr
	run.Stderr = env.RawErr
	if out, ok := env.RawOut.(*os.File); ok {
		run.Stdout = out // most editors draw on a terminal
	}
	if env.Editing != nil {
		env.Editing.Store(true)
		defer env.Editing.Store(false)
	}
	if err := run.Run(); err != nil {
		return nil, fmt.Errorf("editor %s: %w; set VISUAL or EDITOR to use another", editor, err)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	edited, err := readFileLimited(file, "a value", exchange.MaxValueBytes)
	return trimAddedNewline(value, edited), err
}

// trimAddedNewline removes the LF or CRLF that an editor appended to a value that had no final newline.
func trimAddedNewline(before, after []byte) []byte {
	trimmed, ended := bytes.CutSuffix(after, []byte("\n"))
	if !ended || len(before) == 0 {
		return after
	}
	switch last := before[len(before)-1]; {
	case last == '\n':
		return after
	// The LF is half of the UTF-16 character 00 0A.
	case last != 0 && bytes.HasSuffix(trimmed, []byte{0}):
		return after
	// The CR is the value's own, so only the LF was added.
	case last == '\r':
		return trimmed
	}
	return bytes.TrimSuffix(trimmed, []byte("\r"))
}
