package config

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/notify"
)

// Scope selects the keys of a watch.
//
// WatchAll, WatchKey, WatchPrefix, WatchChannel and WatchChannels make one.
type Scope = notify.Scope

// WatchAll selects every key of every namespace. It is the zero Scope.
func WatchAll() Scope { return notify.WatchAll() }

// WatchKey selects one key, which need not exist.
func WatchKey(namespace, key string) Scope { return notify.WatchKey(namespace, key) }

// WatchPrefix selects the keys of a namespace that start with prefix, which may be empty.
func WatchPrefix(namespace, prefix string) Scope { return notify.WatchPrefix(namespace, prefix) }

// Watch signals the first change in its scopes. Open a watch, read, and wait on
// Changed if the result isn't new. After a change, close the watch and start again.
//
// A watch never misses a change that was published after it was opened. It may also
// fire spuriously, so the reader must compare the result.
type Watch struct {
	store   *Store
	changed chan struct{}
	// first starts the linked list of subscriptions, one for each scope. With one scope, changed is the channel
	// that all watches of that scope share. With more, it is the watch's own, and the hub closes it.
	first notify.Subscription
	// hasSlot is set if a Place, a reservation of watch slots, already counts the watch against the limit.
	hasSlot bool
}

// Watch opens a watch of one scope. It returns ErrTooManyWatches at
// StoreOptions.MaxWatches.
func (s *Store) Watch(scope Scope) (*Watch, error) { return s.WatchAny(scope) }

// scopesPerWatch is the number of scopes that count as one watch. Together they take about the memory that the
// limit allows for a watch.
const scopesPerWatch = 9

func watchesFor(scopes int) int64 { return int64(scopes+scopesPerWatch-1) / scopesPerWatch }

// WatchAny is Watch for several scopes. It fires at a change in any of them. It counts
// as one watch for every 9 scopes or part of 9.
func (s *Store) WatchAny(scope Scope, others ...Scope) (*Watch, error) {
	if err := s.takeWatches(watchesFor(1 + len(others))); err != nil {
		return nil, err
	}
	return s.openWatch(scope, others), nil
}

// openWatch subscribes to the scopes. The caller has counted the watch against the limit.
func (s *Store) openWatch(scope Scope, others []Scope) *Watch {
	hub := &s.state.hub
	w := &Watch{store: s}
	hub.Watches.Add(watchesFor(1 + len(others)))
	if len(others) == 0 {
		w.first = notify.Subscription{Scope: scope, Topic: hub.Subscribe(scope)}
		w.changed = w.first.Topic.Changed
		return w
	}
	w.changed = make(chan struct{})
	w.first = hub.Listen(scope, w.changed)
	for _, other := range others {
		sub := hub.Listen(other, w.changed)
		sub.Next = w.first.Next
		w.first.Next = &sub
	}
	return w
}

// takeWatches counts new watches without a Place against the limit.
func (s *Store) takeWatches(count int64) error {
	if n := s.plainWatches.Add(count); n > s.maxWatches {
		s.plainWatches.Add(-count)
		return fmt.Errorf("%w: %d are open", ErrTooManyWatches, s.maxWatches)
	}
	return nil
}

// Changed is closed when a key in scope may have changed since the watch was
// opened. Delivery needs Store.Run.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// Close releases the watch. Call it exactly once.
func (w *Watch) Close() {
	hub := &w.store.state.hub
	scopes := 0
	for sub := &w.first; sub != nil; sub = sub.Next {
		scopes++
		if w.first.Next == nil {
			hub.Unsubscribe(sub.Scope, sub.Topic)
		} else {
			hub.Unlisten(*sub, w.changed)
		}
	}
	hub.Watches.Add(-watchesFor(scopes))
	if !w.hasSlot {
		w.store.plainWatches.Add(-watchesFor(scopes))
	}
	w.first = notify.Subscription{}
}

// Watching returns the number of open watches. That includes waiting reads, and each [Follower], a cursor over the
// revisions under a prefix.
func (s *Store) Watching() int64 { return s.state.hub.Watches.Load() }
