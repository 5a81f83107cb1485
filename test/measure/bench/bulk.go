package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"time"
)

const bulkKeys = 20_000

// importKeys times conclave import from its start to its exit.
func importKeys(ctx context.Context, d deployment, p plan) (measurement, error) {
	pairs := sampleConfig(bulkKeys)
	var source, problems bytes.Buffer
	for _, one := range pairs {
		if err := json.NewEncoder(&source).Encode(one); err != nil {
			return measurement{}, err
		}
	}
	return timeBulk(ctx, d, func(c *httpClient) ([]pair, error) {
		cmd := exec.CommandContext(ctx, p.cli, "import", namespace, "-", "--endpoint", c.base)
		cmd.Stdin = &source
		cmd.Stderr = &problems
		cmd.Env = []string{} // without the user's CONCLAVE_ variables
		if err := cmd.Run(); err != nil {
			return nil, fmt.Errorf("%s import: %w: %s", p.cli, err, &problems)
		}
		return pairs, nil
	})
}

// putKeys is the baseline of importKeys. It writes the same keys one by one over one connection, for at most
// p.duration.
func putKeys(ctx context.Context, d deployment, p plan) (measurement, error) {
	pairs := sampleConfig(bulkKeys)
	return timeBulk(ctx, d, func(c *httpClient) ([]pair, error) {
		done := 0
		for end := time.Now().Add(p.duration); done < len(pairs) && time.Now().Before(end); done++ {
			if err := c.put(ctx, pairs[done].Key, []byte(pairs[done].Text)); err != nil {
				return nil, err
			}
		}
		return pairs[:done], nil
	})
}

// timeBulk times writes to the leader, then verifies that the store holds them.
func timeBulk(ctx context.Context, d deployment, write func(*httpClient) ([]pair, error)) (m measurement, err error) {
	member, err := d.leader(ctx)
	if err != nil {
		return m, err
	}
	c := newHTTPClient("http://" + d.(*conclaveCluster).http[member])
	defer c.close()
	// A new cluster's first write waits for the cluster's setup, so it must not be timed.
	if err := c.put(ctx, "first", []byte("write")); err != nil {
		return m, err
	}
	before, err := d.processes().cpu()
	if err != nil {
		return m, err
	}
	began := time.Now()
	written, err := write(c)
	if err != nil {
		return m, err
	}
	m.Operations = int64(len(written))
	m.Took = time.Since(began)
	after, err := d.processes().cpu()
	if err != nil {
		return m, err
	}
	m.CPU = after - before
	// render fails unless the store holds exactly these pairs under their prefix.
	_, err = c.render(ctx, written)
	return m, err
}
