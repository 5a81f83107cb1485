package httpapi

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/pkg/config"
)

// renders is the cache of rendered documents. After a change, all waiting readers
// want the same document at once, so one request makes it for all. Few documents
// are made at a time, and their memory is limited.
type renders struct {
	store *config.Store
	// turns are taken by whoever reads documents into memory, and gathering by
	// whoever lists the entries of one.
	turns       *semaphore.Weighted
	gathering   *semaphore.Weighted
	limit       int64
	compressors compressors

	renderCount, compressionCount atomic.Int64

	mu sync.Mutex
	// held is the weight of all that are kept or in use.
	held   int64
	byName map[renderName]*rendered
	// order holds those in byName, the one that was used longest ago first.
	order list.List
}

const (
	// renderOverhead is what a document weighs beside its bytes and entries.
	renderOverhead = 4 << 10
	// renderEntryBytes is what each entry weighs in its list.
	renderEntryBytes = 40
	// maxGathering is how many lists of entries, of up to ten megabytes, may be made
	// at a time. It is short work.
	maxGathering = 2
)

var (
	// errNotMade: whoever was to make the document gave up.
	errNotMade = errors.New("not made")
	// errNoTurn and errRendersFull tell the client why it gets none.
	errNoTurn      = fmt.Errorf("%w: timed out waiting for other renders and patches", config.ErrOverloaded)
	errRendersFull = fmt.Errorf("%w: rendered documents in use have reached their memory limit", config.ErrOverloaded)
)

func newRenders(store *config.Store, turns *semaphore.Weighted, pool compressors, limit int64) *renders {
	return &renders{
		compressors: pool, limit: limit - maxCompressors*compressorBytes,
		store: store, turns: turns, gathering: semaphore.NewWeighted(maxGathering), byName: map[renderName]*rendered{},
	}
}

// bytes is the weight of all that are kept or in use.
func (s *renders) bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// get returns the document at a revision of the view, or a newer one. The caller
// must release it. Errors: those of Render, ErrOverloaded, and errNotMade if the
// request that was to make it gave up; the caller then asks again.
func (s *renders) get(ctx context.Context, deadline time.Time, name renderName, view *config.View, revision uint64) (*rendered, error) {
	one, isNew, err := s.take(name, view.Generation(), revision)
	for err == nil && !isNew && !one.serves(view, revision) {
		s.forget(one)
		s.release(one)
		one, isNew, err = s.take(name, view.Generation(), revision)
	}
	if err != nil {
		return nil, err
	}
	select {
	case <-one.made:
		err = one.err
	default:
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		if isNew {
			s.make(ctx, one, view)
		} else {
			select {
			case <-one.made:
			case <-ctx.Done():
				s.release(one)
				return nil, errNoTurn
			}
		}
		if err = one.err; errors.Is(err, errNotMade) && ctx.Err() != nil {
			err = errNoTurn
		}
	}
	if err != nil {
		s.release(one)
		return nil, err
	}
	return one, nil
}

// take returns the cached document of a name, or a new one that the caller must make.
func (s *renders) take(name renderName, generation, revision uint64) (one *rendered, isNew bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one = s.byName[name]; one != nil {
		one.users++
		s.order.MoveToBack(one.place)
		return one, false, nil
	}
	// The names are parts of a request line, which is not weighed.
	name.namespace, name.layers = strings.Clone(name.namespace), strings.Clone(name.layers)
	name.format = config.RenderFormat(strings.Clone(string(name.format)))
	one = &rendered{
		name: name, prefixes: strings.Split(name.layers, layerSeparator),
		generation: generation, revision: revision, made: make(chan struct{}), users: 1,
	}
	one.checked.Store(revision)
	if !s.weighLocked(one, renderOverhead+int64(len(name.layers))) {
		return nil, false, errRendersFull
	}
	s.byName[name] = one
	one.place = s.order.PushBack(one)
	return one, true, nil
}

// weigh changes the weight of a document in use, unless there is no room for it.
func (s *renders) weigh(one *rendered, bytes int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.weighLocked(one, bytes)
}

func (s *renders) weighLocked(one *rendered, bytes int64) bool {
	if s.shrink(s.limit - bytes); s.held+bytes > s.limit {
		return false
	}
	s.held += bytes
	one.weight += bytes
	return true
}

// forget is drop with the lock.
func (s *renders) forget(one *rendered) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(one)
}

// shrink drops what nobody uses, oldest first, until the rest is within the
// limit.
func (s *renders) shrink(limit int64) {
	for place := s.order.Front(); place != nil && s.held > limit; {
		one := place.Value.(*rendered) //nolint:forcetypeassert // nothing else is in there
		place = place.Next()
		if one.users == 0 {
			s.drop(one)
		}
	}
}

// drop lets nobody new come to a document. Those who use it go on.
func (s *renders) drop(one *rendered) {
	if one.place == nil {
		return
	}
	s.order.Remove(one.place)
	one.place = nil
	delete(s.byName, one.name)
	if one.users == 0 {
		s.held -= one.weight
	}
}

// release ends the use of a document.
func (s *renders) release(one *rendered) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one.users--
	if one.users == 0 && one.place == nil {
		s.held -= one.weight
	}
}

// dropUnused drops all documents that no request is using.
func (s *renders) dropUnused() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shrink(0)
}
