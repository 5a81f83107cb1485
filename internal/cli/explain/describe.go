package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/pkg/client"
)

// revert is a change of some fields, with the values that they had before it.
type revert struct {
	*change
	before map[fieldID]string
	// isFirst is set if the change has created the source's first keys.
	isFirst bool
}

// revertsBetween returns the changes in a range of revisions that the keys must lose to get their earlier values.
// reverts are sorted, newest first. The result omits older changes that cancel out, such as a commit and its revert.
func revertsBetween(reverts []revert, after, through uint64) (changes []*change) {
	reverts = slices.DeleteFunc(slices.Clone(reverts), func(r revert) bool {
		// Without an earlier release, a revert of the first keys would lead to no state that has ever run.
		return r.Revision <= after || r.Revision > through || (r.isFirst && after == 0)
	})
	for _, r := range reverts {
		changes = append(changes, r.change)
		if maps.Equal(r.before, reverts[len(reverts)-1].before) {
			break
		}
	}
	return changes
}

// describe returns the selected fields of a version with their keys and last changes, and the fields that were
// removed. reverts lists the changes of those fields that can be reverted, newest first.
func (s *source) describe(v *version, selects func(fieldID) bool, isDeep bool) (_ []*field, reverts []revert) {
	values, _ := s.values(v)
	steps := min(stepsMax, max(fieldStepsMax/(1+len(values)), 2))
	if isDeep {
		steps *= deepSearch
	}
	isOther := func(id fieldID, _ string) bool { return !selects(id) }
	maps.DeleteFunc(values, isOther)
	fields := map[fieldID]*field{}
	for id, value := range values {
		fields[id] = &field{id: id, Value: &value}
	}
	s.findKeys(v, fields)

	// The rollback hint needs all changes since the previous release, even after each field has its last one.
	floor := cmp.Or(s.release(s.channel.Previous).Revision, s.release(s.channel.Stable).Revision, v.revision)
	isOpen := func(f *field) bool { return f.Change == nil && f.Unknown == "" }
	var blamed *change
	// Beyond a pruned write, older versions have a wrong value for its key. That concerns all fields if keys are merged.
	hasGap, isMerged := false, len(s.items(v.layers)) > 1
	for range steps {
		if v.revision <= floor && len(values) > 0 && !slices.ContainsFunc(slices.Collect(maps.Values(fields)), isOpen) {
			break
		}
		older, last, pruned := s.stepBack(v)
		if older == nil {
			break
		}
		hasGap = hasGap || (isMerged && len(pruned) > 0)
		for _, f := range fields {
			if isOpen(f) && slices.Contains(pruned, f.Key) {
				hasGap = true
				f.Unknown = fmt.Sprintf("it was in revision %d or earlier, and older history is pruned; only a backup has it", last.Revision)
			}
		}
		// A version with a syntax error has no fields. So compare the change that repaired it with the version before.
		v, blamed = older, cmp.Or(blamed, last)
		before, ok := s.values(older)
		if !ok {
			continue
		}
		maps.DeleteFunc(before, isOther)
		differing := differences(before, values)
		for _, id := range differing {
			fields[id] = cmp.Or(fields[id], &field{id: id, Removed: true})
			if f := fields[id]; isOpen(f) {
				f.Change = blamed
				if !hasGap || !isMerged {
					f.Was = valueOf(before, id)
				}
			}
		}
		if len(differing) > 0 && !hasGap {
			reverts = append(reverts, revert{blamed, before, len(older.entries) == 0})
		}
		values, blamed = before, nil
	}
	for _, f := range fields {
		if isOpen(f) {
			f.Unknown = fmt.Sprintf("the search ended at revision %d; to search further, name the field", v.revision)
		}
	}
	return slices.Collect(maps.Values(fields)), reverts
}

// differences returns the fields that only one side has, or that have another value there.
func differences(a, b map[fieldID]string) (ids []fieldID) {
	for id, value := range a {
		if other, exists := b[id]; !exists || other != value {
			ids = append(ids, id)
		}
	}
	for id := range b {
		if _, exists := a[id]; !exists {
			ids = append(ids, id)
		}
	}
	return ids
}

func valueOf(values map[fieldID]string, id fieldID) *string {
	if value, exists := values[id]; exists {
		return &value
	}
	return nil
}

// findKeys sets each field's Key and Overrides. It renders each key alone, to see which fields the key has. Names are
// normalized, because DB_POOL in a .env file overrides db.pool.
func (s *source) findKeys(v *version, fields map[fieldID]*field) {
	settings := map[fieldID][]setting{}
	for _, layer := range s.layersOf(v) {
		for _, part := range layer.Parts {
			alone := &version{entries: map[string]client.Entry{part.Key: v.entries[part.Key]}, layers: []string{layer.Prefix}}
			values, _ := s.values(alone)
			for id, value := range values {
				id = fieldID{normalize(id.entry), normalize(id.path)}
				settings[id] = append(settings[id], setting{part.Key, &value})
			}
		}
	}
	for id, f := range fields {
		all := settings[fieldID{normalize(id.entry), normalize(id.path)}]
		winner := len(all) - 1 // If no key has the whole value, it is a merge, and the last key has completed it.
		for i, one := range all {
			if *one.Value == *f.Value {
				winner = i
			}
		}
		if winner >= 0 {
			f.Key, f.Overrides = all[winner].Key, slices.Clone(all[:winner])
		}
	}
}
