package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/rollouts"
	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet's import copies a channel's file to a key of its own, usually in another namespace. A purge doesn't
// remove those copies, because that would destroy the history of a namespace that the user didn't name. This file finds
// them, so that the purge can fail until they are gone too.
//
// The search goes by the reasons in the copies' history. The channel's readers would miss a ConfigSet that is paused or
// has dropped its import. A purge of a copy's namespace removes those reasons, so the next search passes over it.
//
// A write with many imports has a reason that is cut off. Each key of that write with the right file name counts as a
// copy, because a missed copy would keep the leaked value.

// activityPageMax is the API's limit for a page of activity.
const activityPageMax = 200

// importedCopy is a key to which an import has copied the leaked file.
type importedCopy struct {
	namespace, key string
	// author and revision describe the last import.
	author   string
	revision uint64
	// isOutdated is set if the key's current value is older than the source key's.
	isOutdated    bool
	hasPastValues bool
	// isUncertain is set if the reason of the last import is cut off, and names no source of the leaked file.
	isUncertain bool
}

// copySearch finds the copies of --key.
type copySearch struct {
	env    *command.Env
	client *client.Client
	opts   *purgeOptions
	// channels are the channels of the purged namespace.
	channels []client.Channel
	// sourceRevision is the last change of --key.
	sourceRevision uint64
	// isPartial is set if the caller may not read the whole store.
	isPartial bool
}

// checkCopies returns an error if imports may keep an older version of --key. The error has the commands that remove
// it. Call it before the purge, which removes the reasons of the imports within the namespace itself.
func checkCopies(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	s := &copySearch{env: env, client: c, opts: opts, sourceRevision: math.MaxUint64}
	copies, err := s.findCopies(ctx)
	if err != nil {
		return fmt.Errorf("the search for imported copies of %q failed, so purge again: %w", opts.key, err)
	}
	var steps strings.Builder
	verb := "may have copied"
	for _, found := range copies {
		advice := "Purge the copy"
		if found.isUncertain {
			fmt.Fprintf(&steps, "\nKey %q of %s may be a copy, because its history can't name all of its ConfigSet's imports. Check it with: %s history %[2]s %[4]s%[5]s",
				found.key, found.namespace, env.ProgramName(), command.ShellWord(found.key), command.ConnectionFlags(env))
			advice = "If it has had the leaked value, replace or delete it, and then purge it"
		} else {
			verb = "have copied"
		}
		if found.isOutdated && !found.isUncertain {
			fmt.Fprintf(&steps, "\nKey %q of %s is older than its source. First let its ConfigSet import the new value, or delete the key.",
				found.key, found.namespace)
		}
		fmt.Fprintf(&steps, "\n%s: %s purge %s --key %s%s",
			advice, env.ProgramName(), found.namespace, command.ShellWord(found.key), command.ConnectionFlags(env))
	}
	if len(copies) > 0 {
		return fmt.Errorf("%s is purged, but imports %s an older version of %q%s",
			opts.namespace, verb, opts.key, steps.String())
	}
	isImported := func(ch client.Channel) bool {
		return s.mayServeKey(ch.Name) && rollouts.HasImporterOf(ctx, env, c, opts.namespace, &ch, path.Base(opts.key))
	}
	if s.isPartial && slices.ContainsFunc(s.channels, isImported) {
		return fmt.Errorf("the purge may miss copies of %q, because ConfigSets import it and you may not read all namespaces; ask an admin to repeat this purge",
			opts.key)
	}
	return nil
}

// findCopies returns the copies that would keep an older version of --key after the purge.
func (s *copySearch) findCopies(ctx context.Context) (copies []importedCopy, err error) {
	s.channels, err = withTimeout(ctx, s.env, func(ctx context.Context) ([]client.Channel, error) {
		return s.client.Channels(ctx, s.opts.namespace, client.ChannelOptions{})
	})
	if err != nil {
		return nil, err
	}
	versions, err := s.readVersions(ctx, s.opts.namespace, s.opts.key)
	if err != nil {
		return nil, err
	}
	if len(versions) > 0 {
		s.sourceRevision = versions[0].Entry.Revision
	}
	namesakes, err := s.listNamesakes(ctx)
	if err != nil {
		return nil, err
	}
	for _, namespace := range slices.Sorted(maps.Keys(namesakes)) {
		found, err := s.findCopiesIn(ctx, namespace, namesakes[namespace])
		if err := s.ignoreDenial(err); err != nil {
			return nil, err
		}
		copies = append(copies, found...)
	}
	return copies, nil
}

// ignoreDenial returns err, unless the caller only lacks a permission. It then sets s.isPartial.
func (s *copySearch) ignoreDenial(err error) error {
	if command.Denied(err) {
		s.isPartial = true
		return nil
	}
	return err
}

