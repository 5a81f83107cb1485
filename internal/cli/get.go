package cli

import (
	"context"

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
	command.ReadFlags(cmd, &opts.ReadOptions)
	staleIfErrorFlag(cmd, &opts.ReadOptions)
	return command.WithHints(cmd, command.Hints{
		command.BelowFloor: "List the key's remaining versions with: {conclave} history NAMESPACE KEY",
	})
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
