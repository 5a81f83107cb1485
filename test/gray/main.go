package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// errSetup marks a trial that failed before its fault began. The trial's process then exits with exitSetup.
var errSetup = errors.New("setup failed")

const exitSetup = 3

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "gray:", err)
	if errors.Is(err, errSetup) {
		os.Exit(exitSetup)
	}
	os.Exit(1)
}