// listNamesakes returns the keys of each namespace that have the file name of --key. An import keeps that name.
func (s *copySearch) listNamesakes(ctx context.Context) (map[string][]string, error) {
	namesakes := map[string][]string{}
	add := func(namespace, key string) {
		if path.Base(key) == path.Base(s.opts.key) && !slices.Contains(namesakes[namespace], key) {
			namesakes[namespace] = append(namesakes[namespace], key)
		}
	}
	// The listings below silently omit some namespaces unless the caller may read the store, which Usage needs too.
	_, err := withTimeout(ctx, s.env, func(ctx context.Context) (*client.Usage, error) {
		return s.client.Usage(ctx, client.ReadOptions{})
	})
	if err := s.ignoreDenial(err); err != nil {
		return nil, err
	}
	namespaces, err := withTimeout(ctx, s.env, func(ctx context.Context) ([]client.NamespaceUsage, error) {
		return s.client.Namespaces(ctx, client.ReadOptions{})
	})
	if err != nil {
		return nil, err
	}
	for _, usage := range namespaces {
		err := s.env.EachEntry(ctx, s.client, usage.Namespace, client.ListOptions{}, func(e *client.Entry) error {
			add(usage.Namespace, e.Key)
			return nil
		})
		if err := s.ignoreDenial(err); err != nil {
			return nil, err
		}
	}
	// Only the activity still names a deleted key.
	for query := (client.ActivityOptions{Limit: activityPageMax}); ; {
		page, err := withTimeout(ctx, s.env, func(ctx context.Context) (*client.ActivityPage, error) {
			return s.client.Activity(ctx, query)
		})
		if err != nil {
			return namesakes, s.ignoreDenial(err)
		}
		for _, revision := range page.Revisions {
			for _, change := range revision.Changes {
				add(revision.Namespace, change.Key)
			}
		}
		if page.Next == 0 {
			return namesakes, nil
		}
		query.Before = page.Next
	}
}

// findCopiesIn is findCopies for some keys of one namespace.
func (s *copySearch) findCopiesIn(
	ctx context.Context, namespace string, keys []string,
) (copies []importedCopy, _ error) {
	var imported []importedCopy
	lastImports := map[string]uint64{}
	for _, key := range slices.Sorted(slices.Values(keys)) {
		versions, err := s.readVersions(ctx, namespace, key)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(versions, s.mayBeImport)
		if at < 0 {
			continue
		}
		write := versions[at].Entry
		isCertain := s.namesSource(versions[at].Reason)
		imported = append(imported, importedCopy{
			namespace: namespace, key: key, author: write.Author, revision: write.Revision,
			isOutdated:    at == 0 && write.Revision < s.sourceRevision,
			hasPastValues: len(versions) > 1,
			isUncertain:   !isCertain,
		})
		if isCertain {
			lastImports[write.Author] = max(lastImports[write.Author], write.Revision)
		}
	}
	for _, found := range imported {
		// A ConfigSet's first import shares a write with its own keys, among them any overlay of the file. Later
		// imports write only the copy.
		if found.revision < lastImports[found.author] {
			continue
		}
		releases, err := releasesWithOldValues(ctx, s.env, s.client, &purgeOptions{namespace: namespace, key: found.key})
		if err != nil {
			return nil, err
		}
		keepsHistory := found.hasPastValues && namespace != s.opts.namespace
		if found.isOutdated || keepsHistory || len(releases) > 0 {
			copies = append(copies, found)
		}
	}
	return copies, nil
}

// readVersions returns a key's versions without their values, newest first.
func (s *copySearch) readVersions(ctx context.Context, namespace, key string) (versions []client.Change, _ error) {
	ctx, cancel := context.WithTimeout(ctx, s.env.Timeout)
	defer cancel()
	for version, err := range s.client.History(ctx, namespace, key, client.ReadOptions{}) {
		if errors.Is(err, client.ErrNotFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		version.Entry.Value = nil
		versions = append(versions, *version)
	}
	return versions, nil
}

// mayBeImport reports whether a version may have been imported from a channel that served --key.
func (s *copySearch) mayBeImport(version client.Change) bool {
	_, isCut := writereason.Imports(version.Reason)
	return !version.Deleted && (isCut || s.namesSource(version.Reason))
}

// namesSource reports whether a write's reason names an import from a channel that may have served --key.
func (s *copySearch) namesSource(reason string) bool {
	sources, _ := writereason.Imports(reason)
	return slices.ContainsFunc(sources, func(from writereason.Source) bool {
		return from.Namespace == s.opts.namespace && s.mayServeKey(from.Channel)
	})
}

// mayServeKey reports whether a channel has --key in a layer, or was deleted, so that its layers are unknown.
func (s *copySearch) mayServeKey(name string) bool {
	at := slices.IndexFunc(s.channels, func(ch client.Channel) bool { return ch.Name == name })
	hasKey := func(layer string) bool { return strings.HasPrefix(s.opts.key, layer) }
	return at < 0 || slices.ContainsFunc(s.channels[at].Policy.Layers, hasKey)
}
