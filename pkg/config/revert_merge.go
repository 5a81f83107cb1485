package config

import (
	"bytes"
	"context"
	"slices"
)

// maxMergedKeys is the most conflicts that a revert merges.
const maxMergedKeys = 16

// MergeConflicts sets Undo.Merged for each conflict of a view's plan that merges and passes
// the schemas. It merges nothing in a plan with more than 16 conflicts.
func (s *Store) MergeConflicts(ctx context.Context, v *View, revert Revert, plan RevertPlan) {
	for i := 0; i < plan.Conflicts && plan.Conflicts <= maxMergedKeys && ctx.Err() == nil; i++ {
		u := &plan.Undos[i]
		made, _ := v.GetAt(revert.Namespace, u.Key, revert.Revision) // The plan shows that history has it.
		if made == nil || u.Then == nil || u.Now == nil {
			continue
		}
		merged := *u.Now
		merged.Value = s.Workspace().Revert(partOf(u.Then), partOf(made), partOf(u.Now))
		if merged.Value == nil || bytes.Equal(merged.Value, u.Now.Value) {
			continue
		}
		if _, err := s.validate(ctx, v, revert.Namespace, slices.Values([]*Entry{&merged})); err == nil {
			u.Merged = &merged
		}
	}
}
