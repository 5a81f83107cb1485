package main

import (
	"context"
	"errors"
	"fmt"
)

// nodes is the size of a cluster.
const nodes = 3

// system is a replicated store that can be measured.
type system interface {
	// name is what the tables call it.
	name() string
	// version is that of the program.
	version() string
	// start makes a new cluster, and returns when all members serve.
	start(ctx context.Context) (deployment, error)
}

// deployment is a running cluster of a system.
type deployment interface {
	// cluster is its processes.
	processes() *cluster
	// await returns when all members that run serve fresh reads.
	await(ctx context.Context) error
	// leader is the number of the member that leads.
	leader(ctx context.Context) (int, error)
	// connect opens a connection to a member, used by one worker at a time.
	connect(member int) (client, error)
}

// client is one connection to one member. Errors are failed operations.
type client interface {
	// put writes one key.
	put(ctx context.Context, key string, value []byte) error
	// get reads one key: as of now when fresh, otherwise as of what the member
	// knows.
	get(ctx context.Context, key string, fresh bool) ([]byte, error)
	// first reads the version that created a key.
	first(ctx context.Context, key string) ([]byte, error)
	// putAll writes several keys at once, all or none.
	putAll(ctx context.Context, pairs []pair) error
	// watch calls changed with each value that is written under a prefix, until
	// ctx ends. It calls ready when it misses nothing any more.
	watch(ctx context.Context, prefix string, ready func(), changed func(value []byte)) error
	close()
}

// errNoLeader is returned while no member is known to lead.
var errNoLeader = errors.New("no member leads")

// connectAll opens connections to the members in turn, or all to one of them when
// member isn't negative.
func connectAll(d deployment, count, member int) ([]client, error) {
	clients := make([]client, 0, count)
	members := len(d.processes().servers)
	for i := range count {
		to := member
		if member < 0 {
			to = i % members
		}
		c, err := d.connect(to)
		if err != nil {
			closeAll(clients)
			return nil, fmt.Errorf("connection %d: %w", i, err)
		}
		clients = append(clients, c)
	}
	return clients, nil
}

func closeAll(clients []client) {
	for _, c := range clients {
		c.close()
	}
}
