package config

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
	"github.com/conclave-dev/conclave/pkg/config/internal/notify"
)

// followSteps limits the changes that one call of Next scans.
const followSteps = 20_000

// Follower is a watch cursor that streams the changes under a prefix of a namespace. It returns each revision
// that changes a key there, once and in order, with only its changes under the prefix.
//
// Call Next until it returns nil, wait for Changed, and repeat. Use a Follower from one
// goroutine at a time.
//
// A Follower reads revisions from the newest View. So a slow Follower buffers nothing, and delays no writer or
// other reader. It fails once history is pruned beyond its cursor.
type Follower struct {
	store *Store
	scope Scope
	// cursor is the last revision that Next has returned or skipped.
	cursor uint64
	// divergenceRepairs counts how often a diverged state had been replaced when the follower was created. After
	// another replacement Next fails, because the follower may have returned wrong data.
	divergenceRepairs uint64
	// topic is the follower's subscription at the hub, which announces changes to all watches. It fires once, at
	// the next change in scope, and must then be renewed. It is nil before the first Next.
	topic *notify.Topic
	// atEnd is true if Next reached the newest revision while subscribed to topic. Any later change in scope
	// then fires topic.
	atEnd bool
	// foreign is set if the cursor belongs to another store.
	foreign bool
}

func (s *Store) newFollower(namespace, prefix string, from uint64) (*Follower, error) {
	if err := CheckNamespace(namespace); err != nil {
		return nil, err
	}
	if err := CheckPrefix(prefix); err != nil {
		return nil, err
	}
	if from > model.MaxRevision {
		return nil, input.Invalidf("revision", "%d is above the highest possible revision", from)
	}
	return &Follower{store: s, scope: WatchPrefix(namespace, prefix), cursor: from,
		divergenceRepairs: s.state.View().divergenceRepairs}, nil
}

// Cursor returns the revision from which a new follower continues this one without loss.
// When Next finds nothing, the cursor also passes revisions outside the scope.
func (f *Follower) Cursor() uint64 { return f.cursor }

// Corrections counts the calls of State.Correct before the follower was made. Followers
// with the same count see the same content for a revision.
func (f *Follower) Corrections() uint64 { return f.divergenceRepairs }

// Continues reports whether the follower continues a view that was taken before it was
// made. It is false if State.Correct replaced the state in between.
func (f *Follower) Continues(view *View) bool { return f.divergenceRepairs == view.divergenceRepairs }

// Verify checks a cursor that came from a client, who may have got it from a store that was since deleted. If
// the cursor isn't of this store, Next returns a PrunedError. Call Verify before Next.
//
// A cursor beyond view counts as another store's. So if the local state is behind the cursor, pass the view of a
// linear read. A cursor also counts as another store's if its revision has another time here. timeMillis is the
// View.TimeMillisAt that the client got with the cursor; 0 skips this comparison.
func (f *Follower) Verify(view *View, timeMillis uint64) {
	here := view.TimeMillisAt(f.cursor)
	bothTimesKnown := timeMillis != 0 && here != 0
	f.foreign = f.cursor > view.Revision || (bothTimesKnown && here != timeMillis)
}

// Next returns the next revision with its changes in scope, and never waits. whole reports
// that the prefix excluded none of its changes. If the revision is nil, wait for Changed.
//
// Next returns a PrunedError if history no longer has the revisions after the cursor, if the
// state was found to be wrong, or if Verify rejected the cursor. It returns ErrParked if
// the state can't follow the log.
func (f *Follower) Next() (r *Revision, whole bool, err error) {
	f.renewSubscription()
	f.atEnd = false
	view := f.store.state.View()
	err = f.store.checkServing(view)
	if view.fault != nil {
		// The state has stopped applying the log. The earlier revisions were correct, so the cursor stays valid.
		return nil, false, err
	}
	quarantined := err != nil
	stateReplaced := !f.Continues(view)
	if quarantined || stateReplaced || f.foreign {
		// The data that the client has seen may be wrong, and a PrunedError makes it read the state again.
		return nil, false, &PrunedError{Oldest: view.Floor(notify.NamespaceOf(f.scope))}
	}
	return f.read(view)
}

// renewSubscription subscribes at the hub, or replaces a topic that has fired. If the follower was at the
// end, the topic also shows how far nothing changed in scope: to UnchangedUpTo if it has fired, and
// otherwise to the hub's last delivery. The cursor skips those revisions without reading them.
func (f *Follower) renewSubscription() {
	hub := &f.store.state.hub
	// Load Delivered before checking the topic. The hub fires topics before it advances Delivered, so a topic
	// that hasn't fired has no change up to this revision.
	delivered := hub.Delivered.Load()
	switch {
	case f.topic == nil:
		f.topic = hub.Subscribe(f.scope)
	case f.topic.Fired():
		if f.atEnd {
			f.cursor = max(f.cursor, f.topic.UnchangedUpTo)
		}
		f.topic = hub.Resubscribe(f.scope, f.topic)
	case f.atEnd:
		f.cursor = max(f.cursor, delivered)
	}
}

// read scans the journal for the next revision in scope. view must have been loaded after subscribing, so that
// no change is missed.
func (f *Follower) read(view *View) (found *Revision, whole bool, err error) {
	// The cursor may come from a member that is ahead of this one.
	from := min(f.cursor, view.Revision)
	if err := view.CheckRevisionIn(notify.NamespaceOf(f.scope), from); err != nil {
		return nil, false, err
	}
	steps := 0
	for r := range view.journal.From(from + 1) {
		if steps >= followSteps {
			// atEnd stays false, so Changed is closed and the caller calls Next again at once.
			return nil, false, nil
		}
		if r.Number-f.cursor >= mvcc.RevisionGap && r.EndsGap() {
			// A backup was restored here (State.Reopen). The client may have seen writes that the backup lacks.
			return nil, false, &PrunedError{Oldest: r.Number}
		}
		f.cursor = r.Number
		found, whole = view.revisionInScope(r, notify.NamespaceOf(f.scope), notify.PrefixOf(f.scope))
		if found != nil {
			return found, whole, nil
		}
		steps += max(1, r.Changes)
	}
	f.cursor = max(f.cursor, view.Revision)
	f.atEnd = true
	return nil, false, nil
}

// alwaysChanged is the channel of a follower that has more to read.
var alwaysChanged = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Changed is closed when Next may find more. Call it again after each Next. Delivery needs
// Store.Run.
func (f *Follower) Changed() <-chan struct{} {
	if !f.atEnd {
		return alwaysChanged
	}
	return f.topic.Changed
}

// Close releases the follower. Call it exactly once.
func (f *Follower) Close() {
	if f.topic != nil {
		f.store.state.hub.Unsubscribe(f.scope, f.topic)
		f.topic = nil
	}
	f.store.state.hub.Watches.Add(-1)
}

// revisionInScope returns r with only its changes under a namespace's prefix, or nil if there are none. whole
// reports that the prefix excluded no change.
func (v *View) revisionInScope(r mvcc.Revision, namespace, prefix string) (part *Revision, whole bool) {
	if r.Namespace() != namespace {
		return nil, false
	}
	inside := 0
	for changeIndex := range r.Changes {
		if strings.HasPrefix(r.Key(changeIndex), prefix) {
			inside++
		}
	}
	if inside == 0 {
		return nil, false
	}
	return v.revision(r, prefix), inside == r.Changes
}
