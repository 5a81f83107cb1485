package fairqueue

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Queue is safe for concurrent use.
type Queue struct {
	slots *semaphore.Weighted

	mu sync.Mutex
	// tenants has only the tenants with callers.
	tenants map[string]*tenant
}

type tenant struct {
	turn *semaphore.Weighted
	// callers counts those that wait or hold a slot. Queue.mu guards it.
	callers int
}

// New returns a queue that admits up to slots tenants at once.
func New(slots int64) *Queue {
	return &Queue{slots: semaphore.NewWeighted(slots), tenants: map[string]*tenant{}}
}

// Enter waits for a slot, or returns the error of ctx. After a nil error, call Leave.
func (q *Queue) Enter(ctx context.Context, name string) error {
	t := q.count(name, 1)
	err := t.turn.Acquire(ctx, 1)
	if err == nil {
		err = q.slots.Acquire(ctx, 1)
		if err != nil {
			t.turn.Release(1)
		}
	}
	if err != nil {
		q.count(name, -1)
	}
	return err
}

// Leave frees a tenant's slot.
func (q *Queue) Leave(name string) {
	q.slots.Release(1)
	q.count(name, -1).turn.Release(1)
}

// IsIdle reports whether no caller holds a slot or waits.
func (q *Queue) IsIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.tenants) == 0
}

// count changes the number of a tenant's callers, and returns the tenant.
func (q *Queue) count(name string, delta int) *tenant {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.tenants[name]
	if t == nil {
		t = &tenant{turn: semaphore.NewWeighted(1)}
		q.tenants[name] = t
	}
	t.callers += delta
	if t.callers == 0 {
		delete(q.tenants, name)
	}
	return t
}
