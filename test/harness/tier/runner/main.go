package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

var errUsage = errors.New("usage: runner phases [-done DIR] TARGET... | test [FLAG...] -- PACKAGE... | fuzz TIME PACKAGE")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) < 2 {
		return errUsage
	}
	switch args[0] {
	case "phases":
		return runPhases(ctx, args[1:], out)
	case "test":
		return runTests(ctx, args[1:], out)
	case "fuzz":
		return runFuzz(ctx, args[1], args[2:], out)
	}
	return errUsage
}

// cleanupTime is how long an interrupted program has to clean up, for example to remove a Kubernetes cluster.
const cleanupTime = time.Minute

// command returns a command that gets SIGTERM when the runner is interrupted.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = cleanupTime
	return cmd
}
