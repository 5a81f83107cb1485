package settings

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// The store's feature level selects which commands its log may contain. It can only rise. A member whose release
// doesn't support the level can't apply the log, so this file checks the members before the level is raised, and
// before a member is added or promoted.

// levelError lists the members that block a feature level, because they are too old or unreachable.
type levelError struct {
	level               uint64
	tooOld, unreachable []string
}

func (e *levelError) Unwrap() error { return config.ErrFeatureLevel }

func (e *levelError) Error() string {
	text := fmt.Sprintf("every member must know feature level %d", e.level)
	if len(e.tooOld) > 0 {
		text += "; upgrade " + strings.Join(e.tooOld, ", ") + ", or choose a lower level"
	}
	if len(e.unreachable) > 0 {
		text += "; no answer from " + strings.Join(e.unreachable, ", ") +
			": check that each runs and is reachable, then retry"
	}
	return text
}

// checkLevel returns a *levelError unless every member has responded and supports level.
func checkLevel(level uint64, members []raft.Member, responded map[raft.MemberID]cluster.Report) error {
	levelErr := &levelError{level: level}
	for _, m := range members {
		if r, ok := responded[m.ID]; !ok {
			levelErr.unreachable = append(levelErr.unreachable, m.Name)
		} else if r.MaxLevel < level {
			levelErr.tooOld = append(levelErr.tooOld, fmt.Sprintf("%s (knows level %d)", m.Name, r.MaxLevel))
		}
	}
	if len(levelErr.tooOld)+len(levelErr.unreachable) == 0 {
		return nil
	}
	slices.Sort(levelErr.tooOld)
	slices.Sort(levelErr.unreachable)
	return levelErr
}

// checkRaise returns an error unless all members support level. It polls them now, because any member may have
// been downgraded since its last report. A member that is added during the poll counts as unreachable.
func (s *Manager) checkRaise(ctx context.Context, level uint64) error {
	responded := s.poller.Poll(ctx, s.replicator.Members())
	// Pass a read barrier, so that the membership below includes every member that was added meanwhile.
	if err := s.Store.Refresh(ctx); err != nil {
		return err
	}
	return checkLevel(level, s.replicator.Members(), responded)
}

// CheckNewMember refuses to add or promote a member that doesn't support the store's feature level. A learner
// may be added before it runs. If it turns out to be too old, it parks (quarantines itself) and can't be
// promoted.
func (s *Manager) CheckNewMember(ctx context.Context, change raft.Change) error {
	view, err := s.currentView(ctx)
	if err != nil {
		return Problem(err)
	}
	member, isMember := s.poller.Network.Resolve(change.Member.ID)
	if change.Kind == raft.AddLearner {
		member = change.Member
	} else if !isMember {
		return nil // Raft refuses to promote a non-member.
	}
	newMembers := []raft.Member{member}
	if responded := s.poller.Poll(ctx, newMembers); len(responded) > 0 {
		return Problem(checkLevel(view.Settings.FeatureLevel, newMembers, responded))
	}
	// The member didn't respond. That is fine for a new learner, but not for a promotion.
	if change.Kind == raft.AddLearner {
		return nil
	}
	return adminerror.Rejection(raft.ReasonNoContact)
}

// firstLevel returns the newest level that all members supported when the cluster formed, and still support.
//
// A member forgets the level of the formation when it restarts, and reports 0. So the first loop takes it from
// any member that remembers it. The result is 0 if none does, or if a member has never reported.
func firstLevel(members []raft.Member, latest map[raft.MemberID]cluster.Report) uint64 {
	var level uint64
	for _, r := range latest {
		level = max(level, r.FirstLevel)
	}
	for _, m := range members {
		level = min(level, latest[m.ID].MaxLevel)
	}
	return level
}
