package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// pollTimeout is how long each long poll of a waitingLoad waits. pkg/client and the agent ask for the same.
const pollTimeout = 30 * time.Second

// waitingLoad measures the servers' CPU time while readers wait for a change that never comes. Conclave's readers
// long-poll a render, and poll again after each 304. etcd's readers keep a watch open.
type waitingLoad struct{ readers int }

// run connects the readers to all members, and measures the servers once all readers wait.
func (l waitingLoad) run(ctx context.Context, d deployment, p plan) (measurement, error) {
	if p.readers > 0 {
		l.readers = min(l.readers, p.readers)
	}
	if _, isConclave := d.(*conclaveCluster); isConclave {
		return l.runPolls(ctx, d, p)
	}
	return l.runWatches(ctx, d, p)
}

func (l waitingLoad) runPolls(ctx context.Context, d deployment, p plan) (measurement, error) {
	r, err := fleetOf(l.readers).open(ctx, d, p, allMembers)
	if err != nil {
		return measurement{}, err
	}
	defer r.close()
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Start the readers evenly over one timeout, like a fleet that has run for a while. Readers that start together
	// would renew their polls together, and share their read barriers.
	began := time.Now()
	for i, c := range r.clients {
		offset := pollTimeout * time.Duration(i) / time.Duration(l.readers)
		time.Sleep(time.Until(began.Add(offset)))
		if ctx.Err() != nil {
			return measurement{}, ctx.Err()
		}
		polling.Go(func() {
			err := c.pollUnchanged(ctx, r.doc)
			if ctx.Err() == nil {
				r.served.recordFailure(err)
			}
		})
	}
	return l.measure(d, p, r.served)
}

// pollUnchanged long-polls a document until it gets another response than 304. It always returns an error.
func (c *httpClient) pollUnchanged(ctx context.Context, doc document) error {
	url := fmt.Sprintf("%s%s&wait=%v", c.base, doc.path, pollTimeout)
	for {
		if _, err := c.do(ctx, http.MethodGet, url, "", nil, doc.etag); err != nil {
			return err
		}
		if c.status != http.StatusNotModified {
			return fmt.Errorf("GET %s: status %d, want 304", url, c.status)
		}
	}
}

func (l waitingLoad) runWatches(ctx context.Context, d deployment, p plan) (measurement, error) {
	clients, err := connectAll(d, l.readers, allMembers)
	if err != nil {
		return measurement{}, err
	}
	defer closeAll(clients)
	if err := putInBatches(ctx, clients[0], sampleConfig(fleetKeys)); err != nil {
		return measurement{}, err
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	received := deliveries{tally: newTally()}
	watchers := watchLoad{size: stampDigits}
	if err := watchers.open(ctx, clients, &received, &watching); err != nil {
		return measurement{}, err
	}
	return l.measure(d, p, received.tally)
}

// measure measures the servers' CPU time, and adds the failures of the readers, which must be waiting.
func (l waitingLoad) measure(d deployment, p plan, readers *tally) (measurement, error) {
	m, err := measureIdleCPU(d, p)
	resident, residentErr := d.processes().resident()
	m.Resident = resident
	m.Readers = l.readers
	readers.mu.Lock()
	defer readers.mu.Unlock()
	m.Failed = readers.failed
	m.failure = readers.failure
	return m, errors.Join(err, residentErr)
}

// millicoresPerThousandReaders returns the CPU use of all members together, for each 1,000 readers.
func (m measurement) millicoresPerThousandReaders() float64 {
	return m.millicores() / float64(m.Readers) * 1000
}
