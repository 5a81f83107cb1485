package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

// These are the most operations that each system's transaction may have by default.
const (
	conclaveTransactionKeys = 1000
	etcdTransactionKeys     = 128
)

// prepareBulkLoad returns turns in which one client writes new keys to the leader, in the system's largest
// transactions. Each key counts as an operation.
func prepareBulkLoad(ctx context.Context, d deployment) (turnFunc, error) {
	c, err := connectToLeader(ctx, d)
	if err != nil {
		return nil, err
	}
	transactionKeys := conclaveTransactionKeys
	if _, isEtcd := d.(*etcdCluster); isEtcd {
		transactionKeys = etcdTransactionKeys
	}
	turn := 0
	return func(ctx context.Context, keys int) (measurement, error) {
		turn++
		pairs := sampleConfig(keys)
		for i := range pairs {
			pairs[i].Key = fmt.Sprintf("load-%d/%s", turn, pairs[i].Key)
		}
		began := time.Now()
		for batch := range slices.Chunk(pairs, transactionKeys) {
			if err := c.putAll(ctx, batch); err != nil {
				return measurement{}, err
			}
		}
		m := measurement{Operations: int64(keys), Took: time.Since(began)}
		last := pairs[keys-1]
		got, err := c.get(ctx, last.Key, true /* linearizable */)
		if err == nil && string(got) != last.Text {
			err = fmt.Errorf("%s is %.80q after the load, want %q", last.Key, got, last.Text)
		}
		return m, err
	}, nil
}

// The file of prepareFileWrites is a base layer with an overlay, so that Conclave also checks their merge.
const (
	baseFileKey    = "shop/base/settings.yaml"
	overlayFileKey = "shop/prod/settings.yaml"
	fileBytes      = 5000
)

// prepareFileWrites returns turns in which one client writes versions of a YAML file to the leader. Each version
// changes one value.
func prepareFileWrites(ctx context.Context, d deployment) (turnFunc, error) {
	c, err := connectToLeader(ctx, d)
	if err != nil {
		return nil, err
	}
	services := yamlCorpus()[:fileBytes]
	services = services[:bytes.LastIndexByte(services, '\n')+1]
	version := 0
	write := func(ctx context.Context, c client, _ *rand.Rand) error {
		version++
		return c.put(ctx, baseFileKey, fmt.Appendf(nil, "replicas: 1\nbuild: %d\n%s", version, services))
	}
	if err := errors.Join(write(ctx, c, nil), c.put(ctx, overlayFileKey, []byte("replicas: 3\n"))); err != nil {
		return nil, err
	}
	if ours, isConclave := c.(*httpClient); isConclave {
		err := ours.put(ctx, baseFileKey, []byte("replicas: [1\n"))
		if ours.status < http.StatusBadRequest {
			return nil, errors.Join(errors.New("a broken file wasn't refused, so the checks aren't measured"), err)
		}
	}
	return workers{clients: []client{c}, do: write}.turnFunc(), nil
}

// connectToLeader is connectForTurns for one client of the leader.
func connectToLeader(ctx context.Context, d deployment) (client, error) {
	member, err := d.leader(ctx)
	if err != nil {
		return nil, err
	}
	clients, err := connectForTurns(ctx, d, 1, member)
	if err != nil {
		return nil, err
	}
	return clients[0], nil
}
