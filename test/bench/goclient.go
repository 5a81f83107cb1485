package main

import (
	"context"
	"errors"
	"fmt"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// goClient puts, gets and lists through pkg/client with its default options. Each put has an idempotency key, as
// the command line's do. The other operations only prepare a workload, and use plain HTTP.
type goClient struct {
	*httpClient
	store *goclient.Client
}

func newGoClient(plain *httpClient) (client, error) {
	store, err := goclient.New(goclient.Options{Endpoints: []string{plain.base}, Token: plain.token})
	return goClient{plain, store}, err
}

func (c goClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.store.Put(ctx, namespace, key, value, goclient.PutOptions{IdempotencyKey: goclient.NewIdempotencyKey()})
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
	c.store.Close()
	c.httpClient.close()
}
