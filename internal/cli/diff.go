package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

type diffOptions struct {
	client.DiffOptions
	namespace, profile string
	// fromSide and toSide hold the layer and channel flags. If either is set, diff compares two environments
	// instead of two revisions.
	fromSide, toSide diffSide
}

func diffCommand(env *command.Env) *cobra.Command {
	var opts diffOptions
	cmd := &cobra.Command{
		Use:   "diff NAMESPACE",
		Short: "Show the differences between two revisions or environments",
		Long: `Show the keys that differ between two revisions. Old lines start with -, and new lines
with +. Either side may be a release; --prefix then defaults to the release's prefix,
or to its layers. A terminal shows colours, unless NO_COLOR is set.

Given layers or channels, diff merges each side's files and shows the fields that differ.
A single layer is merged over the folder base/ next to it, if there is one. A channel
stands for its layers in its stable release; if it has no layers, name them too. Two
releases with different layers are compared in the same way.

Between two environments, an overlay that is named for its layer, such as prod/app-prod.yaml,
is shown merged into its base. JSON keeps a record for each file, and adds the merge as "pair".

Lists are compared by item. A line with ~ reports a moved item, or another order or encoding.
If a file can't be merged, diff shows its layers' keys instead, goes on, and exits with 1.`,
		Example: `  conclave diff pay --from 1h
  conclave diff pay --from 40 --to 48 --prefix db/
  conclave diff pay --from-release v41 --to-release v42
  conclave diff shop --from-layer prod/ --to-layer staging/
  conclave diff shop --from-channel prod --to-channel staging`,
		RunE: command.RunE(env, runDiff, &opts, &opts.namespace),
	}
	flags := cmd.Flags()
	command.PointFlag(env, cmd, &opts.From, "from", "old revision or time, such as 42, 10:30 or 1h").AllowZero = true
	command.PointFlag(env, cmd, &opts.To, "to", "new revision or time (default: the latest)")
	command.ReleaseFlag(cmd, &opts.FromRelease, "from-release", "from", "old release, instead of --from")
	command.ReleaseFlag(cmd, &opts.ToRelease, "to-release", "to", "new release, instead of --to")
	flags.StringVar(&opts.Prefix, "prefix", "", "only keys with this prefix")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	opts.fromSide.addFlags(env, cmd, "from", "old")
	opts.toSide.addFlags(env, cmd, "to", "new")
	flags.StringVar(&opts.profile, "profile", "", "Spring `profiles` under which layers are merged, such as prod,eu")
	command.RevealFlag(env, cmd)
	command.ReadFlags(cmd, &opts.ReadOptions)
	return command.WithHints(cmd, command.Hints{command.BelowFloor: lastWritesAdvice})
}

func runDiff(ctx context.Context, env *command.Env, opts *diffOptions) error {
	if opts.fromSide.isSet() || opts.toSide.isSet() {
		return diffEnvironments(ctx, env, opts)
	}
	if opts.From == 0 && opts.FromRelease == "" {
		return errors.New("--from is required: pass the revision to compare with, or use --from-release, --from-layer or --from-channel")
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	prefixes := []string{opts.Prefix}
	if !env.Changed("prefix") {
		from, to, err := readReleases(ctx, c, opts)
		if err != nil {
			return err
		}
		// The keys of two environments have nothing in common, but their merged files do.
		if from.Layers != "" && to.Layers != "" && from.Layers != to.Layers {
			opts.fromSide.release, opts.fromSide.layers = from.Name, from.Layers.List()
			opts.toSide.release, opts.toSide.layers = to.Name, to.Layers.List()
			return compareSides(ctx, env, c, opts)
		}
		prefixes = commonPrefixes(from, to)
	}
	env.WarnIgnored("it applies only to layers and channels", "profile")
	if len(prefixes) > 1 {
		env.Notef("comparing the keys under %s", strings.Join(prefixes, " and "))
	}
	return diffKeys(ctx, env, c, opts, prefixes)
}

// readReleases returns the release of each side. A side that is a revision gets an empty release.
func readReleases(ctx context.Context, c *client.Client, opts *diffOptions) (from, to *client.Release, _ error) {
	read := func(name string) (*client.Release, error) {
		if name == "" {
			return &client.Release{}, nil
		}
		return c.Release(ctx, opts.namespace, name, client.ReleaseOptions{ReadOptions: opts.ReadOptions})
	}
	from, err := read(opts.FromRelease)
	if err != nil {
		return nil, nil, err
	}
	to, err = read(opts.ToRelease)
	return from, to, err
}

// commonPrefixes returns the prefixes to compare if the user names none: the layers of either release, or else the
// narrower prefix.
func commonPrefixes(from, to *client.Release) []string {
	if layers := cmp.Or(from.Layers, to.Layers); layers != "" {
		return slices.Sorted(slices.Values(layers.List()))
	}
	if len(to.Prefix) > len(from.Prefix) {
		return []string{to.Prefix}
	}
	return []string{from.Prefix}
}

// diffKeys prints the keys that differ under each prefix.
func diffKeys(ctx context.Context, env *command.Env, c *client.Client, opts *diffOptions, prefixes []string) error {
	out := command.NewDiffPrinter(env, env.Stdout)
	same := true
	var meta client.Standing
	opts.Standing = &meta
	for _, prefix := range prefixes {
		opts.Prefix = prefix
		for difference, err := range c.Diff(ctx, opts.namespace, opts.DiffOptions) {
			if err != nil {
				return err
			}
			same = false
			if err := env.Show(difference, func() error { return out.Print(difference) }); err != nil {
				return err
			}
		}
		// Compare all prefixes with the same latest revision.
		if opts.To == 0 && opts.ToRelease == "" {
			opts.To = meta.Revision
		}
	}
	if same && len(prefixes) == 1 { // An empty diff may come from a mistyped prefix.
		env.WarnIfEmpty(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions)
	}
	env.WarnOfNeighbour(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions)
	return out.Flush()
}
