package config

import (
	"context"
	"fmt"
	"slices"

	"github.com/tidwall/btree"
)

// Purge removes a namespace's history: its replaced and deleted values, and the reasons of
// its revisions. It takes a revision, and changes no key and no release. It needs FloorLevel.
//
// Reads lose that history at once. The state drops it over the next indexes. The log and
// older snapshots hold it until their owner replaces them; see View.Purged.
type Purge struct {
	Namespace string
}

// purgeFields is a purge in the log. Append only.
type purgeFields struct {
	Namespace string
}

// Encode checks the purge and returns it as a command.
func (p *Purge) Encode() ([]byte, error) {
	fields := purgeFields{Namespace: p.Namespace}
	if err := fields.check(); err != nil {
		return nil, err
	}
	return encodeCommand(kindPurge, &fields, 0)
}

func (f *purgeFields) check() error { return CheckNamespace(f.Namespace) }

func (f *purgeFields) ruledBy() (string, bool) { return f.Namespace, true }

// Purged describes the store's last purge, of any namespace. It is zero before the first.
type Purged struct {
	// Revision is the purge's own.
	Revision uint64
	// Index is the first log index whose snapshot lacks all purged history. It is 0 while the
	// state still holds some.
	Index uint64
}

// Pending reports whether the state still holds purged history.
func (p Purged) Pending() bool { return p.Revision != 0 && p.Index == 0 }

// PurgeOf returns a revision at or after a namespace's last purge, and at most that of the
// store's last one. Later writes and other namespaces' purges don't keep moving it. It is
// 0 if the namespace has lost no history, or the store was never purged.
func (v *View) PurgeOf(namespace string) uint64 {
	floor := v.Floor(namespace)
	switch share, ok := v.shares.Get(namespace); {
	case !ok || floor == 0:
		return min(v.Purged.Revision, floor)
	case share.first > floor: // A purge leaves no earlier revision of its namespace.
		return min(v.Purged.Revision, share.first)
	}
	return v.Purged.Revision
}

// LastRemoval returns the last revision at which a namespace may have lost text that history
// doesn't show: a release, a schema, access rules, a channel's record, or pruned history. The
// files hold that text until a purge at or after that revision.
func (v *View) LastRemoval(namespace string) uint64 {
	last := v.Floor(namespace)
	share, ok := v.shares.Get(namespace)
	if !ok {
		return last
	}
	releases := v.space(namespace).allReleases()
	for r := range v.journal.from(share.first) {
		if r.number > share.last {
			break
		}
		made := func(release *Release) bool { return release.CreateRevision == r.number }
		if r.changes == 0 && r.namespace() == namespace && !slices.ContainsFunc(releases, made) {
			last = max(last, r.number)
		}
	}
	return last
}

type purgeProgress struct {
	Purged
	// pending names the namespaces that still have revisions up to their own floors.
	pending btree.Set[string]
}

// purge raises the floor to the namespace's last revision rather than the store's. So a
// reader who has seen that revision is not disturbed.
func (s *State) purge(f *purgeFields) Result {
	h := &s.history
	if share, ok := h.shares.byName.Get(f.Namespace); ok {
		h.floors.raise(f.Namespace, share.last)
		h.purge.pending.Insert(f.Namespace)
	}
	s.mark()
	h.purge.Purged = Purged{Revision: s.revision}
	return Result{Outcome: OutcomeApplied, Revision: s.revision, Current: h.floor(f.Namespace)}
}

// scrubForgetsLevel is the feature level from which a purge also clears the scrub's cursor.
const scrubForgetsLevel = 6

// endPurge records that the state lacks all purged history. Snapshots hold the scrub's cursor,
// which may name a purged key. Without it, the scrub repeats its namespace, revision or release.
func (s *State) endPurge() {
	s.history.purge.Index = s.index
	if s.settings.FeatureLevel >= scrubForgetsLevel {
		s.scrub.key = ""
	}
}

// resumePurges finds the pending namespaces of a restored state.
func (h *history) resumePurges() error {
	for namespace, floor := range h.floors.byName.Scan {
		if share, ok := h.shares.byName.Get(namespace); ok && share.first <= floor {
			h.purge.pending.Insert(namespace)
		}
	}
	if h.purge.pending.Len() > 0 && !h.purge.Pending() {
		return fmt.Errorf("%w: %d namespaces have revisions below their floors", ErrBadSnapshot, h.purge.pending.Len())
	}
	return nil
}

// Purge removes a namespace's history. Result.Current is its new floor. After success, no
// snapshot of a linear read's state holds that history. Errors: those of Put. After
// ErrOutcomeUnknown, call it again.
func (s *Store) Purge(ctx context.Context, p Purge) (Result, error) {
	command, err := p.Encode()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, guard{namespace: p.Namespace}, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("purge %s: %w", p.Namespace, err)
	}
	cleanup, err := Cleanup{}.Encode()
	for err == nil && s.state.View().Purged.Pending() {
		if _, err = s.replicator.Propose(ctx, cleanup, true); err == nil {
			err = s.state.Fault()
		}
	}
	if err != nil {
		//nolint:errorlint // The cause would say that nothing was applied.
		return Result{}, fmt.Errorf("purge %s: %w: revision %d began it, and it continues in the background; repeat it to see its end: %v",
			p.Namespace, ErrOutcomeUnknown, result.Revision, err)
	}
	return result, nil
}
