package config

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// Get reads one key. An absent key gives a nil entry and no error.
//
// Errors: ErrInvalid, ErrNoLeader, ErrOverloaded, ErrStopping, ErrParked and
// ErrNotCaughtUp. Session adds ErrTooManyWatches, ErrNotReady, and ErrPruned if a restore
// may have lost MinRevision. Local adds ErrNotReady. Bounded reports a failed read barrier
// as ErrTooStale or ErrParked. ReadOptions.At adds ErrPruned and ErrFutureRevision.
func (s *Store) Get(ctx context.Context, namespace, key string, o ReadOptions) (*Entry, Standing, error) {
	if err := CheckNamespace(namespace); err != nil {
		return nil, Standing{}, err
	}
	if err := CheckKey(key); err != nil {
		return nil, Standing{}, err
	}
	o.ReleaseNamespace = namespace
	view, standing, err := s.View(ctx, o)
	if err == nil {
		err = mvcc.CheckReleaseKey(view.pinned, namespace, key)
	}
	if err != nil {
		return nil, Standing{}, fmt.Errorf("get %s/%s: %w", namespace, key, err)
	}
	if o.At == 0 {
		return view.Get(namespace, key), standing, nil
	}
	return view.space(namespace).At(&view.journal, key, o.At), standing, nil
}

// List reads one page of a namespace's keys. Its errors are those of Get.
func (s *Store) List(ctx context.Context, namespace string, list ListOptions, o ReadOptions) (Page, Standing, error) {
	if err := CheckNamespace(namespace); err != nil {
		return Page{}, Standing{}, err
	}
	if err := list.check(); err != nil {
		return Page{}, Standing{}, err
	}
	from := list.Prefix
	if list.Cursor != "" {
		cursor, err := decodeCursor(namespace, list)
		if err != nil {
			return Page{}, Standing{}, err
		}
		if o.At != 0 && o.At != cursor.Revision {
			return Page{}, Standing{}, model.Invalidf("cursor", "it belongs to a listing at revision %d, not %d",
				cursor.Revision, o.At)
		}
		from, o.At = model.NextKey(cursor.Last), cursor.Revision
	}
	page, standing, err := s.page(ctx, namespace, list, from, o)
	if err != nil {
		return Page{}, Standing{}, fmt.Errorf("list %s/%s: %w", namespace, list.Prefix, err)
	}
	return page, standing, nil
}

// page reads the page of a listing that begins at the key from.
func (s *Store) page(ctx context.Context, namespace string, list ListOptions, from string, o ReadOptions) (Page, Standing, error) {
	view, standing, err := s.newest(ctx, o)
	if err == nil && list.Cursor != "" && view.Revision < o.At {
		// Another member made the page before and is ahead of this one.
		waiting, cancel := o.limit(ctx)
		defer cancel()
		if err = s.awaitRevision(waiting, o.At); err == nil {
			view = s.state.View()
			err = s.refusal(view)
		}
	}
	if err == nil {
		o.ReleaseNamespace = namespace
		view, err = view.forRead(o)
	}
	if err == nil {
		err = mvcc.CheckReleasePrefix(view.pinned, namespace, list.Prefix)
	}
	if err == nil {
		standing, err = asOf(view, standing, o)
	}
	if err != nil {
		return Page{}, Standing{}, err
	}
	page, last := view.list(namespace, list, from, standing.Revision)
	if last != "" {
		next := cursorFields{Namespace: namespace, Prefix: list.Prefix, Delimiter: list.Delimiter, Last: last, Revision: standing.Revision}
		if page.Next, err = next.encode(); err != nil {
			return Page{}, Standing{}, err
		}
	}
	return page, standing, nil
}

// Standing returns the Standing that a local read would have now.
func (s *Store) Standing() Standing {
	_, standing := s.look(Local)
	return standing
}

