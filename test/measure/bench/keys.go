package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// keyCount is how many keys the reads and writes of a workload spread over.
const keyCount = 10_000

// keyName returns the key with the given number. All keys have the same length.
func keyName(number int) string { return fmt.Sprintf("k/%08d", number) }

// fill writes count keys, starting at number first, in transactions of 100.
func fill(ctx context.Context, d deployment, first, count int, value []byte) error {
	const batch, writers = 100, 16
	clients, err := connectAll(d, writers, allMembers)
	if err != nil {
		return err
	}
	defer closeAll(clients)
	var (
		filling sync.WaitGroup
		errs    [writers]error
	)
	end := first + count
	for i, c := range clients {
		filling.Go(func() {
			// The writers take the batches in turn: writer 0 has batches 0, 16, 32 and so on.
			for start := first + i*batch; start < end; start += writers * batch {
				pairs := make([]pair, 0, batch)
				for number := start; number < min(start+batch, end); number++ {
					pairs = append(pairs, pair{Key: keyName(number), Text: string(value)})
				}
				if err := c.putAll(ctx, pairs); err != nil {
					errs[i] = err
					return
				}
			}
		})
	}
	filling.Wait()
	return errors.Join(errs[:]...)
}

// valueOfSize returns size letters, which need no escaping in JSON.
func valueOfSize(size int) []byte {
	value := make([]byte, size)
	for i := range value {
		value[i] = 'a' + byte(i%26)
	}
	return value
}
