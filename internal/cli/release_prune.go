package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/client"
)

type releasePruneOptions struct {
	namespace, prefix string
	yes, dryRun       bool
}

func releasePruneCommand(env *command.Env) *cobra.Command {
	var opts releasePruneOptions
	cmd := &cobra.Command{
		Use:   "prune NAMESPACE",
		Short: "Delete the releases of deleted channels",
		Long: `Delete the releases named CHANNEL-rREVISION whose channel was deleted, or has moved to
another prefix. A release stays if another channel serves it or can return to it.

The command lists the releases and asks first, because it goes only by their names. A
person may have chosen such a name, and an agent or a ConfigExport may read that release.
--timeout applies to each request.`,
		Example: "  conclave release prune pay --dry-run\n  conclave release prune pay --yes",
		RunE:    command.RunE(env, runReleasePrune, &opts, &opts.namespace),
	}
	releasePrefixFlag(env, cmd, &opts.prefix)
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "skip the confirmation")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "list the releases, and delete nothing")
	return cmd
}

func runReleasePrune(ctx context.Context, env *command.Env, opts *releasePruneOptions) error {
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := env.CheckPrefix(ctx, c, opts.namespace, opts.prefix, client.ReadOptions{}); err != nil {
		return err
	}
	orphans, err := opts.findOrphans(ctx, env, c)
	if err != nil {
		return err
	}
	if len(orphans) == 0 {
		env.WarnIfEmpty(ctx, c, opts.namespace, "", client.ReadOptions{}) // The name may be misspelled.
		env.Notef("%s has no releases of deleted channels", opts.namespace)
		return nil
	}
	if err := showReleases(env, orphans); err != nil || opts.dryRun {
		return err
	}
	if !opts.yes {
		question := fmt.Sprintf("Delete these releases of %s? Programs that name one can no longer read it.", opts.namespace)
		if err := env.Ask(question); err != nil {
			return err
		}
	}
	return opts.deleteOrphans(ctx, env, c, orphans)
}

// findOrphans returns the releases to delete, oldest first.
func (o *releasePruneOptions) findOrphans(
	ctx context.Context, env *command.Env, c *client.Client,
) ([]client.Release, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	// Read the channels last. Otherwise the first release of a new channel could look like an orphan.
	releases, err := c.Releases(ctx, o.namespace, client.ReleaseOptions{Prefix: o.prefix})
	if err != nil {
		return nil, err
	}
	channels, err := c.Channels(ctx, o.namespace, client.ChannelOptions{Prefix: o.prefix})
	if err != nil {
		return nil, err
	}
	var owners releasename.Owners
	for _, channel := range channels {
		used := []string{channel.Stable, channel.Previous}
		if channel.Rollout != nil {
			used = append(used, channel.Rollout.Release)
		}
		owners.Add(channel.Name, channel.Policy.Prefix, used...)
	}
	return slices.DeleteFunc(releases, func(r client.Release) bool {
		// The list also has releases of a wider prefix, if they have a layer under this one. Their channels may be
		// missing from the other list.
		isWithinPrefix := strings.HasPrefix(r.Prefix, o.prefix)
		return !isWithinPrefix || !owners.IsOrphan(r.Name, r.Prefix, r.Revision)
	}), nil
}

// deleteOrphans deletes the listed releases that are still orphans. A channel may have come back during the prompt.
func (o *releasePruneOptions) deleteOrphans(
	ctx context.Context, env *command.Env, c *client.Client, listed []client.Release,
) error {
	current, err := o.findOrphans(ctx, env, c)
	if err != nil {
		return err
	}
	deleted := 0
	for _, release := range listed {
		isUnchanged := func(r client.Release) bool { return r.CreateRevision == release.CreateRevision }
		if !slices.ContainsFunc(current, isUnchanged) {
			env.Notef("skipped %s, which was deleted or taken into use meanwhile", release.Name)
			continue
		}
		writeCtx, cancel := context.WithTimeout(ctx, env.Timeout)
		_, err := c.DeleteRelease(writeCtx, o.namespace, release.Name, client.DeleteReleaseOptions{Prefix: release.Prefix})
		cancel()
		if err != nil && !errors.Is(err, client.CodeNoRelease) {
			env.Notef("stopped after %d of %d releases; run it again to go on", deleted, len(listed))
			return err
		}
		deleted++
	}
	env.Notef("deleted %d of %d releases", deleted, len(listed))
	return nil
}