// View returns a view that is as fresh as o demands, and that can be read at o.At. The
// standing's revision is o.At, or the view's if that is 0. With o.Release, the view comes
// from View.AtRelease. Its errors are those of Get.
func (s *Store) View(ctx context.Context, o ReadOptions) (*View, Standing, error) {
	view, standing, err := s.newest(ctx, o)
	if err == nil {
		view, err = view.forRead(o)
	}
	if err != nil {
		return nil, Standing{}, err
	}
	standing, err = asOf(view, standing, o)
	return view, standing, err
}

// asOf returns the standing of an answer from a view at o.At, or at the view's
// own revision if that is 0.
func asOf(view *View, standing Standing, o ReadOptions) (Standing, error) {
	standing.Revision = view.Revision
	if o.At == 0 {
		return standing, nil
	}
	standing.Revision = o.At
	if o.ReleaseNamespace == "" {
		return standing, view.CheckRevision(o.At)
	}
	return standing, view.CheckRevisionIn(o.ReleaseNamespace, o.At)
}

// newest returns a view that is as fresh as o demands, whatever it says At.
func (s *Store) newest(ctx context.Context, o ReadOptions) (*View, Standing, error) {
	if err := o.check(); err != nil {
		return nil, Standing{}, err
	}
	before := s.state.View()
	// The wait below must not keep the view, and with it a replaced state, in memory.
	setBacks, err := before.setBacks, s.refusal(before)
	if err != nil {
		return nil, Standing{}, err
	}
	if o.Level != Linear && o.Level != Local {
		var cancel context.CancelFunc
		ctx, cancel = o.limit(ctx)
		defer cancel()
	}
	switch o.Level {
	case Linear:
		err = s.joinBarrier(ctx, o.Timeout, o.Hedge)
	case Session:
		err = s.awaitRevision(ctx, o.MinRevision)
		if err == nil {
			err = s.awaitReplay(ctx)
		}
	case Bounded:
		err = s.awaitFreshness(ctx, o.MaxStaleness)
	case Local:
		// Whatever is here will do, unless it is less than was here before.
		if s.ready != nil {
			err = s.ready()
		}
	}
	if err != nil {
		return nil, Standing{}, err
	}
	view, standing := s.look(o.Level)
	if err := s.refusal(view); err != nil {
		return nil, Standing{}, err
	}
	if view.setBacks != setBacks {
		// The member was parked and healed meanwhile: what was waited for need not be in
		// this view.
		return nil, Standing{}, fmt.Errorf("%w: a snapshot replaced the state during the read", ErrParked)
	}
	if o.Level == Session {
		if err := view.checkSession(o.MinRevision); err != nil {
			return nil, Standing{}, err
		}
	}
	return view, standing, nil
}

// awaitReplay passes a read barrier on a member that isn't ready. Such a member may
// still replay its log, and so hold access rules that were withdrawn long ago.
func (s *Store) awaitReplay(ctx context.Context) error {
	if s.ready == nil {
		return nil
	}
	if err := s.ready(); err != nil && !s.catchUpBriefly(ctx) {
		return err
	}
	return nil
}

// Refresh passes a read barrier, so that the local state has every write that was
// acknowledged before the call. Regular calls bound the Staleness of local reads while
// there is a leader. Its errors are those of a linear read.
func (s *Store) Refresh(ctx context.Context) error { return s.barrier(ctx) }

