package cluster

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
	// watch is the open watch, or nil. A config.Follower is unrelated to the Raft role.
	watch *config.Follower
	place *config.Place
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

// scheduleNext calls step at random intervals, until the faults end.
func (wt *watcher) scheduleNext() {
	wt.w.after(wt.w.randomAround(wt.w.options.WatchEvery), func() {
		if !wt.w.faultsEnded {
			wt.step()
			wt.scheduleNext()
		}
	})
}

// step reads a few revisions, or reconnects to a random node.
func (wt *watcher) step() {
	w := wt.w
	switch {
	case !wt.connected() || w.chance(0.05):
		wt.disconnect()
		if n := w.randomRunningNode(); n != nil && !n.paused {
			wt.follow(n)
		}
	case !wt.node.paused:
		wt.read(1 + w.random.IntN(8))
	}
}

// connected reports whether the watch is open on a process that still runs.
func (wt *watcher) connected() bool { return wt.watch != nil && wt.node.incarnation == wt.incarnation }

// disconnect closes the watch.
func (wt *watcher) disconnect() {
	if wt.connected() {
		wt.watch.Close()
		wt.place.Release()
	}
	wt.watch = nil
}

// follow opens a watch on a node at the cursor. A watcher without an initial state first reads the node's state.
func (wt *watcher) follow(n *node) {
	w := wt.w
	if !wt.synced {
		wt.sync(n)
	}
	var err error
	wt.watch, wt.place, err = n.store.FollowInPlace(namespace, wt.prefix, wt.cursor)
	n.must(err)
	wt.node = n
	wt.incarnation = n.incarnation
	wt.waiting = false
	w.count(WatchesFollowed)
	w.trace.logf(traceWatch, n, "watcher %d of %q follows after %d", wt.number, wt.prefix, wt.cursor)
}

// sync compares every key of a node's state with the model, and moves the cursor to the state's revision.
func (wt *watcher) sync(n *node) {
	view, model := n.machine.View(), &wt.w.oracle.model
	for _, key := range slices.Sorted(maps.Keys(model.keys)) {
		want, got := model.at(key, view.Revision), view.Get(namespace, key)
		if !want.matchesRead(got) {
			wt.w.fail("watcher %d begins at %v with revision %d, where %s is %+v; the model has %+v",
				wt.number, n, view.Revision, key, got, want)
		}
	}
	wt.cursor = view.Revision
	wt.synced = true
	wt.w.count(WatchesSynced)
}

// read reads and checks up to limit revisions.
func (wt *watcher) read(limit int) {
	w := wt.w
	if wt.waiting {
		wt.requireWakeup()
		// A watcher that wasn't woken usually keeps waiting. Sometimes it reads anyway, to test that the cursor
		// advances correctly without events (see checkBookmark).
		if !wt.woken() && w.chance(0.7) {
			return
		}
	}
	for range limit {
		got, _, err := wt.watch.Next()
		var pruned *config.PrunedError
		switch {
		case errors.As(err, &pruned):
			wt.checkPruned(pruned)
			return
		case err != nil:
			w.fail("watcher %d is told at %v: %v", wt.number, wt.node, err)
		case got == nil:
			wt.checkBookmark(wt.watch.Cursor())
			wt.waiting = true
			return
		}
		wt.checkRevision(got)
	}
	wt.waiting = false
}

// woken reports whether the watch has signalled that more revisions may be available.
func (wt *watcher) woken() bool {
	select {
	case <-wt.watch.Changed():
		return true
	default:
		return false
	}
}

// requireWakeup fails the run if the node has delivered a matching revision without waking the watcher.
func (wt *watcher) requireWakeup() {
	missed, changes := wt.w.oracle.model.nextRevision(wt.prefix, wt.cursor, wt.node.notifiedRevision)
	if missed != 0 && !wt.woken() {
		wt.w.fail("watcher %d of %q sleeps at %v after revision %d, where %d was delivered: %+v",
			wt.number, wt.prefix, wt.node, wt.cursor, missed, changes)
	}
}

