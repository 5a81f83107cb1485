//go:build linux

package process

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
)

// clients is how many clients use a cluster at the same time.
const clients = 16

// hotKeys is how many keys the clients share. It is small, so that they conflict.
const hotKeys = 5

// A load is a set of clients that send random operations to random members until they are stopped. Each client
// sends one operation at a time.
type load struct {
	t        testing.TB
	cluster  *cluster
	recorder *recorder
	// timeout is how long a client waits for an answer.
	timeout time.Duration
	// keyGeneration is part of each key's name, so raising it moves the clients to new keys. An old key keeps
	// its value, and its history stays short enough to check.
	keyGeneration atomic.Int64
	// used, if not nil, restricts the clients to these members.
	used atomic.Pointer[[]*node]

	stop context.CancelFunc
	all  sync.WaitGroup
}

// startLoad starts the clients.
func startLoad(t testing.TB, c *cluster, timeout time.Duration) *load {
	l := &load{t: t, cluster: c, recorder: newRecorder(), timeout: timeout}
	l.start()
	return l
}

// restart returns a running load with new clients and new keys, which adds to the same recorded history. Call it
// after end.
func (l *load) restart() *load {
	next := &load{t: l.t, cluster: l.cluster, recorder: l.recorder, timeout: l.timeout}
	next.keyGeneration.Store(l.keyGeneration.Load() + 1)
	next.start()
	return next
}

func (l *load) start() {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	// The ID makes this load's values differ from the values of other loads.
	loadID := fmt.Sprint(loadIDs.Add(1))
	for i := range clients {
		l.all.Go(func() { l.work(ctx, i, loadID) })
	}
	l.t.Cleanup(l.end)
}

// loadIDs numbers the loads.
var loadIDs atomic.Int64

// end stops the clients and waits for them. It may be called again, and without
// a start.
func (l *load) end() {
	if l.stop != nil {
		l.stop()
	}
	l.all.Wait()
}

// A worker is one client of a load.
type worker struct {
	client int
	// loadID and sequence, together with client, make each written value unique.
	loadID   string
	sequence int
	// seen holds the worker's last completed operation on each key.
	seen map[string]history.Operation
	// newest is the highest revision in any response to the worker.
	newest uint64
}

// work runs one client until ctx ends.
func (l *load) work(ctx context.Context, client int, loadID string) {
	w := &worker{client: client, loadID: loadID, seen: map[string]history.Operation{}}
	for ctx.Err() == nil {
		if o, ok := l.recorder.execute(l.cluster, l.randomMember(), w.choose(l.keyGeneration.Load()), l.timeout); ok &&
			o.Outcome != history.Unknown {
			w.learn(o)
		}
		select {
		case <-ctx.Done():
		case <-time.After(rand.N(10 * time.Millisecond)): // Leave the members some CPU time.
		}
	}
}

// choose returns a random operation on the keys of a generation.
func (w *worker) choose(generation int64) history.Operation {
	key := func(i int) string { return fmt.Sprintf("era%d/key%d", generation, i) }
	keys := rand.Perm(hotKeys)
	o := history.Operation{Kind: history.Get}
	switch dice := rand.N(100); {
	case dice < 12:
		o = w.randomTxn(key(keys[0]), key(keys[1]), key(keys[2]))
	case dice < 28:
		o = w.weakRead()
		o.Key = key(keys[0])
	default:
		o = choose(w.seen[key(keys[0])])
		o.Key = key(keys[0])
	}
	o.Worker = w.client
	if o.Kind == history.Put || o.Kind == history.Swap {
		o.Value = w.value()
	}
	return o
}

// value returns a new, unique value.
func (w *worker) value() string {
	w.sequence++
	return fmt.Sprintf("%s.%d.%d", w.loadID, w.client, w.sequence)
}

// weakRead returns a read with session, bounded or local consistency.
func (w *worker) weakRead() history.Operation {
	o := history.Operation{Kind: history.Get}
	switch rand.N(3) {
	case 0:
		o.Level, o.ExpectedRevision = history.Session, w.newest
	case 1:
		o.Level, o.Bound = history.Bounded, rand.N(500*time.Millisecond)
	default:
		o.Level = history.Local
	}
	return o
}

