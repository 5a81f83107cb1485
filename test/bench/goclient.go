package main

import (
	"context"
	"errors"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// goClient puts and gets through pkg/client with its default options. Each put has an idempotency key, as the
// command line's do. The other operations only prepare a workload, and use plain HTTP.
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

func (c goClient) close() {
	c.store.Close()
	c.httpClient.close()
}