// checkRevision checks that a received revision is the next one in the model, and advances the cursor.
func (wt *watcher) checkRevision(got *config.Revision) {
	w := wt.w
	revision, changes := w.oracle.model.nextRevision(wt.prefix, wt.cursor, w.oracle.model.revision)
	gotChanges := slices.Collect(got.Changes())
	ok := revision == got.Number && slices.EqualFunc(changes, gotChanges, func(want change, c config.Change) bool {
		return c.Namespace == namespace && want.matches(c.Entry)
	})
	if !ok {
		w.fail("watcher %d of %q is told revision %d after %d by %v with %d changes; what comes is %d with %+v",
			wt.number, wt.prefix, got.Number, wt.cursor, wt.node, len(gotChanges), revision, changes)
	}
	wt.cursor = revision
	w.count(RevisionsDelivered)
	w.trace.note(traceWatchEvent, wt.node, uint64(wt.number), revision, uint64(len(changes)))
}

// checkBookmark checks a bookmark, the revision up to which the watch reports that it has no more events. The
// bookmark must neither go back nor skip a matching revision. checkBookmark then advances the cursor.
func (wt *watcher) checkBookmark(cursor uint64) {
	w := wt.w
	if missed, changes := w.oracle.model.nextRevision(wt.prefix, wt.cursor, cursor); missed != 0 || cursor < wt.cursor {
		w.fail("watcher %d of %q is told by %v to be at revision %d after %d; in between is %d: %+v",
			wt.number, wt.prefix, wt.node, cursor, wt.cursor, missed, changes)
	}
	if cursor > wt.cursor {
		w.count(Bookmarks)
	}
	wt.cursor = cursor
}

// checkPruned checks that a purge or the history limit justifies a PrunedError, and makes the watcher resync.
func (wt *watcher) checkPruned(err *config.PrunedError) {
	w, now := wt.w, wt.node.machine.View().Revision
	kept := w.options.HistoryRevisions
	// err.Oldest is the oldest readable revision.
	cursorIsPruned := wt.cursor < err.Oldest
	explainedByPurge := err.Oldest < w.oracle.model.lastPurge(namespace, now).revision
	// A store at revision 50 that keeps 20 may report at most 30. If kept is 0, the store has its default limit,
	// which no run reaches.
	explainedByLimit := kept != 0 && wt.cursor+kept < now && err.Oldest+kept <= now
	if cursorIsPruned && explainedByPurge {
		w.count(ResyncsAfterPurges)
	} else if !cursorIsPruned || !explainedByLimit {
		w.fail("watcher %d after revision %d is told by %v, which is at %d and keeps %d: %v",
			wt.number, wt.cursor, wt.node, now, kept, err)
	}
	w.count(Resyncs)
	wt.disconnect()
	wt.synced = false
}

// drainWatchers resumes each watcher on a random member, and checks that it receives all remaining revisions.
func (w *world) drainWatchers() {
	leader := w.leader()
	for _, wt := range w.watchers {
		members := leader.loop.Membership().Membership.Members
		wt.disconnect()
		wt.follow(w.node(members[w.random.IntN(len(members))].ID))
		wt.waiting = false
		for !wt.waiting {
			// read closes the watch if the cursor's revision was pruned.
			if wt.watch == nil {
				wt.follow(leader)
			}
			wt.read(100)
		}
		if missed, changes := w.oracle.model.nextRevision(wt.prefix, wt.cursor, w.oracle.model.revision); missed != 0 {
			w.fail("watcher %d of %q has nothing more to be told by %v after revision %d, and misses %d: %+v",
				wt.number, wt.prefix, wt.node, wt.cursor, missed, changes)
		}
		wt.disconnect()
	}
}

// notifyWatches notifies a node's watches of the published revisions, after a random delay.
func (n *node) notifyWatches() {
	if n.notifyPending || n.store.Watching() == 0 {
		return
	}
	n.notifyPending = true
	n.after(n.w.randomUpTo(n.w.options.Delay), func() {
		n.notifyPending = false
		n.store.Deliver()
		n.notifiedRevision = n.machine.View().Revision
	})
}

// newStore returns a Store that serves watches of the node's state. It has a fixed clock and no replicator,
// which watches don't use.
func newStore(n *node) *config.Store {
	store, err := config.NewStore(n.machine, nil, config.StoreOptions{Now: func() time.Time { return time.Time{} }})
	n.must(err)
	return store
}
