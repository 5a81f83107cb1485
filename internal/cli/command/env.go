package command

import (
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/pkg/client"
)

// DefaultEndpoint is the client port of a node on this machine.
const DefaultEndpoint = "http://127.0.0.1:8400"

// Env is the state of one run: the process, the global flags and the credentials.
type Env struct {
	Program
	// Endpoints are the client URLs.
	Endpoints []string
	// TLS applies to every https URL, including operations ports.
	TLS     client.TLSFiles
	Timeout time.Duration
	// Output is the value of --output. documents counts the YAML documents printed.
	Output    OutputFormat
	documents int
	// Sensitive holds the prefixes that replies have named. Output hides their values unless Reveal is set.
	Sensitive client.Sensitive
	Reveal    bool
	// RetryNote replaces "retrying for TIMEOUT" in the first retry message.
	RetryNote string
	// Connected is set once the arguments are valid. Earlier errors are usage errors.
	Connected bool
	// Resumable is set if the command's error already says to run it again after an unknown outcome.
	Resumable bool
	// AdminByDefault lets the command use the admin token from the environment without --admin.
	AdminByDefault bool
	// Advise, if set, returns the advice for an error that is no client.Error.
	Advise func(error) string
	// generatedKey is the idempotency key that WithIdempotencyKey gave the last write. While that
	// write runs, dropKey ends its retries.
	generatedKey string
	dropKey      func()
	// RepeatFlags are the flags that make a second run send the same request as that write.
	RepeatFlags string
	// reason is the value of --reason. points are the flags that may hold a time.
	reason string
	points []*RevisionPoint
	// Cmd is the running command.
	Cmd   *cobra.Command
	Login Credentials
	// warned holds the warnings of nodes that were printed.
	warned sync.Map
	Kube   KubeTarget
	// pending holds the Pending channels that replies have named.
	pending sync.Map
	// checksSyntax is set once CheckValue has run.
	checksSyntax atomic.Bool
	// skipped holds the keys of SkipCheck, as the warnings of a dry run name them.
	skipped sync.Map
	// noContext is set once ApplyContext has nothing more to do.
	noContext bool
	// contextName is the saved context that gave the endpoints, or "".
	contextName string
}

// ProgramName returns "conclave", or "kubectl conclave" for the plugin.
func (env *Env) ProgramName() string {
	if plugin, ok := strings.CutPrefix(env.Name, "kubectl-"); ok {
		return "kubectl " + strings.TrimSuffix(plugin, ".exe")
	}
	return "conclave"
}

// Changed reports whether the user passed the named flag.
func (env *Env) Changed(flag string) bool { return env.Cmd != nil && env.Cmd.Flags().Changed(flag) }

// NArg returns the number of positional arguments. It distinguishes an omitted argument from an empty one.
func (env *Env) NArg() int { return env.Cmd.Flags().NArg() }

// GivenFlags returns those of the named flags that the user passed.
func (env *Env) GivenFlags(names ...string) (given []*pflag.Flag) {
	for _, name := range names {
		if env.Cmd != nil && env.Cmd.Flags().Changed(name) {
			given = append(given, env.Cmd.Flag(name))
		}
	}
	return given
}

// Program holds what a run takes from its process. Tests supply their own.
type Program struct {
	// Name is the executable's file name.
	Name    string
	Version string
	// Getenv returns an environment variable, or "".
	Getenv         func(name string) string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// RawOut and RawErr are out and err without escaping, for editors, kubectl and progress bars.
	RawOut, RawErr io.Writer
	// Now is the clock for progress lines.
	Now func() time.Time
	// Editing is set while an editor runs, so that Main ignores its Ctrl-C. It may be nil.
	Editing *atomic.Bool
	// Interrupts gets SIGINT and SIGTERM. A command that handles them itself unsubscribes it.
	Interrupts chan<- os.Signal
}
