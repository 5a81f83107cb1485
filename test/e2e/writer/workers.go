package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// sharedKeys is how many keys all workers share.
const sharedKeys = 2

// maxOperations limits the history. The workers exit when it is full, and the test then notices that the count
// has stopped growing.
const maxOperations = 500_000

// failureBackoff is the delay after a failed operation, so that the workers don't flood a failing store.
const failureBackoff = 50 * time.Millisecond

// options holds the flags that configure the workers.
type options struct {
	endpoint, ca, namespace, name string
	workers, attempts             int
	timeout, pause                time.Duration
}

// writer runs the workers and collects their history.
type writer struct {
	options
	began  time.Time
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	history history.History
}

// start starts the workers. They run until ctx ends or stop is called.
func start(ctx context.Context, o options) (*writer, error) {
	if o.workers < 1 || o.workers > 64 {
		return nil, fmt.Errorf("--workers %d is outside 1 to 64", o.workers)
	}
	if o.attempts < 1 || o.attempts > 8 {
		return nil, fmt.Errorf("--attempts %d is outside 1 to 8", o.attempts)
	}
	if o.timeout <= 0 || o.pause < 0 {
		return nil, fmt.Errorf("--timeout %v must be above zero, --pause %v not below", o.timeout, o.pause)
	}
	dial, err := newPinnedDialer(ctx, o.endpoint)
	if err != nil {
		return nil, err
	}
	w := &writer{options: o, began: time.Now()}
	ctx, w.cancel = context.WithCancel(ctx)
	for worker := range o.workers {
		// Each worker has its own transport and so its own connection, which the Service may route to a
		// different member.
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.DialContext = dial
		if err := (client.TLSFiles{CA: o.ca}).Secure(transport); err != nil {
			w.stop()
			return nil, err
		}
		store, err := client.New(client.Options{
			Endpoints: []string{o.endpoint}, HTTPClient: &http.Client{Transport: transport}, Attempts: o.attempts,
		})
		if err != nil {
			w.stop()
			return nil, err
		}
		w.wg.Go(func() {
			defer transport.CloseIdleConnections()
			w.work(ctx, worker, store)
		})
	}
	return w, nil
}

// newPinnedDialer resolves the endpoint's host once, and returns a dial function that always connects to that
// address. This is safe because a Service keeps its address. A lookup for each connection would put DNS failures
// into the history: a lost node may take a DNS server with it, and a lookup sent there blocks the process's
// other lookups for ten seconds.
func newPinnedDialer(ctx context.Context, endpoint string) (
	func(context.Context, string, string) (net.Conn, error), error,
) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Port() == "" {
		return nil, fmt.Errorf("--endpoint %q: want http://HOST:PORT", endpoint)
	}
	found, err := net.DefaultResolver.LookupHost(ctx, u.Hostname())
	if err != nil {
		return nil, fmt.Errorf("--endpoint: %w", err)
	}
	var dialer net.Dialer
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, net.JoinHostPort(found[0], u.Port()))
	}, nil
}

// stop stops the workers, and waits for their operations in flight.
func (w *writer) stop() {
	w.cancel()
	w.wg.Wait()
}

// work writes a new key, writes a shared one and reads a shared one, over and
// over.
func (w *writer) work(ctx context.Context, worker int, store *client.Client) {
	for n := 0; ; n++ {
		value := fmt.Sprintf("%s/%d/%d", w.name, worker, n)
		shared := fmt.Sprintf("%s/shared/%d", w.name, n%sharedKeys)
		for _, o := range []history.Operation{
			{Kind: history.Put, Key: w.name + "/own/" + value, Value: value},
			{Kind: history.Put, Key: shared, Value: value + "/shared"},
			{Kind: history.Get, Key: shared},
		} {
			o.Worker = worker
			w.execute(&o, store)
			pause := w.pause
			if o.Outcome != history.Done {
				pause = failureBackoff
			}
			if !w.record(o) || !sleep(ctx, pause) {
				return
			}
		}
	}
}

// execute runs one operation and fills in its result. Stopping the workers doesn't cancel it, because that would
// only add an unknown outcome.
func (w *writer) execute(o *history.Operation, store *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), w.timeout)
	defer cancel()
	var err error
	o.Start = time.Since(w.began)
	if o.Kind == history.Put {
		o.Revision, err = store.Put(ctx, w.namespace, o.Key, []byte(o.Value), client.PutOptions{Type: "text/plain"})
	} else {
		var entry *client.Entry
		if entry, err = store.Get(ctx, w.namespace, o.Key, client.ReadOptions{}); err == nil {
			o.Value, o.Revision = string(entry.Value), entry.Revision
		}
	}
	o.End = time.Since(w.began)
	o.Outcome = history.Done
	if err == nil || (o.Kind == history.Get && errors.Is(err, client.ErrNotFound)) {
		return // A read that finds no key has succeeded too.
	}
	o.Error = err.Error()
	o.Outcome = history.Unknown
	if clientErr := (*client.Error)(nil); errors.As(err, &clientErr) && clientErr.Outcome == client.Rejected {
		o.Outcome = history.Rejected
	}
}

// record appends an operation to the history, and reports whether the history can take more.
func (w *writer) record(o history.Operation) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.Operations = append(w.history.Operations, o)
	return len(w.history.Operations) < maxOperations
}

// sleep reports whether d passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
