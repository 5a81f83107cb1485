//go:build linux

package process

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
)

// counterWriters is the number of clients in a counterLoad.
const counterWriters = 4

// A counterLoad is a set of clients that run in addition to a load. Each writes 1, 2, 3 and so on to its own
// key, one write at a time. So a key's later value shows exactly how many acknowledged writes were lost.
type counterLoad struct {
	l *load
	// name is the prefix of its keys, and is unique in the run.
	name string
	stop context.CancelFunc
	all  sync.WaitGroup
	// mu guards acknowledged, which holds each client's acknowledged writes.
	mu           sync.Mutex
	acknowledged [counterWriters][]history.Operation
}

// counterLoadIDs numbers the counter loads.
var counterLoadIDs atomic.Int64

// startCounters starts the clients. Their writes become a part of the load's record.
func startCounters(l *load) *counterLoad {
	ctx, stop := context.WithCancel(context.Background())
	b := &counterLoad{l: l, name: fmt.Sprintf("ledger%d", counterLoadIDs.Add(1)), stop: stop}
	for writer := range counterWriters {
		b.all.Go(func() { b.write(ctx, writer) })
	}
	l.t.Cleanup(b.end)
	return b
}

// end stops the clients and waits for them. It may be called again.
func (b *counterLoad) end() {
	b.stop()
	b.all.Wait()
}

func (b *counterLoad) key(writer int) string { return fmt.Sprintf("%s/%d", b.name, writer) }

func (b *counterLoad) write(ctx context.Context, writer int) {
	for number := 1; ctx.Err() == nil; number++ {
		o := history.Operation{
			Worker: clients + 1 + writer, Kind: history.Put, Key: b.key(writer),
			Value: fmt.Sprintf("%s %d", b.key(writer), number),
		}
		if o, ok := b.l.recorder.execute(b.l.cluster, b.l.randomMember(), o, b.l.timeout); ok && o.Acknowledged() {
			b.mu.Lock()
			b.acknowledged[writer] = append(b.acknowledged[writer], o)
			b.mu.Unlock()
		}
		time.Sleep(pollInterval) // Leave the members some CPU time.
	}
}

// lost reads the counters through a node. Of the writes that were acknowledged before the given time, it returns
// how many are missing, and their total. The clients must have stopped.
func (b *counterLoad) lost(t testing.TB, n *node, before time.Duration) (lost, of int) {
	t.Helper()
	for writer := range counterWriters {
		read, ok := b.l.recorder.execute(b.l.cluster, n,
			history.Operation{Worker: clients, Kind: history.Get, Key: b.key(writer)}, waitTimeout)
		if !ok {
			t.Fatalf("the read of %s at node %s was not answered", b.key(writer), n.name)
		}
		_, digits, _ := strings.Cut(read.Value, " ")
		last, _ := strconv.Atoi(digits) // 0 without a value
		for _, o := range b.acknowledged[writer] {
			_, digits, _ := strings.Cut(o.Value, " ")
			if number, _ := strconv.Atoi(digits); o.End < before {
				of++
				if number > last {
					lost++
				}
			}
		}
	}
	return lost, of
}
