package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/filepatch"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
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
	base, isUnknown := readBase(env, w, namespace, key)
	if base != nil {
		names, isRead := filepatch.NamesOf(fileOf(base))
		if at := slices.IndexFunc(indexed, names.IsList); at >= 0 {
			return fmt.Errorf("the field %q is a list in %q, which an overlay replaces whole; send the list with all its items",
				indexed[at], base.Key)
		}
		isUnknown = !isRead
	}
	if isUnknown {
		env.WarnOnce(fmt.Sprintf("the base of %q can't be read; if it has a list at %s, an index doesn't change an item, so send the list with all its items",
			key, listFields(indexed)))
	}
	return nil
}

// warnOfLookalikes warns of the added names that the file or its base spells differently. base may be nil.
func warnOfLookalikes(env *command.Env, base *client.Entry, names filepatch.Names, patch []byte) {
	var baseNames filepatch.Names
	if base != nil {
		baseNames, _ = filepatch.NamesOf(fileOf(base)) // A base that can't be read has no names to compare.
	}
	found := filepatch.Lookalikes(names.Added(patch), names, baseNames)
	for _, lookalike := range found[:min(len(found), namedFieldsMax)] {
		env.Warnf("the new field %q differs from %q only in case or separators, and both stay; if it is misspelled, remove it with a null",
			lookalike.New, lookalike.Existing)
	}
	if len(found) > namedFieldsMax {
		env.Warnf("%d more new fields differ from others only in case or separators", len(found)-namedFieldsMax)
	}
}

// warnOfNesting warns of a field that the patched overlay nests differently from its base, such as db: {pool: 9}
// over db.pool: 8.
func warnOfNesting(env *command.Env, base *client.Entry, patched document.Part, patch []byte) {
	if base == nil {
		return
	}
	names, _ := filepatch.NamesOf(patched) // A file that can't be read has no names to compare.
	baseNames, _ := filepatch.NamesOf(fileOf(base))
	found := filepatch.NestedDifferently(patch, names, baseNames)
	for _, field := range found[:min(len(found), namedFieldsMax)] {
		env.Warnf("the field %q is nested as %q in %q, so both stay, and readers may get the base's value; nest it alike in both files",
			field.New, field.Existing, base.Key)
	}
	if len(found) > namedFieldsMax {
		env.Warnf("%d more fields are nested differently in %q", len(found)-namedFieldsMax, base.Key)
	}
}

// warnOfRemovals warns of the nulls in a patch that take no field away from readers: the base of an overlay still
// has the field, or the file never had it.
func warnOfRemovals(env *command.Env, base, entry *client.Entry, patch []byte) {
	removed, absent := filepatch.Removals(fileOf(entry), patch)
	if len(removed)+len(absent) == 0 {
		return
	}
	if base != nil {
		if inherited, _ := filepatch.Removals(fileOf(base), patch); len(inherited) > 0 {
			env.Warnf("null removes a field only from %q, so readers get the base's value of %s from %q",
				entry.Key, listFields(inherited), base.Key)
			return
		}
	}
	// Scripts remove a JSON field without looking, and expect silence.
	if len(absent) > 0 && document.FileFormat(fileOf(entry)) != document.JSON {
		env.Warnf("key %q has no field %s to remove", entry.Key, listFields(absent))
	}
}

// readBase returns the base of an overlay, such as app/base/db.yaml for app/prod/db.yaml. It returns nil if there is
// none that the caller may read. isUnknown is then set if there may still be one.
func readBase(env *command.Env, w command.Conn, namespace, key string) (_ *client.Entry, isUnknown bool) {
	names := strings.Split(key, "/")
	folders := names[:len(names)-1]
	if slices.Contains(folders, "base") {
		return nil, false
	}
	for i := range slices.Backward(folders) {
		base := strings.Join(slices.Concat(names[:i], []string{"base"}, names[i+1:]), "/")
		if !env.MayProbe(w.Ctx, w.Client, access.Need{Right: access.Read, Namespace: namespace, Name: base}) {
			isUnknown = true
			continue
		}
		entry, err := w.Get(w.Ctx, namespace, base, client.ReadOptions{})
		if err == nil {
			return entry, false
		}
		isUnknown = isUnknown || !errors.Is(err, client.ErrNotFound)
	}
	return nil, isUnknown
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
