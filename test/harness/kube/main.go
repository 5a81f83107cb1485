package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// errInterrupted is the cancellation cause after SIGINT or SIGTERM.
var errInterrupted = errors.New("interrupted")

func main() {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { // This goroutine needs no cleanup.
		<-signals
		cancel(errInterrupted)
		signal.Stop(signals) // A second signal kills the process.
	}()
	if err := newRootCommand().ExecuteContext(ctx); err != nil {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
			err = cause // Report the interrupt, not the failure that it caused.
		}
		fmt.Fprintln(os.Stderr, "kube:", err)
		os.Exit(1)
	}
}
