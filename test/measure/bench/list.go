package main

import (
	"context"
	"math/rand/v2"
)

// rangeReader is a client that decodes each key of a prefix.
type rangeReader interface {
	// readRange reads all keys under samplePrefix with a linearizable read, and checks that they equal want.
	readRange(ctx context.Context, want []pair) error
}

// listLoad reads one unchanged prefix from all members, through each system's own Go client.
type listLoad struct{ keys int }

// prepare stores the keys, and connects the clients that list them.
func (l listLoad) prepare(ctx context.Context, d deployment) (turnFunc, error) {
	clients, err := connectForTurns(ctx, d, documentClients, allMembers)
	if err != nil {
		return nil, err
	}
	pairs := sampleConfig(l.keys)
	if err := putInBatches(ctx, clients[0], pairs); err != nil {
		return nil, err
	}
	list := func(ctx context.Context, c client, _ *rand.Rand) error {
		return c.(rangeReader).readRange(ctx, pairs)
	}
	return workers{clients: clients, do: list}.turnFunc(), nil
}
