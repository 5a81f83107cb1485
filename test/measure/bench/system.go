package main

import (
	"context"
	"errors"
	"fmt"
)

// clusterSize is the default number of members.
const clusterSize = 3

// system is a replicated store that can be measured.
type system interface {
	// name returns the system's label in tables.
	name() string
	// version returns the version of the server program.
	version() string
	// start makes a new cluster, and returns when all members serve.
	start(ctx context.Context) (deployment, error)
}

// deployment is a running cluster of a system.
type deployment interface {
	// processes returns the cluster's server processes.
	processes() *cluster
	// await waits until all running members serve linearizable reads.
	await(ctx context.Context) error
	// leader returns the index of the leader.
	leader(ctx context.Context) (int, error)
	// connect opens a connection to a member, used by one worker at a time.
	connect(member int) (client, error)
}

// client is one connection to one member. Errors are failed operations.
type client interface {
	// put writes one key.
	put(ctx context.Context, key string, value []byte) error
	// get reads one key, either linearizably or from the member's local state.
	get(ctx context.Context, key string, linearizable bool) ([]byte, error)
	// firstVersion reads the version that created a key.
	firstVersion(ctx context.Context, key string) ([]byte, error)
	// putAll writes several keys atomically.
	putAll(ctx context.Context, pairs []pair) error
	// watch calls changed with each value that is written under a prefix, until ctx ends. It calls ready once
	// the watch is established.
	watch(ctx context.Context, prefix string, ready func(), changed func(value []byte)) error
	close()
}

// errNoLeader is returned while no member is known to lead.
var errNoLeader = errors.New("no member leads")

// allMembers, in place of a member's index, spreads connections over all members in turn.
const allMembers = -1

// connectAll opens count connections to one member, or to allMembers.
func connectAll(d deployment, count, member int) ([]client, error) {
	clients := make([]client, 0, count)
	members := len(d.processes().servers)
	for i := range count {
		to := member
		if member == allMembers {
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
