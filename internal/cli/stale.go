package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// fallbackWait is how long a node tries a linearizable read before --stale-if-error applies.
	fallbackWait = time.Second
	// staleAfter is the staleness from which the result of --consistency local gets a warning.
	staleAfter = 2 * time.Second
)

// staleIfErrorFlag adds --stale-if-error.
func staleIfErrorFlag(cmd *cobra.Command, o *client.ReadOptions) {
	cmd.Flags().DurationVar(&o.StaleIfError, "stale-if-error", 0,
		"if no quorum answers within 1s, accept the node's own state up to this age, such as 24h")
}

// checkStaleIfError rejects a --stale-if-error that could never apply. timeout is the read's time limit, and
// timeoutFlag names the flag that sets it.
func checkStaleIfError(o client.ReadOptions, timeoutFlag string, timeout time.Duration) error {
	namesOtherLevel := o.Consistency != "" && o.Consistency != client.Linear
	switch {
	case o.StaleIfError == 0:
		return nil
	case o.StaleIfError < time.Second:
		return fmt.Errorf("--stale-if-error %v: expected an age of at least 1s, such as 24h", o.StaleIfError)
	case namesOtherLevel, o.MinRevision != 0, o.MaxStaleness != 0:
		return fmt.Errorf("--stale-if-error %v applies only to --consistency linear; omit it, or the other consistency flags", o.StaleIfError)
	case timeout <= fallbackWait:
		return fmt.Errorf("--stale-if-error applies after %v, but %s is %v; raise %[2]s",
			fallbackWait, timeoutFlag, timeout)
	}
	return nil
}

// prepareStaleRead checks --stale-if-error, and makes a read that may be old record its
// staleness for warnIfStale.
func prepareStaleRead(env *command.Env, o *client.ReadOptions) error {
	if o.StaleIfError != 0 || o.Consistency == client.Local {
		// The client fills in Standing with the revision, consistency and staleness of the response.
		o.Standing = new(client.Standing)
	}
	return checkStaleIfError(*o, "--timeout", env.Timeout)
}

// warnIfStale warns if a read fell back to the node's own state, or was a local read of a stale node.
func warnIfStale(env *command.Env, o client.ReadOptions) {
	meta := o.Standing
	if meta == nil || meta.Consistency != client.Local {
		return
	}
	if o.Consistency == client.Local && meta.Staleness < staleAfter {
		return
	}
	age := "of unknown age"
	if meta.Staleness != client.Unproven {
		age = fmt.Sprintf("up to %v old", meta.Staleness.Truncate(time.Second)+time.Second)
	}
	env.Warnf("no quorum confirmed this result: it is the node's own state at revision %d, %s; check the members with: %s status",
		meta.Revision, age, env.ProgramName())
}
