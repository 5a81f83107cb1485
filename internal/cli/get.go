package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

type getOptions struct {
	client.ReadOptions
	namespace, key string
}

func getCommand(env *command.Env) *cobra.Command {
	var opts getOptions
	cmd := &cobra.Command{
		Use:   "get NAMESPACE KEY",
		Short: "Print the value of a key",
		Long: `Print the value of a key, byte for byte. --output json or yaml prints the whole entry,
including its revision.`,
		Example:           "  conclave get pay db/url\n  conclave get pay db/url --consistency local --output json\n  conclave get pay db/url --revision 42",
		ValidArgsFunction: env.CompleteKey,
		RunE:              command.RunE(env, runGet, &opts, &opts.namespace, &opts.key),
	}
	command.RevisionFlag(env, cmd, &opts.ReadOptions)
	cmd.Flag("at").Value.(*command.RevisionPoint).BelowFloor = opts.versionAt
	command.ReadFlags(cmd, &opts.ReadOptions)
	staleIfErrorFlag(cmd, &opts.ReadOptions)
	return command.WithHints(cmd, command.Hints{
		command.BelowFloor: "List the key's remaining versions with: {conclave} history NAMESPACE KEY",
	})
}

// versionAt returns the revision that wrote the value which the key had at a time, or 0 if history lacks it. Below
// the floor, history lists a key's last writes without a gap, so the newest write up to the time was current then.
func (opts *getOptions) versionAt(ctx context.Context, c *client.Client, at time.Time) (uint64, error) {
	readOpts := client.ReadOptions{Consistency: opts.Consistency}
	for version, err := range c.History(ctx, opts.namespace, opts.key, readOpts) {
		if errors.Is(err, client.ErrNotFound) {
			break
		}
		if err != nil {
			return 0, err
		}
		if !version.Time.IsZero() && !version.Time.After(at) {
			return version.Entry.Revision, nil
		}
	}
	return 0, nil
}

func runGet(ctx context.Context, env *command.Env, opts *getOptions) error {
	if err := prepareStaleRead(env, &opts.ReadOptions); err != nil {
		return err
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	env.Reveal = true // The user named this key, so show its value even if it is sensitive.
	entry, err := c.Get(ctx, opts.namespace, opts.key, opts.ReadOptions)
	if err != nil {
		return err
	}
	warnIfStale(env, opts.ReadOptions)
	return env.Show(entry, func() error {
		_, err := env.Stdout.Write(entry.Value)
		return err
	})
}
