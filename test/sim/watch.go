package sim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// watcher is a simulated client that watches a prefix, and resumes its watch on one node after another. It must
// receive exactly the revisions that change a key under the prefix, once each and in order.
type watcher struct {
	w      *world
	number int
	prefix string
	// cursor is the revision after which the watch resumes.
	cursor uint64
	// synced is set once the watcher has its initial state, or if it watches from revision 0.
	synced bool
	// node and incarnation identify the process that serves the watch.
	node        *node
	incarnation int
	// follower is the open watch, or nil.
	follower *config.Follower
	// waiting is set if the last read reached the end of the available revisions.
	waiting bool
}

// watchPrefixes holds prefixes that match all keys, single keys, and no key.
var watchPrefixes = []string{"", "", "k", "k1", "k2", "probe", "none"}

func newWatcher(w *world) *watcher {
	one := &watcher{w: w, number: len(w.watchers) + 1, prefix: pick(w.random, watchPrefixes...)}
	one.synced = w.chance(0.5)
	return one
}

// scheduleNext calls step at random intervals until the safety phase ends.
func (t *watcher) scheduleNext() {
	t.w.after(t.w.about(t.w.options.WatchEvery), func() {
		if !t.w.healed {
			t.step()
			t.scheduleNext()
		}
	})
}

// step reads a few revisions, or reconnects to a random node.
func (t *watcher) step() {
	w := t.w
	switch {
	case !t.connected() || w.chance(0.05):
		t.disconnect()
		if n := w.randomRunningNode(); n != nil && !n.paused {
			t.follow(n)
		}
	case !t.node.paused:
		t.read(1 + w.random.IntN(8))
	}
}

// connected reports whether the watch is open on a process that still runs.
func (t *watcher) connected() bool { return t.follower != nil && t.node.incarnation == t.incarnation }

// disconnect closes the watch.
func (t *watcher) disconnect() {
	if t.connected() {
		t.follower.Close()
	}
	t.follower = nil
}

// follow opens a watch on a node at the cursor. A watcher without an initial state first reads the node's state.
func (t *watcher) follow(n *node) {
	w := t.w
	if !t.synced {
		t.sync(n)
	}
	var err error
	t.follower, err = n.store.Follow(namespace, t.prefix, t.cursor)
	n.must(err)
	t.node, t.incarnation, t.waiting = n, n.incarnation, false
	w.count(WatchesFollowed)
	w.trace.logf(traceWatch, n, "watcher %d of %q follows after %d", t.number, t.prefix, t.cursor)
}

// sync compares every key of a node's state with the model, and moves the cursor to the state's revision.
func (t *watcher) sync(n *node) {
	view, model := n.machine.View(), &t.w.oracle.model
	for _, key := range slices.Sorted(maps.Keys(model.keys)) {
		want, got := model.at(key, view.Revision), view.Get(namespace, key)
		if (got == nil) != (want.version == 0) || (got != nil && !want.matches(got)) {
			t.w.fail("watcher %d begins at %v with revision %d, where %s is %+v; the model has %+v",
				t.number, n, view.Revision, key, got, want)
		}
	}
	t.cursor, t.synced = view.Revision, true
	t.w.count(WatchesSynced)
}

// read reads and checks up to limit revisions.
func (t *watcher) read(limit int) {
	w := t.w
	if t.waiting {
		t.requireWakeup()
		if !t.woken() && w.chance(0.7) {
			return // Otherwise, read without a wakeup, to get a bookmark.
		}
	}
	for range limit {
		got, _, err := t.follower.Next()
		var pruned *config.PrunedError
		switch {
		case errors.As(err, &pruned):
			t.checkPruned(pruned)
			return
		case err != nil:
			w.fail("watcher %d is told at %v: %v", t.number, t.node, err)
		case got == nil:
			t.checkBookmark(t.follower.Cursor())
			t.waiting = true
			return
		}
		t.checkRevision(got)
	}
	t.waiting = false
}

// woken reports whether the watch has signalled that more revisions may be available.
func (t *watcher) woken() bool {
	select {
	case <-t.follower.Changed():
		return true
	default:
		return false
	}
}

