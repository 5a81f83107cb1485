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

// checkReleases reports the values that would survive a purge. With --key, it fails if a release holds an older
// version of the key or, without --force, if the key is unknown.
func checkReleases(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	if opts.key == "" {
		return checkNamespace(ctx, env, c, opts)
	}
	if err := refuseOlderVersions(ctx, env, c, opts); err != nil {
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

// checkNamespace runs before the confirmation of a purge without --key. It warns of releases with past values,
// and of a namespace without keys or history. Such a namespace may be a typo, but purging it can make sense,
// because the disks can still hold its pruned history. With --yes, the user has no chance to react to that
// warning, so it becomes an error. --force skips the test for an empty namespace.
func checkNamespace(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	if !opts.yes {
		if err := warnOfReleases(ctx, env, c, opts.namespace); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	// Errors are ignored here, because the purge itself reports an unavailable node.
	if usage, err := c.NamespaceUsage(ctx, opts.namespace, client.ReadOptions{}); err == nil &&
		usage.Bytes == 0 && !opts.force {
		if history, err := c.HistoryShare(ctx, opts.namespace, client.ReadOptions{}); err == nil && history.Bytes == 0 {
			if opts.yes {
				return fmt.Errorf("namespace %s has no keys and no history; check the spelling, or add --force to rewrite the disks anyway", opts.namespace)
			}
			env.Warnf("namespace %s has no keys and no history; check the spelling", opts.namespace)
		}
	}
	return nil
}

// warnOfReleases names the releases that keep past values of any key.
func warnOfReleases(ctx context.Context, env *command.Env, c *client.Client, namespace string) error {
	names, err := olderReleases(ctx, env, c, &purgeOptions{namespace: namespace})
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
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	channels, err := c.Channels(ctx, namespace, client.ChannelOptions{})
	if command.Denied(err) {
		env.Warnf("channels keep the records of their last rollouts, and you may not read the channels of %s", namespace)
		return nil
	}
	for _, ch := range channels {
		if ch.Rollout != nil || ch.Held != "" {
			env.Notef("channel %s keeps its last message, reasons and names, which may quote a value; "+
				"read them with: %s channel get %s %[1]s --output json%[4]s", ch.Name,
				env.ProgramName(), namespace, command.ConnectionFlags(env))
		}
	}
	return err
}

// refuseOlderVersions returns an error if a release holds an older version of --key.
func refuseOlderVersions(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	names, err := olderReleases(ctx, env, c, opts)
	if err != nil || len(names) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	channels, err := c.Channels(ctx, opts.namespace, client.ChannelOptions{})
	if err != nil {
		return err
	}
	steps := rolloutSteps(env, c, opts.namespace, channels, names)
	flags := command.ConnectionFlags(env)
	for _, name := range names {
		steps = append(steps, fmt.Sprintf("Delete the release: {conclave} release delete %s %s%s",
			opts.namespace, name, flags))
	}
	// The steps are printed after the error, with the program's name in place of {conclave}.
	env.Advise = func(error) string { return strings.Join(steps, "\n") }
	return fmt.Errorf("these releases hold an older version of %q: %s", opts.key, strings.Join(names, ", "))
}

// rolloutSteps suggests one rollout for each channel that serves any of the releases.
func rolloutSteps(
	env *command.Env, c *client.Client, namespace string, channels []client.Channel, releases []string,
) (steps []string) {
	hasChecks := false
	for i := range channels {
		ch := &channels[i]
		served := servedReleases(ch, releases)
		if len(served) == 0 {
			continue
		}
		rollouts.WarnOfWithdrawn(env, c, command.Pending{Namespace: namespace, Channel: ch.Name})
		var step strings.Builder
		fmt.Fprintf(&step, "Channel %s serves %s. Roll out the new value first: ", ch.Name, strings.Join(served, " and "))
		fmt.Fprintf(&step, "{conclave} rollout start %s %s%s", namespace, ch.Name, command.ConnectionFlags(env))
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

// servedReleases returns those of the releases that are a channel's stable release, or that it is rolling out.
func servedReleases(ch *client.Channel, releases []string) (served []string) {
	running := ch.Rollout != nil && ch.Rollout.State == client.RolloutRunning
	for _, name := range releases {
		if ch.Stable == name || (running && ch.Rollout.Release == name) {
			served = append(served, name)
		}
	}
	return served
}

// olderReleases returns the names of the releases that hold an outdated value of --key or, without that flag, of
// any key.
func olderReleases(
	ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions,
) (names []string, err error) {
	listCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	releases, err := c.Releases(listCtx, opts.namespace, client.ReleaseOptions{})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(releases, func(r client.Release) bool { return r.Layers != "" }) {
		// A release with layers holds only some folders. A user who may read only some folders gets a partial
		// list, which could miss a release with the leaked value. Reading the usage needs permission on the
		// whole namespace, so this call serves only to fail for such a user.
		if _, err := c.NamespaceUsage(listCtx, opts.namespace, client.ReadOptions{}); err != nil {
			return nil, err
		}
	}
	for _, r := range releases {
		for _, prefix := range r.Prefixes() {
			older, err := holdsOlder(ctx, env, c, opts, client.DiffOptions{Prefix: prefix, FromRelease: r.Name})
			if err != nil && !errors.Is(err, client.CodeNoRelease) {
				return nil, err
			}
			if older {
				names = append(names, r.Name)
				break
			}
		}
	}
	return names, nil
}

// holdsOlder reports whether the release in o has a key that has since changed or been deleted. With --key, only
// that key counts.
func holdsOlder(
	ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions, o client.DiffOptions,
) (bool, error) {
	if opts.key != "" {
		if !strings.HasPrefix(opts.key, o.Prefix) {
			return false, nil
		}
		o.Prefix = opts.key
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	for d, err := range c.Diff(ctx, opts.namespace, o) {
		// With --key db/url, the diff also covers keys such as db/url_replica. The key itself sorts first, so a
		// difference in any other key means that there is nothing more to find.
		if err != nil || (opts.key != "" && d.Key != opts.key) {
			return false, err
		}
		// Before is the release's version. It is nil for a key that was created after the release.
		if d.Before != nil {
			return true, nil
		}
	}
	return false, nil
}
