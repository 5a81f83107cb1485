package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// fleet is a workload in which many readers long-poll one document: the keys under a prefix, rendered as JSON. A
// writer changes one key, and the workload measures the time until the last reader has the new document. On a
// secure cluster the readers use TLS, and each of Conclave's readers has its own token.
type fleet struct {
	readers, keys int
	gzip          bool
	// asValue makes the readers wait on a single key instead, whose value is the document's bytes as sent.
	asValue bool
	// fullStore fills the store to its quota first. The member may then refuse readers with status 429. Those
	// readers leave the fleet, and don't count as failures.
	fullStore bool
	// bare replaces the member with barePolls, a minimal server of the same bytes.
	bare bool
}

// run changes the document once for each second of p.duration, and at least twice. Over these changes, it
// reports the median time until the last reader had its reply (Last), the servers' median memory (Resident), and
// the most renders and compressions that one change caused on a member.
func (f fleet) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	r, err := f.open(ctx, d, p, allMembers)
	if err != nil {
		return m, err
	}
	defer r.close()
	var changes series
	for range max(2, int(math.Ceil(p.duration.Seconds()))) {
		one, err := r.measureChange(ctx)
		if err != nil {
			return m, err
		}
		changes.Rounds = append(changes.Rounds, one)
	}
	m = r.served.summary()
	for _, one := range changes.Rounds {
		m.Took += one.Last
		m.Renders = max(m.Renders, one.Renders)
		m.Compressions = max(m.Compressions, one.Compressions)
	}
	m.Last = medianOf(&changes, func(m measurement) time.Duration { return m.Last })
	m.Resident = medianOf(&changes, func(m measurement) int64 { return m.Resident })
	m.Idle = r.idleMemory
	m.Readers = len(r.clients)
	return m, nil
}

// publisher is a cluster that can serve a fleet.
type publisher interface {
	deployment
	// publish writes the document's keys.
	publish(ctx context.Context, c *httpClient, pairs []pair) error
	// fetch reads the document, and checks that it holds exactly want.
	fetch(ctx context.Context, c *httpClient, want []pair) (document, error)
	// checkWaiting returns the members' metrics, and an error unless exactly count readers wait for a change.
	checkWaiting(ctx context.Context, count int) (metrics, error)
}

func (d *conclaveCluster) publish(ctx context.Context, c *httpClient, pairs []pair) error {
	return putInBatches(ctx, c, pairs)
}

func (d *conclaveCluster) fetch(ctx context.Context, c *httpClient, want []pair) (document, error) {
	return c.render(ctx, want)
}

func (d *conclaveCluster) checkWaiting(ctx context.Context, count int) (metrics, error) {
	now, err := d.scrape(ctx)
	if err != nil {
		return now, err
	}
	// conclave_http_watches counts the waiting requests, and conclave_http_requests those still being processed.
	// Subtracting the second makes the check fail until the members have nothing left to do.
	waiting := now.sum("conclave_http_watches") - now.sum("conclave_http_requests")
	if waiting != float64(count) {
		return now, fmt.Errorf("%.0f of %d wait", waiting, count)
	}
	return now, nil
}

// fleetRun is the state of a fleet on one cluster.
type fleetRun struct {
	options fleet
	cluster publisher
	writer  *httpClient
	// clients holds one client for each reader.
	clients []*httpClient
	// pairs holds the current keys, and doc the response that every reader must get for them.
	pairs []pair
	doc   document
	// served counts the readers' correct and failed responses.
	served *tally
	// idleMemory is the servers' resident memory before the first reader connects.
	idleMemory int64
}

// maxConcurrentDials is how many readers connect at a time, because thousands at once can starve a
// cluster's heartbeats.
const maxConcurrentDials = 50

