package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/config"
)

// FollowOptions say where a watch starts.
type FollowOptions struct {
	Namespace, Prefix string
	ReadOptions       config.ReadOptions
	// Resumes starts the watch after the revision From instead of the current one. FromTime is that revision's
	// time, or 0 if the client doesn't know it. A store that was deleted and recreated reuses revision numbers,
	// and the time distinguishes the two.
	Resumes        bool
	From, FromTime uint64
}

// Follower is a watch cursor. It reads every revision under a prefix while the caller keeps its permissions. It
// may outlive its request, and must be closed.
type Follower struct {
	*config.Follower
	// Call is the follower's own copy, which needs no End.
	Call *Call
	// slot is the watch's share of the member's limit on watches.
	slot *config.Place
	// announced is the list of sensitive prefixes that the client got in the header Conclave-Sensitive. If the
	// list changes, the watch ends, because only a new response can carry the new header.
	announced string
}

// Displaced returns a channel that closes when another namespace needs this watch slot. The watch must then end.
func (f *Follower) Displaced() <-chan struct{} { return f.slot.Lost() }

// Close releases the cursor and its watch slot. Call it exactly once.
func (f *Follower) Close() {
	f.Follower.Close()
	f.slot.Release()
}

// AccessLostError ends a watch whose caller is no longer admitted.
type AccessLostError struct {
	// Reason is "expired" if a new token helps, "draining" if only the sensitive prefixes
	// changed, and otherwise "overloaded" or "forbidden".
	Reason string
}

func (e *AccessLostError) Error() string { return "the watch lost its access: " + e.Reason }

// Follow starts a watch and audits it. Unless the watch resumes, it starts at the returned view.
func (c *Call) Follow(ctx context.Context, o FollowOptions) (*Follower, *config.View, config.Standing, error) {
	view, meta, err := c.View(ctx, o.ReadOptions)
	if err == nil && o.Resumes && o.From > view.Revision {
		// Either this member lags, or the client's revision comes from another store. A linearizable read, which
		// the zero ReadOptions ask for, shows which. A stale member can't keep up with the cluster, so it
		// doesn't try.
		if c.gate.options.Staleness.Phase().PrefersPeer() {
			return nil, nil, meta, problem.TooStale.Because("this member is stale, and lacks revision %d", o.From)
		}
		view, meta, err = c.View(ctx, config.ReadOptions{})
	}
	if err != nil {
		return nil, nil, meta, fmt.Errorf("watch %s/%s: %w", o.Namespace, o.Prefix, err)
	}
	if !o.Resumes {
		o.From = view.Revision
	}
	follower, slot, err := c.gate.store.FollowInPlace(o.Namespace, o.Prefix, o.From)
	if err != nil {
		return nil, nil, meta, err
	}
	// If this member's state had diverged, and was replaced since the view was taken, the follower's revisions
	// don't build on the view. ErrParked sends the client to another member.
	if !follower.Continues(view) {
		follower.Close()
		slot.Release()
		return nil, nil, meta, fmt.Errorf("watch %s/%s: %w: a snapshot replaced the state",
			o.Namespace, o.Prefix, config.ErrParked)
	}
	if o.Resumes {
		// If the cursor belongs to another store, this makes Next fail, so that the client starts over.
		follower.Verify(view, o.FromTime)
	}
	_ = c.recordDecision(nil) // Audit the watch now, so that the copy below doesn't do so again.
	// Copy the call, because End recycles the original while the watch still runs.
	callCopy := *c
	callCopy.request.ReplyHeader = nil
	callCopy.needs = append(callCopy.inlineNeeds[:0], c.needs...)
	return &Follower{Follower: follower, Call: &callCopy, slot: slot, announced: c.sensitivePrefixes}, view, meta, nil
}

// Next returns the next revision, or nil if there is none yet. whole is true if the prefix filtered out none of
// its changes. Next checks the caller's access afterwards, so the rules are at least as new as the revision.
func (f *Follower) Next() (revision *config.Revision, whole bool, err error) {
	revision, whole, err = f.Follower.Next()
	if lost := f.Recheck(); lost != nil {
		return nil, false, lost
	}
	return revision, whole, err
}

// Idle says that the watch is about to wait. Afterwards, call Next or Recheck before anything that needs the rules.
func (f *Follower) Idle() { f.Call.releasePolicy() }

// Recheck returns an error if the watch must end: the newest rules deny the caller, or they have changed the
// sensitive prefixes.
func (f *Follower) Recheck() *AccessLostError {
	f.Call.restorePolicy()
	switch err := f.Call.Recheck(); {
	case err == nil && f.Call.sensitivePrefixes != f.announced:
		// The client must reconnect to get the new header. The node isn't draining, but that is the only reason
		// that released clients take as a plain request to reconnect.
		return &AccessLostError{"draining"}
	case err == nil:
		return nil
	case f.Call.authFailureCause() == identity.Expired || f.Call.authFailureCause() == identity.UnknownKey:
		return &AccessLostError{"expired"}
	case errors.Is(err, config.ErrOverloaded):
		return &AccessLostError{problem.Overloaded.Code}
	}
	return &AccessLostError{problem.Forbidden.Code}
}

// TimeMillisAt returns the time of a revision, or 0 if it is unknown.
func (f *Follower) TimeMillisAt(revision uint64) uint64 {
	return f.Call.gate.store.Current().TimeMillisAt(revision)
}
