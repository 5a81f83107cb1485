package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/buildinfo"
)

// version is set when the program is built.
var version = "dev"

func main() {
	version = buildinfo.Version(version)
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP) // Neither a closed log pipe nor a reload hook may stop the operator.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	stderr := bounded.NewLogQueue(os.Stderr) // A blocked output must not prevent the exit.
	fmt.Fprintln(stderr, "operator:", err)
	stderr.Flush()
	os.Exit(1)
}

// run parses the arguments and serves until ctx ends.
func run(ctx context.Context, args []string) error {
	options, err := parseOptions(args, os.Getenv, os.Stderr)
	if err != nil {
		return err
	}
	if options.showVersion {
		fmt.Println(version)
		return nil
	}
	err = serve(ctx, options)
	// A running cache can't gain or lose a namespace, so a change of the permitted namespaces needs a new
	// process.
	if !errors.Is(err, errScopeChanged) {
		return err
	}
	if ctx.Err() != nil {
		return nil
	}
	return restart()
}

// restart replaces the process with a new one. Unlike an exit, that causes no back-off by the kubelet.
func restart() error {
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("restart for a new set of namespaces: %w", err)
}
