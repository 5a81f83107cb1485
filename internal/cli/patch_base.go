package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file finds the mistakes of a patch that may only show next to the base of an overlay.

// namedFieldsMax limits the fields that one message names.
const namedFieldsMax = 5

// checkIndexes refuses a patch that addresses the items of a list which the overlay inherits. Readers would get an
// object instead of that list.
func checkIndexes(env *command.Env, w command.Conn, namespace, key string, indexed []string) error {
	if len(indexed) == 0 {
		return nil
	}
	bases, isUnknown := readBases(env, w, namespace, key)
	for _, base := range bases {
		names, isRead := filepatch.NamesOf(fileOf(base.Entry))
		at := slices.IndexFunc(indexed, names.IsList)
		switch {
		case at >= 0 && base.isPair:
			env.WarnOnce(fmt.Sprintf("the field %q is a list in %q; unless your framework merges lists by index, as .NET does, send the list with all its items",
				indexed[at], base.Key))
		case at >= 0:
			return fmt.Errorf("the field %q is a list in %q, which an overlay replaces whole; send the list with all its items",
				indexed[at], base.Key)
		}
		isUnknown = isUnknown || !isRead
		indexed = slices.DeleteFunc(slices.Clone(indexed), names.IsObject) // An object replaces an earlier layer's list.
	}
	if isUnknown && len(indexed) > 0 {
		env.WarnOnce(fmt.Sprintf("the base of %q can't be read; if it has a list at %s, an index doesn't change an item, so send the list with all its items",
			key, listFields(indexed)))
	}
	return nil
}

// warnOfLookalikes warns of the added names that the file or its bases spell differently.
func warnOfLookalikes(env *command.Env, bases []patchBase, names filepatch.Names, patch []byte) {
	known := []filepatch.Names{names}
	for _, base := range bases {
		baseNames, _ := filepatch.NamesOf(fileOf(base.Entry)) // A base that can't be read has no names to compare.
		known = append(known, baseNames)
	}
	found := filepatch.Lookalikes(names.Added(patch), known...)
	for _, lookalike := range found[:min(len(found), namedFieldsMax)] {
		env.Warnf("the new field %q differs from %q only in case or separators, and both stay; if it is misspelled, remove it with a null",
			lookalike.New, lookalike.Existing)
	}
	if len(found) > namedFieldsMax {
		env.Warnf("%d more new fields differ from others only in case or separators", len(found)-namedFieldsMax)
	}
}

// warnOfRemovals warns of the nulls in a patch that take no field away from readers: the base of an overlay still
// has the field, or the file never had it.
func warnOfRemovals(env *command.Env, bases []patchBase, entry *client.Entry, patch []byte) {
	removed, absent := filepatch.Removals(fileOf(entry), patch)
	if len(removed)+len(absent) == 0 {
		return
	}
	var reported []string
	for _, base := range bases {
		inherited, _ := filepatch.Removals(fileOf(base.Entry), patch)
		inherited = slices.DeleteFunc(inherited, func(name string) bool { return slices.Contains(reported, name) })
		if len(inherited) > 0 {
			env.Warnf("null removes a field only from %q, so readers get the base's value of %s from %q",
				entry.Key, listFields(inherited), base.Key)
		}
		reported = append(reported, inherited...)
	}
	// Scripts remove a JSON field without looking, and expect silence.
	if len(reported) == 0 && len(absent) > 0 && document.FileFormat(fileOf(entry)) != document.JSON {
		env.Warnf("key %q has no field %s to remove", entry.Key, listFields(absent))
	}
}

// patchBase is a file that a patched overlay overrides.
type patchBase struct {
	*client.Entry
	// isPair is set if the overlay is named for its layer, so that a framework merges the two files by its own rules.
	isPair bool
}

// readBases returns the files that an overlay overrides, the nearest first, such as app/base/db.yaml for
// app/prod/db.yaml. If the caller may read none, isUnknown says whether there may still be one.
func readBases(env *command.Env, w command.Conn, namespace, key string) (bases []patchBase, isUnknown bool) {
	if !strings.Contains(key, "/") { // An overlay is in a folder.
		return nil, false
	}
	mayRead := func(name string, isFolder bool) bool {
		need := access.Need{Right: access.Read, Namespace: namespace, Name: name, Prefix: isFolder}
		return env.MayProbe(w.Ctx, w.Client, need)
	}
	entries := map[string]*client.Entry{}
	exists := func(key string) bool {
		if !mayRead(key, false) {
			isUnknown = true
			return false
		}
		entry, err := w.Get(w.Ctx, namespace, key, client.ReadOptions{})
		entries[key] = entry
		isUnknown = isUnknown || (err != nil && !errors.Is(err, client.ErrNotFound))
		return err == nil
	}
	list := func(folder string) (keys []string) {
		if !mayRead(folder, true) {
			return nil
		}
		page, err := w.List(w.Ctx, namespace, client.ListOptions{Prefix: folder, Limit: layered.MaxBaseKeys})
		if err != nil || page.Next != "" {
			isUnknown = true
			return nil
		}
		for _, entry := range page.Entries {
			keys = append(keys, entry.Key)
		}
		return keys
	}
	// Ask for the channels of the widest folder that the caller may read. Without any, only base/ counts as a base.
	var stacks []layered.Stack
	for end := range len(key) {
		if folder := key[:end]; folder == layered.FolderOf(folder) && mayRead(folder, true) {
			channels, _ := w.Channels(w.Ctx, namespace, client.ChannelOptions{Prefix: folder})
			for _, channel := range channels {
				stacks = append(stacks, layered.Stack{Layers: channel.Policy.Layers})
			}
			break
		}
	}
	finder := layered.BaseFinder{Declared: stacks, Exists: exists, List: list}
	baseKeys, isPair := finder.Find(key)
	for _, baseKey := range baseKeys {
		bases = append(bases, patchBase{Entry: entries[baseKey], isPair: isPair})
	}
	return bases, isUnknown && len(bases) == 0
}

// listFields quotes the first names, and counts the others.
func listFields(names []string) string {
	var quoted []string
	for _, name := range names[:min(len(names), namedFieldsMax)] {
		quoted = append(quoted, fmt.Sprintf("%q", name))
	}
	if len(names) > namedFieldsMax {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-namedFieldsMax))
	}
	return strings.Join(quoted, ", ")
}
