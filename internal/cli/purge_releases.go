package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/rollouts"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A purge removes a namespace's history, but keeps its releases, which are named, unchanging copies of keys. So
// a leaked value can survive in a release. This file finds such releases and says how to remove them. If a
// channel serves the release to readers, a newer release must be rolled out first.

// checkBeforePurge catches a purge that would miss the leaked value. It fails if a release holds an older
// version of --key or, without --force, if the key is unknown and so probably misspelled. Without --key, it
// checks the whole namespace instead.
func checkBeforePurge(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	if opts.key == "" {
		return checkWholeNamespace(ctx, env, c, opts)
	}
	if err := refuseIfReleaseHoldsOldValue(ctx, env, c, opts); err != nil {
		return err
	}
	readCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	// The loop reads only the newest version. Any version, even a deletion, shows that --key is no typo.
	for version, err := range c.History(readCtx, opts.namespace, opts.key, client.ReadOptions{}) {
		if errors.Is(err, client.ErrNotFound) {
			break
		}
		if err == nil && !version.Deleted {
			env.Notef("the current value of %q stays; it was written at revision %d", opts.key, version.Entry.Revision)
		}
		return err
	}
	if opts.force {
		return nil
	}
	return fmt.Errorf("%s has no key %q, now, in its history or in a release; check the spelling, or add --force",
		opts.namespace, opts.key)
}

