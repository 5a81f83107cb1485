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
type Place struct {
	store *Store
	share *namespaceSlots
	slots int64
	lost  chan struct{}
	// element is the entry in share.places, or nil after an eviction. slotTable.mu guards it.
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
	mu     sync.Mutex
	shares map[string]*namespaceSlots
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
func (s *Store) TakePlace(namespace string, scopes int) (*Place, error) {
	table, slots := &s.slots, watchesFor(scopes)
	table.mu.Lock()
	defer table.mu.Unlock()
	share := table.shares[namespace]
	if share == nil {
		share = &namespaceSlots{namespace: strings.Clone(namespace)}
	}
	if !table.makeRoom(s.maxWatches, slots, share.slots+slots) {
		return nil, fmt.Errorf("%w: %d are open, %d of them in namespace %s",
			ErrTooManyWatches, table.used, share.slots, namespace)
	}
	p := &Place{store: s, share: share, slots: slots, lost: make(chan struct{})}
	p.element = share.places.PushBack(p)
	table.addSlots(share, slots)
	return p, nil
}

// makeRoom evicts reservations until the given number of slots fits within limit, and reports whether it
// succeeded. It evicts only from namespaces with more than threshold slots. It changes nothing if it fails.
func (table *slotTable) makeRoom(limit, slots, threshold int64) bool {
	var displaced []*Place
	for table.used+slots > limit {
		largest := table.largest()
		// An evicted client that is stalled keeps its connection, although its slots are given away. To bound
		// such connections, evictions stop while more than a tenth of the limit is evicted but not yet released.
		if largest == nil || largest.slots <= threshold || table.evicted > limit/10 {
			// Undo the evictions. Their clients haven't been notified yet.
			for _, p := range slices.Backward(displaced) {
				p.element = p.share.places.PushFront(p)
				table.addSlots(p.share, p.slots)
			}
			return false
		}
		oldest := largest.places.Front().Value.(*Place)
		table.remove(oldest)
		displaced = append(displaced, oldest)
	}
	for _, p := range displaced {
		table.evicted += p.slots
		close(p.lost)
	}
	return true
}

func (table *slotTable) largest() (largest *namespaceSlots) {
	for _, share := range table.shares {
		if largest == nil || share.slots > largest.slots {
			largest = share
		}
	}
	return largest
}

func (table *slotTable) remove(p *Place) {
	p.share.places.Remove(p.element)
	p.element = nil
	table.addSlots(p.share, -p.slots)
}

// addSlots adds slots, which may be negative, to a share. Only shares with slots are listed.
func (table *slotTable) addSlots(share *namespaceSlots, slots int64) {
	if table.shares == nil {
		table.shares = map[string]*namespaceSlots{}
	}
	table.used += slots
	share.slots += slots
	if share.slots == 0 {
		delete(table.shares, share.namespace)
	} else {
		table.shares[share.namespace] = share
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

// FollowInPlace is like Follow, but reserves a slot with TakePlace. The caller must close the Follower and
// release the Place.
func (s *Store) FollowInPlace(namespace, prefix string, from uint64) (*Follower, *Place, error) {
	f, err := s.newFollower(namespace, prefix, from)
	if err != nil {
		return nil, nil, err
	}
	place, err := s.TakePlace(namespace, 1)
	if err != nil {
		return nil, nil, fmt.Errorf("follow %s/%s: %w", namespace, prefix, err)
	}
	f.hasSlot = true
	s.state.hub.Watches.Add(1)
	return f, place, nil
}
