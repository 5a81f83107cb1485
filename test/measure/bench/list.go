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

// run stores the keys, and measures how fast the clients list them.
func (l listLoad) run(ctx context.Context, d deployment, p plan) (measurement, error) {
	clients, err := connectAll(d, documentClients, allMembers)
	if err != nil {
		return measurement{}, err
	}
	defer closeAll(clients)
	pairs := sampleConfig(l.keys)
	if err := putInBatches(ctx, clients[0], pairs); err != nil {
		return measurement{}, err
	}
	list := func(ctx context.Context, c client, _ *rand.Rand) error {
		return c.(rangeReader).readRange(ctx, pairs)
	}
	return load{clients: clients, do: list, warmUp: p.warmUp, duration: p.duration, onWarm: p.onWarm}.run(ctx, d)
}
