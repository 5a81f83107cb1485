package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// levelError names the members that stand in the way of a feature level.
type levelError struct {
	level          uint64
	older, unheard []string
}

func (e *levelError) Unwrap() error { return config.ErrFeatureLevel }

func (e *levelError) Error() string {
	text := fmt.Sprintf("every member must know feature level %d", e.level)
	if len(e.older) > 0 {
		text += "; upgrade " + strings.Join(e.older, ", ") + ", or choose a lower level"
	}
	if len(e.unheard) > 0 {
		text += "; no answer from " + strings.Join(e.unheard, ", ") + ": check that each runs and is reachable, then retry"
	}
	return text
}

// checkLevel returns a *levelError unless each member was heard and knows level.
func checkLevel(level uint64, members []raft.Member, heard map[raft.MemberID]report) error {
	refusal := &levelError{level: level}
	for _, m := range members {
		if r, ok := heard[m.ID]; !ok {
			refusal.unheard = append(refusal.unheard, m.Name)
		} else if r.maxLevel < level {
			refusal.older = append(refusal.older, fmt.Sprintf("%s (knows level %d)", m.Name, r.maxLevel))
		}
	}
	if len(refusal.older)+len(refusal.unheard) == 0 {
		return nil
	}
	slices.Sort(refusal.older)
	slices.Sort(refusal.unheard)
	return refusal
}

// checkRaise asks all members now, because any may have been downgraded since its
// last report. A member that is added during the survey counts as unheard.
func (s *storeSettings) checkRaise(ctx context.Context, level uint64) error {
	heard := s.surveyor.survey(ctx, s.replicator.members())
	if err := s.store.Refresh(ctx); err != nil {
		return err
	}
	return checkLevel(level, s.replicator.members(), heard)
}

// checkNewcomer refuses to add or promote a member that doesn't know the store's
// level. A learner may be added before it runs: if it is too old, it parks and can't
// be promoted.
func (s *storeSettings) checkNewcomer(ctx context.Context, change raft.Change) error {
	if s.options.maxLevel() == 1 {
		return nil
	}
	view, err := s.currentView(ctx)
	if err != nil || view.Settings.FeatureLevel == 1 {
		return storeProblem(err)
	}
	member, isMember := s.surveyor.network.Resolve(change.Member.ID)
	if change.Kind == raft.AddLearner {
		member = change.Member
	} else if !isMember {
		return nil // The core refuses it.
	}
	newcomer := []raft.Member{member}
	if heard := s.surveyor.survey(ctx, newcomer); len(heard) > 0 {
		return storeProblem(checkLevel(view.Settings.FeatureLevel, newcomer, heard))
	}
	if change.Kind == raft.AddLearner {
		return nil
	}
	return refusal(raft.ReasonNoContact)
}

// firstLevel returns the level at which a new store starts: the newest that all
// members knew when the cluster formed and still know. It is at most 1 if no
// running member saw the cluster form, or if a member has never reported.
func firstLevel(members []raft.Member, known map[raft.MemberID]report) uint64 {
	var level uint64
	for _, r := range known {
		level = max(level, r.firstLevel)
	}
	for _, m := range members {
		level = min(level, known[m.ID].maxLevel)
	}
	return level
}