// randomTxn returns a transaction on three keys. It may require that some of them are unchanged since the worker
// last saw them.
func (w *worker) randomTxn(a, b, c string) history.Operation {
	t := &history.Transaction{Then: []history.Step{
		{Kind: history.Put, Key: a, Value: w.value()}, {Kind: history.Get, Key: c}, {Kind: history.Delete, Key: b},
	}}
	if rand.N(3) > 0 {
		t.Then[2].Kind, t.Then[2].Value = history.Put, w.value()
	}
	for _, key := range []string{a, b, c}[rand.N(3):] {
		if rand.N(2) == 0 {
			t.If = append(t.If, history.Condition{Key: key, Revision: expectedRevision(w.seen[key])})
		}
	}
	if rand.N(3) > 0 {
		t.Else = []history.Step{{Kind: history.Get, Key: a}, {Kind: history.Get, Key: b}}
	}
	return history.Operation{Kind: history.Txn, Txn: t}
}

// learn updates the worker's view of the keys from a completed operation.
func (w *worker) learn(o history.Operation) {
	w.newest = max(w.newest, o.Revision, o.StoreRevision)
	switch {
	case o.Kind != history.Txn:
		w.seen[o.Key] = o
	case o.Outcome == history.Done:
		for i, step := range o.Txn.Branch() {
			now := history.Operation{Kind: step.Kind, Outcome: history.Done, Revision: o.Revision, Value: step.Value}
			if step.Kind == history.Get {
				now.Revision, now.Value = o.Txn.Results[i].Revision, o.Txn.Results[i].Value
			}
			w.seen[step.Key] = now
		}
	}
}

// expectedRevision returns the revision that a key had after the operation, or 0 if the operation failed or
// deleted it.
func expectedRevision(last history.Operation) uint64 {
	if last.Outcome == history.Done && last.Kind != history.Delete {
		return last.Revision
	}
	return 0
}

// use makes the clients use these members only.
func (l *load) use(nodes []*node) { l.used.Store(&nodes) }

// randomMember returns one of the members that the clients may use.
func (l *load) randomMember() *node {
	if used := l.used.Load(); used != nil {
		return (*used)[rand.N(len(*used))]
	}
	return l.cluster.random()
}

// choose returns a random operation on one key. last is the worker's previous operation on that key.
func choose(last history.Operation) history.Operation {
	switch dice := rand.N(100); {
	case dice < 35:
		return history.Operation{Kind: history.Get}
	case dice < 65:
		return history.Operation{Kind: history.Put}
	case dice < 75:
		return history.Operation{Kind: history.Delete}
	case expectedRevision(last) != 0:
		return history.Operation{Kind: history.Swap, ExpectedRevision: last.Revision, ExpectedValue: last.Value}
	default:
		return history.Operation{Kind: history.Swap}
	}
}

// awaitWrites waits until this many more writes have been acknowledged.
func (l *load) awaitWrites(more int) {
	l.t.Helper()
	target := l.recorder.count() + more
	await(l.t, fmt.Sprintf("%d more writes are acknowledged", more), func() error {
		for _, n := range l.cluster.nodes {
			if n.process() != nil {
				if err := n.alive(); err != nil {
					l.t.Fatal(err)
				}
			}
		}
		if count := l.recorder.count(); count < target {
			return fmt.Errorf("%d are missing", target-count)
		}
		return nil
	})
}

// finish stops the load and waits until the members agree. It compares each key at every member with a
// linearizable read, and then checks the history, including these reads.
func (l *load) finish(t *testing.T) {
	t.Helper()
	l.end()
	c := l.cluster
	for _, n := range c.nodes {
		c.awaitPut(n, "finish", "by "+n.name) // The member works, and has no write in flight.
	}
	c.awaitAgreement()
	for _, key := range l.recorder.keys() {
		read, ok := l.recorder.execute(c, c.random(),
			history.Operation{Worker: clients, Kind: history.Get, Key: key}, waitTimeout)
		if !ok {
			t.Errorf("the last read of %s was not answered", key)
		}
		for _, n := range c.nodes {
			a := c.localRead(n, key)
			if held := a.etag; (a.status != 200 && a.status != 404) || held != read.Revision ||
				(a.status == 200 && a.value != read.Value) {
				t.Errorf("node %s differs: it has %v, and a linear read has %v", n.name, a, read)
			}
		}
	}
	t.Log(l.recorder.summary())
	l.recorder.check(t)
}
