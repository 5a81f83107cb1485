package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/node/identity"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/staleness"
	"github.com/conclave-dev/conclave/pkg/config"
)

// FollowOptions say where a watch starts.
type FollowOptions struct {
	Namespace, Prefix string
	Fresh             config.ReadOptions
	// Resumes starts the watch after the revision From instead of the current one.
	// FromTime is that revision's time, or 0 if the client doesn't know it.
	Resumes        bool
	From, FromTime uint64
}

// Follower reads every revision under a prefix while the caller keeps its rights. It may
// outlive its request, and must be closed.
type Follower struct {
	*config.Follower
	// Call is the follower's own copy, which needs no End.
	Call  *Call
	place *config.Place
	// announced is the value of Conclave-Sensitive that the client got.
	announced string
}

// Displaced is closed when another namespace needs the follower's place. End the watch then.
func (f *Follower) Displaced() <-chan struct{} { return f.place.Lost() }

// Close releases the follower and its place. Call it exactly once.
func (f *Follower) Close() {
	f.Follower.Close()
	f.place.Release()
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
	view, standing, err := c.View(ctx, o.Fresh)
	if err == nil && o.Resumes && o.From > view.Revision {
		// Either this member lags, or the cursor belongs to another store.
		if c.gate.options.Staleness.Phase() == staleness.Stale {
			return nil, nil, standing, problem.TooStale.Because("this member is stale, and lacks revision %d", o.From)
		}
		view, standing, err = c.View(ctx, config.ReadOptions{})
	}
	if err != nil {
		return nil, nil, standing, fmt.Errorf("watch %s/%s: %w", o.Namespace, o.Prefix, err)
	}
	if !o.Resumes {
		o.From = view.Revision
	}
	follower, place, err := c.gate.store.FollowInPlace(o.Namespace, o.Prefix, o.From)
	if err != nil {
		return nil, nil, standing, err
	}
	if !follower.Continues(view) {
		follower.Close()
		place.Release()
		return nil, nil, standing, fmt.Errorf("watch %s/%s: %w: a snapshot replaced the state", o.Namespace, o.Prefix, config.ErrParked)
	}
	if o.Resumes {
		follower.Verify(view, o.FromTime)
	}
	_ = c.record(nil) // It returns its argument.
	own := *c
	own.request.ReplyHeader, own.needs = nil, append(own.inline[:0], c.needs...)
	return &Follower{follower, &own, place, c.sensitive}, view, standing, nil
}

// Next is config.Follower.Next, followed by Recheck. So the rules are at least as new as the revision.
func (f *Follower) Next() (revision *config.Revision, whole bool, err error) {
	revision, whole, err = f.Follower.Next()
	if lost := f.Recheck(); lost != nil {
		return nil, false, lost
	}
	return revision, whole, err
}

// Recheck returns nil if the newest rules admit the caller, and the client knows their
// sensitive prefixes.
func (f *Follower) Recheck() *AccessLostError {
	switch err := f.Call.Recheck(); {
	case err == nil && f.Call.sensitive != f.announced:
		return &AccessLostError{"draining"} // Released clients know no other reason to just reconnect.
	case err == nil:
		return nil
	case f.Call.cause() == identity.Expired || f.Call.cause() == identity.UnknownKey:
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
