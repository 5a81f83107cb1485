package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"

	// The image has no CA files, and a sign-in provider has a public certificate.
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/buildinfo"
	"github.com/conclave-dev/conclave/internal/system/redact"
	"github.com/conclave-dev/conclave/internal/system/repeatedflag"
)

// version is set by the build.
var version = "dev"

// usesDefaultGOGC reports whether the user leaves the garbage collector's setting to the node.
func usesDefaultGOGC() bool { return os.Getenv("GOGC") == "" }

func main() {
	version = buildinfo.Version(version)
	if usesDefaultGOGC() {
		debug.SetGCPercent(memory.LargeHeapGCPercent)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second signal ends the process at once.
	called, err := command().ExecuteContextC(ctx)
	if err != nil {
		message := withoutCredentials(err, called, os.Args[1:])
		stderr := bounded.NewLogQueue(os.Stderr)   // A blocked output must not prevent the exit.
		for line := range strings.Lines(message) { // A joined error has one line for each problem.
			fmt.Fprintln(stderr, admin.ExitMessagePrefix+strings.TrimSuffix(line, "\n"))
		}
		stderr.Flush()
		os.Exit(node.ExitCode(err))
	}
}

// withoutCredentials returns an error's text without the credentials in the arguments and the configuration file.
func withoutCredentials(err error, called *cobra.Command, args []string) string {
	var settings []string
	called.Flags().Visit(func(f *pflag.Flag) { settings = append(settings, f.Name+"="+f.Value.String()) })
	return redact.Typed(append(settings, args...)).Replace(err.Error())
}

func command() *cobra.Command {
	c := newRunCommand()
	c.AddCommand(newDevCommand(), newForkBackupCommand(), newRecoverCommand(), newRestoreCommand())
	c.CompletionOptions.DisableDefaultCmd = true
	guard := new(repeatedflag.Guard)
	guard.WatchCommands(c)
	c.PersistentPreRun = func(called *cobra.Command, _ []string) { warnOfRepeatedFlags(called, guard) }
	return c
}

// warnOfRepeatedFlags logs each flag that has dropped a value. It runs first, because the loss may make the command
// fail.
func warnOfRepeatedFlags(called *cobra.Command, guard *repeatedflag.Guard) {
	warnings := guard.Warnings(map[string]string{"initial-peers": repeatedflag.UseCommas})
	if len(warnings) == 0 {
		return
	}
	stderr := bounded.NewLogQueue(called.ErrOrStderr())
	defer stderr.Flush()
	logger := slog.New(slog.NewTextHandler(stderr, nil))
	if format := called.Flag("log-format"); format != nil && format.Value.String() == "json" {
		logger = slog.New(slog.NewJSONHandler(stderr, nil))
	}
	for _, warning := range warnings {
		logger.Warn("a flag has dropped a value", "warning", warning)
	}
}
