package config

import (
	"container/list"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Place is a reservation of watch slots for a client that waits for changes in a namespace. Namespaces share
// StoreOptions.MaxWatches slots. Unlike a plain Watch, a Place can be evicted in favor of another namespace.
//
// The store evicts instead of setting slots aside for each namespace, which would leave slots unused while only one
// namespace is busy. An evicted client loses no change, because it resumes from its last revision.
type Place struct {
	store *Store
	owner *namespaceSlots
	slots int64
	lost  chan struct{}
	// element is the entry in owner.places, or nil after an eviction. slotTable.mu guards it.
	element *list.Element
}

// namespaceSlots holds the reservations of one namespace, oldest first.
type namespaceSlots struct {
	namespace string
	slots     int64
	places    list.List
}

// slotTable holds all reservations of watch slots in a store.
type slotTable struct {
	mu          sync.Mutex
	byNamespace map[string]*namespaceSlots
	// used counts the slots of all namespaces. evicted counts the slots that were evicted, but that their
	// clients haven't released yet.
	used, evicted int64
}

// TakePlace reserves watch slots for a wait on a number of scopes: one slot for every 9 scopes, rounded up. The
// caller must release the Place.
//
// At the limit, it evicts the oldest reservations of the namespace with the most slots, so that one namespace
// can't lock the others out. That namespace must have more slots than the caller's namespace would with the new
// reservation. Otherwise TakePlace evicts nothing and returns ErrTooManyWatches.
//
// Without that condition, two namespaces with nearly equal numbers of slots would evict each other in turn. The caller
// gets its slots at once. Waiting for the evicted client to release them would let a stalled client block the caller.
func (s *Store) TakePlace(namespace string, scopes int) (*Place, error) {
	table := &s.slots
	slots := watchesFor(scopes)
	table.mu.Lock()
	defer table.mu.Unlock()
	owner := table.byNamespace[namespace]
	if owner == nil {
		owner = &namespaceSlots{namespace: strings.Clone(namespace)}
	}
	if !table.makeRoom(s.maxWatches, slots, owner.slots+slots) {
		return nil, fmt.Errorf("%w: %d are open, %d of them in namespace %s",
			ErrTooManyWatches, table.used, owner.slots, namespace)
	}
	p := &Place{store: s, owner: owner, slots: slots, lost: make(chan struct{})}
	p.element = owner.places.PushBack(p)
	table.addSlots(owner, slots)
	return p, nil
}

// makeRoom evicts reservations until the given number of slots fits within limit, and reports whether it
// succeeded. It evicts only from namespaces with more slots than callerTotal, the number that the caller's
// namespace will then have. It changes nothing if it fails.
func (table *slotTable) makeRoom(limit, slots, callerTotal int64) bool {
	var evicted []*Place
	for table.used+slots > limit {
		largest := table.largest()
		// An evicted client that is stalled keeps its connection, although its slots are given away. To bound
		// such connections, evictions stop while more than a tenth of the limit is evicted but not yet released.
		tooManyUnreleased := table.evicted > limit/10
		if largest == nil || largest.slots <= callerTotal || tooManyUnreleased {
			// Undo the evictions. Their clients haven't been notified yet.
			for _, p := range slices.Backward(evicted) {
				p.element = p.owner.places.PushFront(p)
				table.addSlots(p.owner, p.slots)
			}
			return false
		}
		oldest := largest.places.Front().Value.(*Place)
		table.remove(oldest)
		evicted = append(evicted, oldest)
	}
	for _, p := range evicted {
		table.evicted += p.slots
		close(p.lost)
	}
	return true
}

func (table *slotTable) largest() (largest *namespaceSlots) {
	for _, owner := range table.byNamespace {
		if largest == nil || owner.slots > largest.slots {
			largest = owner
		}
	}
	return largest
}

func (table *slotTable) remove(p *Place) {
	p.owner.places.Remove(p.element)
	p.element = nil
	table.addSlots(p.owner, -p.slots)
}

// addSlots adds slots, which may be negative, to a namespace. The table lists only namespaces that have slots.
func (table *slotTable) addSlots(owner *namespaceSlots, slots int64) {
	if table.byNamespace == nil {
		table.byNamespace = map[string]*namespaceSlots{}
	}
	table.used += slots
	owner.slots += slots
	if owner.slots == 0 {
		delete(table.byNamespace, owner.namespace)
	} else {
		table.byNamespace[owner.namespace] = owner
	}
}

// Lost returns a channel that is closed when the Place is evicted. The caller must then end its wait and call
// Release.
func (p *Place) Lost() <-chan struct{} { return p.lost }

// Release frees the slots. Call it exactly once.
func (p *Place) Release() {
	table := &p.store.slots
	table.mu.Lock()
	defer table.mu.Unlock()
	if p.element == nil {
		table.evicted -= p.slots
	} else {
		table.remove(p)
	}
}

// Watch is like Store.WatchAny, but uses the reserved slots. Open one watch at a time, with at most the number
// of scopes that was passed to TakePlace.
func (p *Place) Watch(scope Scope, others ...Scope) *Watch {
	w := p.store.openWatch(scope, others)
	w.hasSlot = true
	return w
}

// FollowInPlace returns a follower of the revisions after from, and reserves a slot for it with TakePlace. The
// prefix may be empty. from may be a cursor of any member of this store, even a member that is ahead. The caller must
// close the Follower and release the Place. Errors: ErrInvalid, ErrTooManyWatches.
func (s *Store) FollowInPlace(namespace, prefix string, from uint64) (*Follower, *Place, error) {
	f, err := s.newFollower(namespace, prefix, from)
	if err != nil {
		return nil, nil, err
	}
	place, err := s.TakePlace(namespace, 1)
	if err != nil {
		return nil, nil, fmt.Errorf("follow %s/%s: %w", namespace, prefix, err)
	}
	s.state.hub.Watches.Add(1)
	return f, place, nil
}