// checkWholeNamespace is checkBeforePurge for a purge without --key. It warns of releases with past values, and
// of a namespace whose name may be misspelled.
func checkWholeNamespace(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	// This warning informs the user's answer to the prompt. With --yes there is no prompt, and the same warning
	// from reportRetainedData after the purge is enough.
	if !opts.yes {
		if err := warnOfReleases(ctx, env, c, opts.namespace); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	// A namespace without keys or history may be a typo. Errors are ignored here, because the purge itself
	// reports an unavailable node.
	usage, err := c.NamespaceUsage(ctx, opts.namespace, client.ReadOptions{})
	hasNoKeys := err == nil && usage.Bytes == 0
	// --force purges an empty namespace too, because the disks can still hold its pruned history.
	if !hasNoKeys || opts.force {
		return nil
	}
	history, err := c.HistoryShare(ctx, opts.namespace, client.ReadOptions{})
	hasNoHistory := err == nil && history.Bytes == 0
	if !hasNoHistory {
		return nil
	}
	// Without a prompt, the user couldn't react to a warning.
	if opts.yes {
		return fmt.Errorf("namespace %s has no keys and no history; check the spelling, or add --force to rewrite the disks anyway", opts.namespace)
	}
	env.Warnf("namespace %s has no keys and no history; check the spelling", opts.namespace)
	return nil
}

// warnOfReleases names the releases that keep past values of any key.
func warnOfReleases(ctx context.Context, env *command.Env, c *client.Client, namespace string) error {
	names, err := releasesWithOldValues(ctx, env, c, &purgeOptions{namespace: namespace})
	if command.Denied(err) {
		env.Warnf("releases keep their values, and you may not read the releases of %s", namespace)
		return nil
	}
	if len(names) > 0 {
		env.Warnf("these releases keep past values until you delete them and purge again: %s", strings.Join(names, ", "))
	}
	return err
}

// reportRetainedData lists every part of the store that keeps a namespace's text after a purge.
func reportRetainedData(ctx context.Context, env *command.Env, c *client.Client, namespace string) error {
	env.Notef("a purge keeps the current keys, releases, channels, schemas and access rules, with their authors, " +
		"and the idempotency keys of recent writes")
	if err := warnOfReleases(ctx, env, c, namespace); err != nil {
		return err
	}
	listCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	channels, err := c.Channels(listCtx, namespace, client.ChannelOptions{})
	if command.Denied(err) {
		env.Warnf("channels keep the records of their last rollouts, and their importers keep copies, but you may not read the channels of %s", namespace)
		return nil
	}
	for _, ch := range channels {
		// A channel stores free text in two fields: in its last rollout, and in Held, the reason why it serves
		// nothing.
		if ch.Rollout != nil || ch.Held != "" {
			env.Notef("channel %s keeps its last message, reasons and names, which may quote a value; "+
				"read them with: %s channel get %s %[1]s --output json%[4]s", ch.Name,
				env.ProgramName(), namespace, command.ConnectionFlags(env))
		}
		rollouts.WarnOfImporters(ctx, env, c, namespace, &ch)
	}
	return err
}

// refuseIfReleaseHoldsOldValue returns an error if a release holds an older version of --key. It then also sets
// env.Advise to the commands that get rid of those releases.
func refuseIfReleaseHoldsOldValue(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	names, err := releasesWithOldValues(ctx, env, c, opts)
	if err != nil || len(names) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	channels, err := c.Channels(ctx, opts.namespace, client.ChannelOptions{})
	if err != nil {
		return err
	}
	steps := suggestRollouts(env, c, opts.namespace, channels, names)
	flags := command.ConnectionFlags(env)
	for _, name := range names {
		steps = append(steps, fmt.Sprintf("Delete the release: {conclave} release delete %s %s%s",
			opts.namespace, name, flags))
	}
	// The steps are printed after the error, with the program's name in place of {conclave}.
	env.Advise = func(error) string { return strings.Join(steps, "\n") }
	return fmt.Errorf("these releases hold an older version of %q: %s", opts.key, strings.Join(names, ", "))
}

// suggestRollouts returns lines of advice, with a rollout command for each channel that serves any of the
// releases. A release can't be deleted while a channel serves it.
func suggestRollouts(
	env *command.Env, c *client.Client, namespace string, channels []client.Channel, releases []string,
) (steps []string) {
	hasChecks := false
	for i := range channels {
		ch := &channels[i]
		served := servedReleases(ch, releases)
		if len(served) == 0 {
			continue
		}
		// Print a warning now if the suggested rollout would also bring back a change that was withdrawn.
		rollouts.WarnOfWithdrawn(env, c, command.Pending{Namespace: namespace, Channel: ch.Name})
		var step strings.Builder
		fmt.Fprintf(&step, "Channel %s serves %s. Roll out the new value first: ", ch.Name, strings.Join(served, " and "))
		fmt.Fprintf(&step, "{conclave} rollout start %s %s%s", namespace, ch.Name, command.ConnectionFlags(env))
		// Add a flag such as "--check smoke=" for each health check that the channel requires. CheckAdvice below
		// asks the user to fill in the commands.
		step.WriteString(rollouts.BlankCheckFlags(ch))
		hasChecks = hasChecks || len(ch.Policy.Checks) > 0
		steps = append(steps, step.String())
	}
	if len(steps) > 0 {
		steps = append(steps, "Add --now if the channel has no reader that reports; a rollout would wait for one.")
	}
	if hasChecks {
		steps = append(steps, rollouts.CheckAdvice)
	}
	return steps
}

// servedReleases returns the given releases that are a channel's stable release, or that it is rolling out.
func servedReleases(ch *client.Channel, releases []string) (served []string) {
	running := ch.Rollout != nil && ch.Rollout.State == client.RolloutRunning
	for _, name := range releases {
		if ch.Stable == name || (running && ch.Rollout.Release == name) {
			served = append(served, name)
		}
	}
	return served
}

// releasesWithOldValues returns the names of the releases that hold an outdated value of --key or, without
// that flag, of any key.
func releasesWithOldValues(
	ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions,
) (names []string, err error) {
	listCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	releases, err := c.Releases(listCtx, opts.namespace, client.ReleaseOptions{})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(releases, func(r client.Release) bool { return r.Layers != "" }) {
		// A release with Layers holds only some folders, and a user who may read only some folders gets a
		// partial list of releases. That list could miss the leaked value, so fail for such a user.
		// NamespaceUsage is called only because it needs permission on the whole namespace.
		if _, err := c.NamespaceUsage(listCtx, opts.namespace, client.ReadOptions{}); err != nil {
			return nil, err
		}
	}
	for _, r := range releases {
		for _, prefix := range r.Prefixes() {
			holdsOldValue, err := releaseHoldsOldValue(ctx, env, c, opts,
				client.DiffOptions{Prefix: prefix, FromRelease: r.Name})
			// CodeNoRelease means that the release was deleted after the listing, so it holds nothing.
			if err != nil && !errors.Is(err, client.CodeNoRelease) {
				return nil, err
			}
			if holdsOldValue {
				names = append(names, r.Name)
				break
			}
		}
	}
	return names, nil
}

// releaseHoldsOldValue reports whether the release diff.FromRelease has a key under diff.Prefix that has since
// changed or been deleted. With --key, only that key counts.
func releaseHoldsOldValue(
	ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions, diff client.DiffOptions,
) (bool, error) {
	if opts.key != "" {
		if !strings.HasPrefix(opts.key, diff.Prefix) {
			return false, nil
		}
		diff.Prefix = opts.key
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	for d, err := range c.Diff(ctx, opts.namespace, diff) {
		if err != nil {
			return false, err
		}
		// With --key db/url, the diff also covers keys such as db/url_replica. The key itself sorts first, so a
		// difference in any other key means that there is nothing more to find.
		if opts.key != "" && d.Key != opts.key {
			return false, nil
		}
		// Before is the release's version. It is nil for a key that was created after the release.
		if d.Before != nil {
			return true, nil
		}
	}
	return false, nil
}