// joinBarrier passes a read barrier, together with others that have the same timeout. A
// timer for each would cost as much as the rest.
func (s *Store) joinBarrier(ctx context.Context, timeout time.Duration, hedge Hedge) error {
	if timeout == 0 {
		return s.barrier(ctx)
	}
	if p := s.linearReads.Join(timeout); p != nil {
		return lateRead(p.Await(ctx, hedge))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.barrier(ctx)
}

// barrier passes a read barrier and remembers when that one began.
func (s *Store) barrier(ctx context.Context) error {
	began := int64(s.now().Sub(s.made))
	if err := s.replicator.ReadBarrier(ctx); err != nil {
		return lateRead(err)
	}
	for {
		newest := s.freshNanos.Load()
		if began <= newest || s.freshNanos.CompareAndSwap(newest, began) {
			return nil
		}
	}
}

// standstillInterval is how often a read that waits for a revision makes sure that
// the member can still reach it.
const standstillInterval = 250 * time.Millisecond

// awaitRevision waits until the local state has reached a revision. A member that
// is parked or not ready says so at once: another one is the better bet.
func (s *Store) awaitRevision(ctx context.Context, revision uint64) error {
	reached := s.Revision() >= revision // as it mostly is, and then needs no watch
	for !reached {
		err := s.standstill()
		if err == nil {
			reached, err = s.awaitChange(ctx, revision)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// standstill tells why the local state won't move on for now, nil when it may.
func (s *Store) standstill() error {
	if err := s.state.Fault(); err != nil {
		return fmt.Errorf("%w: %w", ErrParked, err)
	}
	if s.parked != nil {
		if err := s.parked(); err != nil {
			return err
		}
	}
	if s.ready == nil {
		return nil
	}
	return s.ready()
}

// awaitChange tells whether the state has reached a revision or, if it hasn't,
// waits for any change, and not for long.
func (s *Store) awaitChange(ctx context.Context, revision uint64) (reached bool, err error) {
	watch, err := s.Watch(WatchAll())
	if err != nil {
		return false, err
	}
	defer watch.Close()
	if s.Revision() >= revision {
		return true, nil
	}
	look := time.NewTimer(standstillInterval)
	defer look.Stop()
	select {
	case <-watch.Changed():
		return false, nil
	case <-look.C:
		return false, nil
	case <-ctx.Done():
		return false, fmt.Errorf("%w: requested revision %d, but this member is at revision %d: %w",
			ErrNotCaughtUp, revision, s.Revision(), context.Cause(ctx))
	}
}

// look returns the state as it is, and what an answer from it is worth.
func (s *Store) look(level Level) (*View, Standing) {
	// Before the view: a barrier that ends in between says nothing of it.
	fresh := s.freshNanos.Load()
	view := s.state.View()
	standing := Standing{Revision: view.Revision, Level: level, LeaderKnown: s.LeaderKnown(), Staleness: NeverFresh}
	// A linear answer is fresh by definition and needs no clock.
	if level == Linear {
		standing.Staleness = 0
	} else if fresh >= 0 {
		standing.Staleness = s.now().Sub(s.made) - time.Duration(fresh)
	}
	return view, standing
}

// lateRead gives a read that ran out of time the error that says so.
func lateRead(err error) error {
	if errors.Is(err, ErrNotCaughtUp) {
		return err
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("%w: %w", ErrNotCaughtUp, err)
	}
	return err
}

// awaitFreshness returns once the local state holds everything that was
// acknowledged up to bound before the call. Mostly it does at once. Otherwise
// one barrier serves all who wait; those for whom it began too early, or whose
// first reader left, pass another together. Its error is ErrTooStale.
func (s *Store) awaitFreshness(ctx context.Context, bound time.Duration) error {
	oldest := int64(s.now().Sub(s.made) - bound)
	for !s.freshSince(oldest) {
		err := context.Cause(ctx)
		if err == nil {
			err = s.shareBarrier(ctx)
		}
		if err != nil {
			return fmt.Errorf("%w: max-staleness is %v, and the leader did not confirm a newer state: %w", ErrTooStale, bound, err)
		}
	}
	return nil
}

// freshSince tells whether a barrier succeeded that began at or after a moment,
// in nanoseconds since the store was made.
func (s *Store) freshSince(nanos int64) bool {
	fresh := s.freshNanos.Load()
	return fresh >= 0 && fresh >= nanos
}

// shareBarrier passes a barrier or waits for the one under way.
func (s *Store) shareBarrier(ctx context.Context) error {
	p, first := s.renewing.Join()
	if !first {
		select {
		case <-p.Done:
			return p.Err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	err := s.barrier(ctx)
	if ctx.Err() != nil {
		s.renewing.Finish(nil)
	} else {
		s.renewing.Finish(err)
	}
	return err
}
