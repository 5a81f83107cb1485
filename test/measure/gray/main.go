package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// errSetup marks a trial (one fault on one new cluster) that failed before its fault began. The trial's child
// process then exits with exitSetup, so that the parent can start the trial again.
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
