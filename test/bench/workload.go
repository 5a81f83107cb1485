package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
)

// workload is a load that every system bears in turn.
type workload struct {
	// clients is the number of workers, each with a connection.
	clients int
	// size is that of values, in bytes.
	size int
	// at tells which members are asked.
	at place
	do func(value []byte, keys int) operation
}

// place tells which members clients are connected to.
type place int

const (
	everywhere place = iota
	leader
)

// member is the one that clients are connected to, or -1.
func (p place) member(ctx context.Context, d deployment) (int, error) {
	if p == everywhere {
		return -1, nil
	}
	return d.leader(ctx)
}

func put(value []byte, keys int) operation {
	return func(ctx context.Context, c client, random *rand.Rand) error {
		return c.put(ctx, keyName(random.IntN(keys)), value)
	}
}

func get(fresh bool) func([]byte, int) operation {
	return func(want []byte, keys int) operation {
		return func(ctx context.Context, c client, random *rand.Rand) error {
			got, err := c.get(ctx, keyName(random.IntN(keys)), fresh)
			if err == nil && !bytes.Equal(got, want) {
				err = fmt.Errorf("get: wrong value %.80q", got)
			}
			return err
		}
	}
}

// mixed reads, fresh, this share of the time, and writes otherwise.
func mixed(reads float64) func([]byte, int) operation {
	return func(value []byte, keys int) operation {
		write, read := put(value, keys), get(true)(value, keys)
		return func(ctx context.Context, c client, random *rand.Rand) error {
			if random.Float64() < reads {
				return read(ctx, c, random)
			}
			return write(ctx, c, random)
		}
	}
}

func (w workload) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	if err := fill(ctx, d, 0, keyCount, valueOf(256)); err != nil {
		return m, err
	}
	member, err := w.at.member(ctx, d)
	if err != nil {
		return m, err
	}
	clients, err := connectAll(d, w.clients, member)
	if err != nil {
		return m, err
	}
	defer closeAll(clients)
	return load{clients: clients, do: w.do(valueOf(w.size), keyCount), warm: p.warm, long: p.long, begun: p.begun}.run(ctx, d)
}