// requireWakeup fails the run if the node has delivered a matching revision without waking the watcher.
func (t *watcher) requireWakeup() {
	if missed, changes := t.w.oracle.model.next(t.prefix, t.cursor, t.node.delivered); missed != 0 && !t.woken() {
		t.w.fail("watcher %d of %q sleeps at %v after revision %d, where %d was delivered: %+v",
			t.number, t.prefix, t.node, t.cursor, missed, changes)
	}
}

// checkRevision checks that a received revision is the next one in the model, and advances the cursor.
func (t *watcher) checkRevision(got *config.Revision) {
	w := t.w
	revision, changes := w.oracle.model.next(t.prefix, t.cursor, w.oracle.model.revision)
	gotChanges := slices.Collect(got.Changes())
	ok := revision == got.Number && slices.EqualFunc(changes, gotChanges, func(want change, c config.Change) bool {
		return c.Namespace == namespace && want.matches(c.Entry)
	})
	if !ok {
		w.fail("watcher %d of %q is told revision %d after %d by %v with %d changes; what comes is %d with %+v",
			t.number, t.prefix, got.Number, t.cursor, t.node, len(gotChanges), revision, changes)
	}
	t.cursor = revision
	w.count(RevisionsDelivered)
	w.trace.note(traceWatchEvent, t.node, uint64(t.number), revision, uint64(len(changes)))
}

// checkBookmark checks that a bookmark neither goes back nor skips a matching revision, and advances the cursor.
func (t *watcher) checkBookmark(cursor uint64) {
	w := t.w
	if missed, changes := w.oracle.model.next(t.prefix, t.cursor, cursor); missed != 0 || cursor < t.cursor {
		w.fail("watcher %d of %q is told by %v to be at revision %d after %d; in between is %d: %+v",
			t.number, t.prefix, t.node, cursor, t.cursor, missed, changes)
	}
	if cursor > t.cursor {
		w.count(Bookmarks)
	}
	t.cursor = cursor
}

// checkPruned checks that a purge or the history limit justifies a PrunedError, and makes the watcher resync.
func (t *watcher) checkPruned(err *config.PrunedError) {
	w, now := t.w, t.node.machine.View().Revision
	kept := w.options.HistoryRevisions
	if t.cursor < err.Oldest && err.Oldest < w.oracle.model.lastPurge(namespace, now).revision {
		w.count(ResyncsAfterPurges)
	} else if kept == 0 || t.cursor+kept >= now || err.Oldest <= t.cursor || err.Oldest+kept > now {
		w.fail("watcher %d after revision %d is told by %v, which is at %d and keeps %d: %v",
			t.number, t.cursor, t.node, now, kept, err)
	}
	w.count(Resyncs)
	t.disconnect()
	t.synced = false
}

// drainWatchers resumes each watcher on a random member, and checks that it receives all remaining revisions.
func (w *world) drainWatchers() {
	leader := w.leader()
	for _, t := range w.watchers {
		members := leader.loop.Membership().Membership.Members
		t.disconnect()
		t.follow(w.node(members[w.random.IntN(len(members))].ID))
		for t.waiting = false; !t.waiting; {
			if t.follower == nil {
				t.follow(leader)
			}
			t.read(100)
		}
		if missed, changes := w.oracle.model.next(t.prefix, t.cursor, w.oracle.model.revision); missed != 0 {
			w.fail("watcher %d of %q has nothing more to be told by %v after revision %d, and misses %d: %+v",
				t.number, t.prefix, t.node, t.cursor, missed, changes)
		}
		t.disconnect()
	}
}

// deliver notifies a node's watches of the published revisions, after a random delay.
func (n *node) deliver() {
	if n.delivering || n.store.Watching() == 0 {
		return
	}
	n.delivering = true
	n.after(n.w.upTo(n.w.options.Delay), func() {
		n.delivering = false
		n.store.Deliver()
		n.delivered = n.machine.View().Revision
	})
}

// newStore returns a Store that serves watches of the node's state. It has a fixed clock and no replicator,
// which watches don't use.
func newStore(n *node) *config.Store {
	store, err := config.NewStore(n.machine, nil, config.StoreOptions{Now: func() time.Time { return time.Time{} }})
	n.must(err)
	return store
}
