package config

import (
	"container/list"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Place is a client's right to wait for changes in a namespace. Namespaces share
// StoreOptions.MaxWatches slots. Unlike a plain Watch, a place can be lost to another namespace.
type Place struct {
	store *Store
	share *placeShare
	slots int64
	lost  chan struct{}
	// element is nil once the place is lost. places.mu guards it.
	element *list.Element
}

// placeShare holds the places of one namespace, oldest first.
type placeShare struct {
	namespace string
	slots     int64
	places    list.List
}

// places holds all places of a store.
type places struct {
	mu     sync.Mutex
	shares map[string]*placeShare
	// held counts the slots of all shares. leaving counts those that are lost and not yet released.
	held, leaving int64
}

// TakePlace returns a place for a wait on a number of scopes. It takes one slot for every
// 9 scopes or part of 9. The caller must release it.
//
// At the limit, it displaces the oldest places of the namespace that holds most. That
// namespace must hold more than the caller's would with the new place. Otherwise
// TakePlace displaces nobody and returns ErrTooManyWatches.
func (s *Store) TakePlace(namespace string, scopes int) (*Place, error) {
	all, slots := &s.places, watchesFor(scopes)
	all.mu.Lock()
	defer all.mu.Unlock()
	share := all.shares[namespace]
	if share == nil {
		share = &placeShare{namespace: strings.Clone(namespace)}
	}
	if !all.makeRoom(s.maxWatches, slots, share.slots+slots) {
		return nil, fmt.Errorf("%w: %d are open, %d of them in namespace %s", ErrTooManyWatches, all.held, share.slots, namespace)
	}
	p := &Place{store: s, share: share, slots: slots, lost: make(chan struct{})}
	p.element = share.places.PushBack(p)
	all.count(share, slots)
	return p, nil
}

// makeRoom frees slots by displacing places of namespaces that hold more than above. It
// changes nothing if it fails.
func (all *places) makeRoom(limit, slots, above int64) bool {
	var displaced []*Place
	for all.held+slots > limit {
		largest := all.largest()
		// A stalled client is slow to leave, and keeps its connection until then.
		if largest == nil || largest.slots <= above || all.leaving > limit/10 {
			for _, p := range slices.Backward(displaced) {
				p.element = p.share.places.PushFront(p)
				all.count(p.share, p.slots)
			}
			return false
		}
		oldest := largest.places.Front().Value.(*Place)
		all.remove(oldest)
		displaced = append(displaced, oldest)
	}
	for _, p := range displaced {
		all.leaving += p.slots
		close(p.lost)
	}
	return true
}

func (all *places) largest() (largest *placeShare) {
	for _, share := range all.shares {
		if largest == nil || share.slots > largest.slots {
			largest = share
		}
	}
	return largest
}

func (all *places) remove(p *Place) {
	p.share.places.Remove(p.element)
	p.element = nil
	all.count(p.share, -p.slots)
}

// count adds slots, which may be negative, to a share. Only shares with slots are listed.
func (all *places) count(share *placeShare, slots int64) {
	if all.shares == nil {
		all.shares = map[string]*placeShare{}
	}
	all.held += slots
	share.slots += slots
	if share.slots == 0 {
		delete(all.shares, share.namespace)
	} else {
		all.shares[share.namespace] = share
	}
}

// Lost is closed when another namespace has taken the place. End the wait and release it then.
func (p *Place) Lost() <-chan struct{} { return p.lost }

// Release frees the place. Call it exactly once.
func (p *Place) Release() {
	all := &p.store.places
	all.mu.Lock()
	defer all.mu.Unlock()
	if p.element == nil {
		all.leaving -= p.slots
	} else {
		all.remove(p)
	}
}

// Watch is Store.WatchAny within the place. Open one watch at a time, with at most the
// number of scopes that the place was taken for.
func (p *Place) Watch(scope Scope, others ...Scope) *Watch {
	w := p.store.openWatch(scope, others)
	w.placed = true
	return w
}

// FollowInPlace is Follow within a new place. The caller must close the follower and
// release the place.
func (s *Store) FollowInPlace(namespace, prefix string, from uint64) (*Follower, *Place, error) {
	f, err := s.newFollower(namespace, prefix, from)
	if err != nil {
		return nil, nil, err
	}
	place, err := s.TakePlace(namespace, 1)
	if err != nil {
		return nil, nil, fmt.Errorf("follow %s/%s: %w", namespace, prefix, err)
	}
	f.placed = true
	s.state.hub.Watches.Add(1)
	return f, place, nil
}
