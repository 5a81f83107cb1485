//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// This file has the two scenes in which a fleet watches a cluster that lacks CPU. Quotas are in millicores.

// runBusy takes CPU from all members. Nothing is broken, and no member is better than another, so the watches
// must stay where they are.
func runBusy(ctx context.Context, s *stage) (counts, error) {
	const (
		lowQuota   = 50
		usualQuota = 100
		shortage   = 30 * time.Second
		// aftermath is how long the GETs continue after the shortage.
		aftermath = 20 * time.Second
	)
	if err := s.begin(ctx, lowQuota); err != nil {
		return nil, err
	}
	gets := s.sampleGets(ctx, shortage+aftermath)
	puts := s.startImporters(ctx, shortage)
	sleep(ctx, shortage)
	if err := s.setQuota(usualQuota); err != nil {
		return nil, err
	}
	recovery := secondsUntil(ctx, aftermath, s.fleet.isAllOpen)
	gets.running.Wait()
	puts.running.Wait()
	total := s.fleetCounts(gets, puts)
	total[recoverySeconds] = recovery
	return total, nil
}

// runCutBusy cuts a follower off from its peers. Its watches must move, without overloading the healthy members.
func runCutBusy(ctx context.Context, s *stage) (counts, error) {
	const (
		quota     = 60
		settling  = 5 * time.Second
		partition = 50 * time.Second
	)
	if err := s.begin(ctx, quota); err != nil {
		return nil, err
	}
	gets := s.sampleGets(ctx, settling+partition)
	puts := s.samplePuts(ctx, settling+partition)
	sleep(ctx, settling)

	toMove := s.fleet.at[s.victim].open.Load()
	if err := dropPeerPackets(ctx, s.lab); err != nil {
		return nil, err
	}
	s.timeline.printf("%s is cut off", s.victim.name)
	end := time.Now().Add(partition)
	healthy := s.peersOf(s.victim)
	moved := secondsUntil(ctx, partition, func() bool { return s.fleet.openAt(healthy) == fleetSize })
	sleep(ctx, time.Until(end))
	notMoved := fleetSize - s.fleet.openAt(healthy)

	gets.running.Wait()
	puts.running.Wait()
	total := s.fleetCounts(gets, puts)
	total[toMoveCount] = toMove
	total[movedSeconds] = moved
	total[notMovedCount] = notMoved
	return total, nil
}

// A tally counts requests by the member that they went to. It may be read once running is done.
type tally struct {
	running sync.WaitGroup

	mu     sync.Mutex
	sent   map[*member]int64
	failed map[*member]int64
}

func newTally() *tally {
	return &tally{sent: map[*member]int64{}, failed: map[*member]int64{}}
}

func (t *tally) add(m *member, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent[m]++
	if err != nil {
		t.failed[m]++
	}
}

// startImporters starts a client for each watched key. Each writes as fast as the cluster allows, up to ten times
// a second. The writes go to the fleet, so the importers use up any quota.
func (s *stage) startImporters(ctx context.Context, duration time.Duration) *tally {
	puts := newTally()
	for i := range watchedKeys {
		m := s.members[i%len(s.members)]
		client := newKeepAliveClient(kubeletIP, sceneRequestTimeout)
		puts.running.Go(func() {
			importing, stop := context.WithTimeout(ctx, duration)
			defer stop()
			every(importing, 100*time.Millisecond, func() {
				value := fmt.Sprintf("%02000d", rand.Int())
				puts.add(m, s.store.put(ctx, client, m.url(clientPort), watchedKey(i), value))
			})
		})
	}
	return puts
}

func (s *stage) sampleGets(ctx context.Context, duration time.Duration) *tally {
	return s.sample(ctx, duration, plainPeriod, "GET", func(c *http.Client, baseURL string) error {
		_, err := s.store.getRequest(baseURL, unwatchedKey).send(ctx, c)
		return err
	})
}

// samplePuts writes the watched keys in turn.
func (s *stage) samplePuts(ctx context.Context, duration time.Duration) *tally {
	var writes atomic.Int64
	return s.sample(ctx, duration, 2*time.Second, "write", func(c *http.Client, baseURL string) error {
		key := watchedKey(int(writes.Add(1)))
		return s.store.put(ctx, c, baseURL, key, time.Now().Format(time.RFC3339Nano))
	})
}

// A sendFunc makes one request to a member.
type sendFunc func(c *http.Client, baseURL string) error

// sample sends a request in each period, on a new TLS connection to an endpoint of the Service. A slow request
// doesn't delay the next.
func (s *stage) sample(ctx context.Context, duration, period time.Duration, kind string, send sendFunc) *tally {
	requests := newTally()
	transport := newSceneTransport(s.fleet.roots)
	transport.DisableKeepAlives = true
	client := &http.Client{Timeout: sceneRequestTimeout, Transport: transport}
	sendOne := func() {
		m := s.service.pick()
		if m == nil {
			s.timeline.printf("a %s failed: %v", kind, errNoEndpoint)
			requests.add(nil, errNoEndpoint)
			return
		}
		err := send(client, m.tlsURL())
		if err != nil {
			s.timeline.printf("a %s failed at %s: %s", kind, m.name, errorKind(err))
		}
		requests.add(m, err)
	}
	requests.running.Go(func() {
		// The schedule is fixed, so that a busy machine doesn't lower the number of requests.
		start := time.Now()
		for i := range duration / period {
			if !sleep(ctx, time.Until(start.Add(i*period))) {
				return
			}
			requests.running.Go(sendOne)
		}
	})
	return requests
}
