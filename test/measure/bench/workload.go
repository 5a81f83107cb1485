package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
)

// workload is a load of single-key operations that can run on any system.
type workload struct {
	// clients is the number of workers, each with a connection.
	clients int
	// size is the size of each value, in bytes.
	size      int
	connectTo routing
	// do creates the operation that the workers repeat, from a value and the number of keys. put is an example.
	do func(value []byte, keys int) operation
}

// routing selects the members to which clients connect.
type routing int

const (
	everywhere routing = iota
	leader
)

// member returns the index of the member to connect to, or allMembers.
func (p routing) member(ctx context.Context, d deployment) (int, error) {
	if p == everywhere {
		return allMembers, nil
	}
	return d.leader(ctx)
}

// put returns an operation that writes value to a random key.
func put(value []byte, keys int) operation {
	return func(ctx context.Context, c client, random *rand.Rand) error {
		return c.put(ctx, keyName(random.IntN(keys)), value)
	}
}

// get returns a constructor like put. Its operation reads a random key and checks the value.
func get(linearizable bool) func([]byte, int) operation {
	return func(want []byte, keys int) operation {
		return func(ctx context.Context, c client, random *rand.Rand) error {
			got, err := c.get(ctx, keyName(random.IntN(keys)), linearizable)
			if err == nil && !bytes.Equal(got, want) {
				err = fmt.Errorf("get: wrong value %.80q", got)
			}
			return err
		}
	}
}

// mixed returns an operation that is a linearizable read with probability reads, and otherwise a write.
func mixed(reads float64) func([]byte, int) operation {
	return func(value []byte, keys int) operation {
		write := put(value, keys)
		read := get(true /* linearizable */)(value, keys)
		return func(ctx context.Context, c client, random *rand.Rand) error {
			if random.Float64() < reads {
				return read(ctx, c, random)
			}
			return write(ctx, c, random)
		}
	}
}

// prepare fills the store with keyCount keys, and connects the clients.
func (w workload) prepare(ctx context.Context, d deployment) (turnFunc, error) {
	if err := fill(ctx, d, 0, keyCount, valueOfSize(256)); err != nil {
		return nil, err
	}
	member, err := w.connectTo.member(ctx, d)
	if err != nil {
		return nil, err
	}
	clients, err := connectForTurns(ctx, d, w.clients, member)
	if err != nil {
		return nil, err
	}
	roundTrip := 2 * d.processes().delay
	return workers{clients: clients, do: w.do(valueOfSize(w.size), keyCount), stagger: roundTrip}.turnFunc(), nil
}
