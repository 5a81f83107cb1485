package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// maxMergedKeys is the most conflicts that a revert merges.
const maxMergedKeys = 16

var (
	errTooManyToMerge = fmt.Errorf("a revert merges at most %d keys", maxMergedKeys)
	errUndoneAlready  = errors.New("a later change undid the revision")
)

// MergeConflicts sets Undo.Merged for each conflict of a view's plan that merges and passes
// the schemas, and Undo.Refusal for the others. It merges nothing in a plan with more than
// 16 conflicts, or in one that would then change nothing.
func (s *Store) MergeConflicts(ctx context.Context, v *View, revert Revert, plan RevertPlan) {
	conflicts := plan.Undos[:plan.Conflicts]
	if len(conflicts) > maxMergedKeys {
		refuseAll(conflicts, errTooManyToMerge)
		return
	}
	for i := range conflicts {
		merged, err := s.mergeConflict(ctx, v, revert, conflicts[i])
		if err != nil {
			conflicts[i].Refusal = err.Error()
		}
		conflicts[i].Merged = merged
	}
	hasWork := func(u Undo) bool { return u.Merged == nil || !sameContent(u.Merged, u.Now) }
	if !slices.ContainsFunc(plan.Undos, hasWork) {
		refuseAll(conflicts, errUndoneAlready)
	}
}

func refuseAll(conflicts []Undo, cause error) {
	for i := range conflicts {
		conflicts[i].Merged = nil
		conflicts[i].Refusal = cause.Error()
	}
}

// mergeConflict returns the key's entry without the revision's change.
func (s *Store) mergeConflict(ctx context.Context, v *View, revert Revert, u Undo) (*Entry, error) {
	made, _ := v.GetAt(revert.Namespace, u.Key, revert.Revision) // The plan shows that history has it.
	switch {
	case ctx.Err() != nil:
		return nil, errors.New("the merge ran out of time")
	case u.Now == nil:
		return nil, errors.New("the key was deleted since")
	case sameContent(u.Now, u.Then):
		return u.Now, nil
	case u.Then == nil:
		return nil, errors.New("the revision created the key, and deleting it would lose the later change")
	case made == nil:
		return nil, errors.New("the revision deleted the key, and it was created again")
	}
	part, err := s.Workspace().MergeRevert(partOf(u.Then), partOf(made), partOf(u.Now))
	if err != nil {
		return nil, err
	}
	merged := *u.Now
	merged.Value, merged.MediaType = part.Value, part.MediaType
	if _, err := s.validate(ctx, v, revert.Namespace, slices.Values([]*Entry{&merged})); err != nil {
		return nil, fmt.Errorf("the merged value is refused: %w", err)
	}
	return &merged, nil
}
