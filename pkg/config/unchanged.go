package config

import (
	"slices"
	"strings"
)

// Generation counts the snapshots that replaced this member's state. Within one
// generation, a revision always has the same keys.
func (v *View) Generation() uint64 { return v.restores }

// A journal step costs a fraction of a visit to a key.
const (
	minJournalSteps    = 4096
	journalStepsPerKey = 4
)

// Unchanged reports whether the prefixes have the same entries as at an earlier
// revision of the view's generation. keys are their key counts then. If keys is nil,
// the result may be false although nothing changed.
//
// It reads the journal since that revision. It visits the keys only if that part
// of the journal is pruned, or longer than the visit.
func (v *View) Unchanged(namespace string, prefixes []string, keys []int, since uint64) bool {
	steps := minJournalSteps
	for _, n := range keys {
		steps += journalStepsPerKey * n
	}
	if changed, known := v.journalChanges(namespace, prefixes, since, steps); known {
		return !changed
	}
	for i, n := range keys {
		if !v.hasOnlyOlder(namespace, prefixes[i], n, since) {
			return false
		}
	}
	return keys != nil
}

func (v *View) journalChanges(namespace string, prefixes []string, since uint64, steps int) (changed, known bool) {
	if since < v.Floor(namespace) {
		return false, false
	}
	for r := range v.journal.from(since + 1) {
		steps--
		if steps < 0 {
			return false, false
		}
		if r.changes == 0 || r.namespace() != namespace {
			continue
		}
		for place := range r.changes {
			key := r.key(place)
			if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
				return true, true
			}
		}
		steps -= r.changes
	}
	return false, true
}

// hasOnlyOlder reports whether a prefix has that many keys, and none written after a revision.
func (v *View) hasOnlyOlder(namespace, prefix string, keys int, revision uint64) bool {
	older := true
	v.ascend(namespace, prefix, v.Revision, func(key string, p packedEntry) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		keys--
		older = p.modRevision() <= revision
		return older
	})
	return older && keys == 0
}