// open stores the document, and creates the readers' clients without connecting them. All readers use the given
// member. With allMembers, they are spread over all members.
func (f fleet) open(ctx context.Context, d deployment, p plan, member int) (*fleetRun, error) {
	r := &fleetRun{options: f, cluster: d.(publisher), pairs: sampleConfig(f.keys), served: newTally()}
	if p.readers > 0 {
		r.options.readers = min(r.options.readers, p.readers)
	}
	leader, err := d.leader(ctx)
	if err != nil {
		return nil, err
	}
	writer, err := d.connect(leader)
	if err != nil {
		return nil, err
	}
	r.writer = writer.(*httpClient)
	r.writer.gzip = f.gzip
	if err := r.prepareServers(ctx); err != nil {
		return nil, err
	}
	if r.needsTokens() {
		if err := d.processes().credentials.sign(r.options.readers); err != nil {
			return nil, err
		}
	}
	semaphore := make(chan struct{}, maxConcurrentDials)
	for i := range r.options.readers {
		readerMember := member
		if member == allMembers {
			readerMember = i % len(d.processes().servers)
		}
		r.clients = append(r.clients, r.reader(i, readerMember, semaphore))
	}
	r.idleMemory, err = d.processes().resident()
	return r, err
}

// prepareServers writes the document's keys, sets r.doc, and applies the options asValue, bare and fullStore.
func (r *fleetRun) prepareServers(ctx context.Context) (err error) {
	if err := r.cluster.publish(ctx, r.writer, r.pairs); err != nil {
		return err
	}
	r.doc, err = r.cluster.fetch(ctx, r.writer, r.pairs)
	if err != nil {
		return err
	}
	if r.options.asValue {
		r.doc, err = r.writer.putDocument(ctx, r.doc.body)
		if err != nil {
			return err
		}
	}
	if r.options.bare {
		if err := r.replaceWithBare(ctx); err != nil {
			return err
		}
	}
	if r.options.fullStore {
		return fillQuota(ctx, r.writer)
	}
	return nil
}

// needsTokens reports whether the readers must send tokens. Only a secure Conclave cluster requires them, and only
// such a cluster gives the writer one.
func (r *fleetRun) needsTokens() bool { return r.writer.token != "" }

// reader returns the client for one reader. The client connects on its first request.
func (r *fleetRun) reader(number, member int, semaphore chan struct{}) *httpClient {
	servers := r.cluster.processes()
	address := servers.http[member]
	var config *tls.Config
	if servers.credentials != nil {
		address = servers.https[member]
		config = servers.credentials.client
	}
	c := newReader(address, config, semaphore)
	c.gzip = r.options.gzip
	if r.needsTokens() {
		c.token = servers.credentials.tokens[number]
	}
	return c
}

func (r *fleetRun) close() {
	for _, c := range append(r.clients, r.writer) {
		c.close()
	}
}

// fillQuota writes new keys of 64 KiB until the store refuses one for its quota. It then overwrites each key, so
// that the old versions fill the history. The values are random, so the store can't save memory by keeping only
// the differences between versions.
func fillQuota(ctx context.Context, c *httpClient) error {
	const size = 64 << 10
	random := rand.New(rand.NewPCG(1, 1)) // repeatable data
	keys := 0
	for {
		if err := c.put(ctx, keyName(keys), excerpt(randomCorpus(), size, random)); err != nil {
			if strings.Contains(c.body.String(), "quota_exceeded") {
				break
			}
			return err
		}
		keys++
	}
	for key := range keys {
		if err := c.put(ctx, keyName(key), excerpt(randomCorpus(), size, random)); err != nil {
			return err
		}
	}
	return nil
}

// poll waits for the next version of a document. Like a real reader, it polls again after a 304, which a busy member
// sends early if it has forwarded the read to a peer.
func (c *httpClient) poll(ctx context.Context, doc document) error {
	separator := "?"
	if strings.Contains(doc.path, "?") {
		separator = "&"
	}
	for {
		_, err := c.do(ctx, http.MethodGet, c.base+doc.path+separator+"wait=5m", "", nil, doc.etag)
		if c.status != http.StatusNotModified {
			return err
		}
	}
}

