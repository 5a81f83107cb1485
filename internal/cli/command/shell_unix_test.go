//go:build unix

package command

import (
	"bufio"
	"context"
	"io"
	"os"
	"testing"
	"time"
)

func TestShellCommandKillsChildrenOnCancel(t *testing.T) {
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := ShellCommand(ctx, "(echo started; exec sleep 100) | cat")
	cmd.Stdout = input
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = input.Close(), output.SetDeadline(time.Now().Add(time.Minute))
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	cancel()
	_ = cmd.Wait()
	if _, err := io.ReadAll(output); err != nil {
		t.Errorf("a child still holds the output: %v", err)
	}
}
