package faulttable

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

var printResults = flag.Bool("print", false, "print each cell's outcome, seconds, bytes, size, copies and dials")

// A call is one kind of call of the client.
type call struct {
	name string
	// size is the length of the value or document.
	size                         int
	isWrite, isKeyed, isLongPoll bool
	// isChunked is set for a response without a length, such as a listing or a compressed render.
	isChunked bool
}

const (
	smallBytes = 256
	largeBytes = 1 << 20
)

var (
	bigRead    = call{name: "bigread", size: largeBytes}
	bigChunked = call{name: "bigchunked", size: largeBytes, isChunked: true}
	bigKeyed   = call{name: "bigkeyed", size: largeBytes, isWrite: true, isKeyed: true}

	calls = []call{
		{name: "read", size: smallBytes},
		{name: "put", size: smallBytes, isWrite: true},
		{name: "keyed", size: smallBytes, isWrite: true, isKeyed: true},
		{name: "poll", size: smallBytes, isLongPoll: true},
		bigRead,
		bigChunked,
		bigKeyed,
		{name: "bigput", size: largeBytes, isWrite: true},
		{name: "bigpoll", size: largeBytes, isLongPoll: true},
	}
)

// The kinds of endpoints.
const (
	// threeEndpoints names each member.
	threeEndpoints = "three"
	// service is one endpoint, which sends its connections to the members in turn.
	service = "service"
	// unluckyService sends its first two connections to the first member.
	unluckyService = "unlucky"
)

// The protocols. Nodes speak only HTTP/1.1, but a proxy in front of them may speak HTTP/2.
const (
	http1    = "http"
	http1TLS = "tls"
	http2    = "h2"
)

const noDeadline time.Duration = 0

// A row of the table is a call and a fault.
type row struct {
	call  call
	fault fault
}

func (r row) String() string { return r.call.name + "/" + r.fault.name }

// A column of the table says how the client is set up.
type column struct {
	timeout             time.Duration
	endpoints, protocol string
}

func (c column) String() string { return fmt.Sprintf("%v/%s/%s", c.timeout, c.endpoints, c.protocol) }

type cell struct {
	row
	column
}

func (c cell) String() string { return c.row.String() + "/" + c.column.String() }

// A result describes one run of a cell.
type result struct {
	err  error
	took time.Duration
	// bytes had crossed the links when the call ended.
	bytes int64
	// These are the world's counts, a minute after the thaw.
	copies, dials, applied, appliedLate int64
}

func (r result) outcome() string {
	switch {
	case r.err == nil:
		return "ok"
	case errors.Is(r.err, client.ErrOutcomeUnknown):
		return "unknown"
	default:
		return "failed"
	}
}

// run makes the cell's call in a new world, and checks the promises that hold whether the call succeeds or not.
func (c cell) run(t *testing.T) result {
	t.Helper()
	var r result
	bubble.Test(t, func(t *testing.T) { r = c.measure(t) })
	if *printResults {
		fmt.Printf("%v\t%s\t%.2f\t%d\t%d\t%d\t%d\n",
			c, r.outcome(), r.took.Seconds(), r.bytes, c.call.size, r.copies, r.dials)
	}
	if r.applied > 1 && !c.call.isKeyed {
		t.Errorf("%v: a write without a key arrived %d times, want at most once", c, r.applied)
	}
	if r.applied > 0 && r.outcome() == "failed" {
		t.Errorf("%v: the write arrived, but Put = %v, want success or an unknown outcome", c, r.err)
	}
	return r
}

func (c cell) measure(t *testing.T) result {
	w := startWorld(c)
	defer w.stop()
	store := w.newClient(t)
	if c.fault.startsWarm {
		if _, err := store.Render(t.Context(), warmUpNamespace, client.RenderOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, apply := range c.fault.changes {
		apply(w)
	}
	w.began = time.Now()
	r := result{err: c.makeCall(t.Context(), store)}
	r.took = time.Since(w.began)
	r.bytes = w.bytes.Load()

	time.Sleep(time.Second)
	close(w.thaw)
	time.Sleep(time.Minute)
	r.copies = w.copies.Load()
	r.dials = w.dials.Load()
	r.applied = w.applied.Load()
	r.appliedLate = w.appliedLate.Load()
	return r
}

// callTimeMax ends a call without a deadline.
const callTimeMax = 200 * time.Second

func (c cell) makeCall(ctx context.Context, store *client.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.AfterFunc(callTimeMax, cancel)
	defer limit.Stop()
	if c.timeout != noDeadline {
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	var err error
	switch {
	case c.call.isKeyed:
		_, err = store.Put(ctx, "pay", "k", payload[:c.call.size], client.PutOptions{IdempotencyKey: "one"})
	case c.call.isWrite:
		_, err = store.Put(ctx, "pay", "k", payload[:c.call.size], client.PutOptions{})
	case c.call.isLongPoll:
		_, err = store.WaitRender(ctx, "pay", client.RenderOptions{}, `"1"`)
	default:
		_, err = store.Render(ctx, "pay", client.RenderOptions{})
	}
	return err
}