// measureChange starts a poll for every reader, waits until all polls block, and then writes one key. It
// verifies the replies only after the last has arrived, so that verifying isn't timed.
func (r *fleetRun) measureChange(ctx context.Context) (m measurement, err error) {
	ctx, cancel := context.WithCancel(ctx)
	polls := r.startPolls(ctx)
	defer polls.running.Wait()
	defer cancel()
	before, err := r.awaitReaders(ctx, &polls.ended)
	if err != nil {
		return m, err
	}
	m.Resident, err = r.cluster.processes().resident()
	if err != nil {
		return m, err
	}

	began := time.Now()
	if err := r.write(ctx); err != nil {
		return m, err
	}
	polls.running.Wait()

	if ours, ok := r.cluster.(*conclaveCluster); ok {
		after, err := ours.scrape(ctx)
		if err != nil {
			return m, err
		}
		m.Renders = after.maxIncrease(rendersMetric, before)
		m.Compressions = after.maxIncrease(compressionsMetric, before)
	}
	// Fetch the new document, to compare the replies with. With asValue, write has already updated r.doc.
	var fetchErr error
	if !r.options.asValue {
		r.doc, fetchErr = r.cluster.fetch(ctx, r.writer, r.pairs)
	}
	r.clients = r.verifyReplies(polls, began)
	if len(r.clients) == 0 {
		return m, fmt.Errorf("every reader was refused: %w", polls.errs[0])
	}
	m.Last = slices.MaxFunc(polls.endTimes, time.Time.Compare).Sub(began)
	return m, fetchErr
}

// pollGroup tracks one long poll of every reader.
type pollGroup struct {
	running sync.WaitGroup
	// ended counts the polls that have returned.
	ended atomic.Int64
	// endTimes and errs hold each reader's result. Read them only after running.Wait.
	endTimes []time.Time
	errs     []error
}

// startPolls makes every reader wait for the next version of the document.
func (r *fleetRun) startPolls(ctx context.Context) *pollGroup {
	current := r.doc
	polls := &pollGroup{endTimes: make([]time.Time, len(r.clients)), errs: make([]error, len(r.clients))}
	for i, c := range r.clients {
		c.body.Reset()
		// Grow the buffer for the reply now, so that the allocation isn't timed.
		c.body.Write(make([]byte, len(current.body)+2*bytes.MinRead))
		polls.running.Go(func() {
			polls.errs[i] = c.poll(ctx, current)
			if polls.errs[i] != nil {
				c.close()
			}
			polls.endTimes[i] = time.Now()
			polls.ended.Add(1)
		})
	}
	return polls
}

// verifyReplies counts the replies to a write that started at began. It returns the readers that stay in the fleet:
// all but those that a full member refused.
func (r *fleetRun) verifyReplies(polls *pollGroup, began time.Time) (accepted []*httpClient) {
	for i, c := range r.clients {
		if r.options.fullStore && c.status == http.StatusTooManyRequests {
			continue
		}
		r.verify(c, polls.endTimes[i].Sub(began), polls.errs[i])
		accepted = append(accepted, c)
	}
	return accepted
}

// verify counts a reader's last reply, which must be the current document.
func (r *fleetRun) verify(c *httpClient, took time.Duration, err error) {
	if err == nil && bytes.Equal(c.body.Bytes(), r.doc.body) {
		r.served.recordSuccess(took)
	} else {
		wrongReply := fmt.Errorf("a reader got status %d and %d bytes, not the current document", c.status, c.body.Len())
		r.served.recordFailure(errors.Join(wrongReply, err))
	}
}

// awaitReaders blocks until all readers wait for a change, and returns the members' metrics. ended counts the
// readers not to wait for, such as those whose poll was refused.
func (r *fleetRun) awaitReaders(ctx context.Context, ended *atomic.Int64) (now metrics, err error) {
	err = await(ctx, 3*opTimeout, "readers", func(ctx context.Context) (err error) {
		time.Sleep(100 * time.Millisecond) // a scrape costs the nodes CPU
		now, err = r.cluster.checkWaiting(ctx, len(r.clients)-int(ended.Load()))
		return err
	})
	return now, err
}

// write changes the document by appending a character to one value.
func (r *fleetRun) write(ctx context.Context) (err error) {
	if r.options.asValue {
		r.doc, err = r.writer.putDocument(ctx, append(r.doc.body, '0'))
		return err
	}
	r.pairs[0].Text += "0"
	return r.writer.put(ctx, r.pairs[0].Key, []byte(r.pairs[0].Text))
}
