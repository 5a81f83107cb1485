package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// goClient puts, gets and lists through pkg/client with its default options. The other operations only prepare a
// workload, and use plain HTTP.
type goClient struct {
	*httpClient
	store *goclient.Client
	pool  *goClientPool
}

// goClientPool shares pkg/client objects between workers, in the same groups as etcdCluster.connect.
type goClientPool struct {
	workersPerClient int
	// omitsKeys is set if puts have no idempotency key. Otherwise each has one, as the command line's do.
	omitsKeys bool

	mu sync.Mutex
	// newest holds the newest client of each endpoint, which further workers may join.
	newest map[string]*sharedGoClient
}

type sharedGoClient struct {
	store     *goclient.Client
	freeSlots int
}

func newGoClientPool(workersPerClient int) *goClientPool {
	return &goClientPool{workersPerClient: workersPerClient, newest: map[string]*sharedGoClient{}}
}

// join returns a worker's client for the endpoint of plain.
func (p *goClientPool) join(plain *httpClient) (client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	shared := p.newest[plain.base]
	if shared == nil || shared.freeSlots == 0 {
		store, err := goclient.New(goclient.Options{Endpoints: []string{plain.base}, Token: plain.token})
		if err != nil {
			return nil, err
		}
		shared = &sharedGoClient{store: store, freeSlots: p.workersPerClient}
		p.newest[plain.base] = shared
	}
	shared.freeSlots--
	return goClient{httpClient: plain, store: shared.store, pool: p}, nil
}

// leave makes the next worker of an endpoint start a new group.
func (p *goClientPool) leave(endpoint string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.newest, endpoint)
}

func (c goClient) put(ctx context.Context, key string, value []byte) error {
	var options goclient.PutOptions
	if !c.pool.omitsKeys {
		options.IdempotencyKey = goclient.NewIdempotencyKey()
	}
	_, err := c.store.Put(ctx, namespace, key, value, options)
	return err
}

func (c goClient) get(ctx context.Context, key string, linearizable bool) ([]byte, error) {
	var options goclient.ReadOptions
	if !linearizable {
		options.Consistency = goclient.Local
	}
	entry, err := c.store.Get(ctx, namespace, key, options)
	if errors.Is(err, goclient.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return entry.Value, nil
}

// readRange implements rangeReader with one call of List.
func (c goClient) readRange(ctx context.Context, want []pair) error {
	page, err := c.store.List(ctx, namespace, goclient.ListOptions{Prefix: samplePrefix, Limit: len(want), Values: true})
	if err != nil {
		return err
	}
	if len(page.Entries) != len(want) {
		return fmt.Errorf("the page has %d keys, want %d", len(page.Entries), len(want))
	}
	for i, got := range page.Entries {
		if got.Key != want[i].Key || string(got.Value) != want[i].Text {
			return fmt.Errorf("the page has %s=%q, want %v", got.Key, got.Value, want[i])
		}
	}
	return nil
}

func (c goClient) close() {
	c.pool.leave(c.base)
	c.store.Close() // It closes only idle connections, so other workers can continue.
	c.httpClient.close()
}
