//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// keyedClients is how many clients a keyedLoad has.
const keyedClients = 8

// A keyedLoad is a set of clients that give each write an idempotency key. They retry it at random members,
// mostly with too short a timeout, until they get its result, and may then repeat it. So the test knows every
// change to the store: each revision is one of their writes.
type keyedLoad struct {
	t       testing.TB
	cluster *cluster
	// base is the store's revision before the first write.
	base uint64
	stop context.CancelFunc
	all  sync.WaitGroup

	mu sync.Mutex
	// commits are the writes that changed something, by revision.
	commits map[uint64]keyedWrite
	// results holds every write with its response, in order of completion.
	results []completedWrite
	// violations describes the responses that break the exactly-once guarantee.
	violations []string
	// refused counts the writes whose condition failed, and transactions counts the successful transactions.
	// sent counts all requests, repeated counts the retries, and afterUnknown counts the retries after an
	// unknown outcome.
	refused, transactions, sent, repeated, afterUnknown int
}

// A keyedWrite is a write of one key, or a transaction.
type keyedWrite struct {
	request
	// wanted lists the allowed statuses.
	wanted []int
	// changes are the effects of a successful write. Only Op, Key and Text are set.
	changes []watchChange
}

// A completedWrite is a write with its first definite response.
type completedWrite struct {
	keyedWrite
	response apiResponse
	at       time.Time
}

// startKeyedLoad starts the clients. The cluster must be empty and have no other writer.
func startKeyedLoad(t testing.TB, c *cluster) *keyedLoad {
	t.Helper()
	c.awaitAgreement()
	view, err := c.view(c.random())
	if err != nil {
		t.Fatal(err)
	}
	l := &keyedLoad{t: t, cluster: c, base: view.Revision, commits: map[uint64]keyedWrite{}}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	for i := range keyedClients {
		l.all.Go(func() { l.work(ctx, i) })
	}
	t.Cleanup(l.end)
	return l
}

// end waits for the clients to finish their current writes and stop. It is idempotent.
func (l *keyedLoad) end() {
	l.stop()
	l.all.Wait()
}

// work runs one client until ctx ends or a write fails.
func (l *keyedLoad) work(ctx context.Context, client int) {
	var chain uint64 // The revision of this client's compare-and-swap key.
	for sequence := 0; ctx.Err() == nil; sequence++ {
		w := l.choose(client, sequence, chain)
		a, ok := l.sendWithRetries(w)
		if !ok {
			return
		}
		if strings.HasPrefix(w.key, "chain/") {
			chain = a.revision
		}
		time.Sleep(rand.N(10 * time.Millisecond)) // Leave the members some CPU time.
	}
}

// choose returns a client's next write. Each write would get a different response if it were applied twice.
func (l *keyedLoad) choose(client, sequence int, chain uint64) keyedWrite {
	name := fmt.Sprintf("client %d, write %d", client, sequence)
	own := func(sequence int) string { return fmt.Sprintf("own/%d/%d", client, sequence) }
	put := func(key string) watchChange { return watchChange{Op: "put", Key: key, Text: name} }
	shared := fmt.Sprintf("shared/%d", rand.N(3))
	contested := fmt.Sprintf("contested/%d", sequence) // All clients try to create this key.
	switch sequence % 8 {
	case 0:
		return singleKeyWrite(name, put(own(sequence)), request{}, http.StatusCreated)
	case 1: // Delete the key of case 0.
		return singleKeyWrite(name, watchChange{Op: "delete", Key: own(sequence - 1)}, request{}, http.StatusNoContent)
	case 2:
		return singleKeyWrite(name, put(own(sequence)), request{ifAbsent: true}, http.StatusCreated)
	case 3:
		return singleKeyWrite(name, put(shared), request{}, http.StatusCreated, http.StatusOK)
	case 4:
		return singleKeyWrite(name, put(contested), request{ifAbsent: true},
			http.StatusCreated, http.StatusPreconditionFailed)
	case 5:
		key := fmt.Sprintf("chain/%d", client)
		if chain == 0 {
			return singleKeyWrite(name, put(key), request{ifAbsent: true}, http.StatusCreated)
		}
		return singleKeyWrite(name, put(key), request{ifMatch: chain}, http.StatusOK)
	case 6: // A transaction over several prefixes, which deletes the key of case 2.
		return txnWrite(name, own(sequence), false, put(own(sequence)),
			watchChange{Op: "delete", Key: own(sequence - 4)}, put(shared))
	default:
		return txnWrite(name, contested, true, put(contested), put(own(sequence)))
	}
}

// singleKeyWrite returns a write of one key, with the conditions of r.
func singleKeyWrite(name string, c watchChange, r request, wanted ...int) keyedWrite {
	r.method, r.key, r.value, r.idempotency = http.MethodPut, c.Key, c.Text, name
	if c.Op == "delete" {
		r.method = http.MethodDelete
	}
	return keyedWrite{r, wanted, []watchChange{c}}
}

// txnWrite returns a transaction that makes the changes if the key named by absent doesn't exist. If the key
// exists, the transaction reads it when orElse is set, and fails otherwise.
func txnWrite(name, absent string, orElse bool, changes ...watchChange) keyedWrite {
	body := txnBody{Namespace: namespace, If: []map[string]any{{"key": absent, "exists": false}}}
	for _, c := range changes {
		step := txnStep{Op: c.Op, Key: c.Key}
		if c.Op == "put" {
			step.Text = &c.Text
		}
		body.Then = append(body.Then, step)
	}
	if orElse {
		body.Else = []txnStep{{Op: "get", Key: absent}}
	}
	r := request{method: http.MethodPost, txn: true, key: absent, value: body.text(), idempotency: name}
	return keyedWrite{r, []int{http.StatusOK}, changes}
}

// sendWithRetries sends a write until it gets a definite response, which it records. Then it repeats the write
// up to twice, and requires the same response. ok is false if a response was wrong or none came.
func (l *keyedLoad) sendWithRetries(w keyedWrite) (first apiResponse, ok bool) {
	again := 0 // The number of definite responses still to collect.
	unknown := false
	for attempt, deadline := 0, time.Now().Add(waitTimeout); time.Now().Before(deadline); attempt++ {
		// The timeout grows, so that the write succeeds even on a slow machine.
		w.timeout = 2*time.Millisecond + rand.N(30*time.Millisecond)*time.Duration(1+attempt)
		n := l.cluster.random()
		a := l.cluster.do(n, w.request)
		l.count(attempt, unknown)
		unknown = (a.status == 0 && !a.undelivered) || (a.problem != nil && a.problem.Outcome == "unknown")
		switch violation := w.checkResponse(a, first); {
		case violation != "":
			l.addViolation("%s %s, key %q, attempt %d at node %s: %s: %v; before: %v",
				w.method, w.key, w.idempotency, attempt, n.name, violation, a, first)
			return a, false
		case a.status == 0 || needsRetry(a):
			time.Sleep(rand.N(5 * time.Millisecond))
			continue
		case first.status == 0:
			first, again = a, 1+rand.N(3)
			l.recordResult(w, a)
		}
		if again--; again == 0 {
			return first, true
		}
	}
	if first.status != 0 { // Only the repetitions timed out, because the cluster is down.
		return first, true
	}
	l.addViolation("%s %s, key %q: not answered within %v", w.method, w.key, w.idempotency, waitTimeout)
	return first, false
}

// needsRetry reports whether a response is a 503 or 504, which doesn't give the write's result.
func needsRetry(a apiResponse) bool {
	return a.status == http.StatusServiceUnavailable || a.status == http.StatusGatewayTimeout
}

// checkResponse returns what is wrong with a response to the write, or "". first is the write's earlier definite
// response, if any.
func (w keyedWrite) checkResponse(a, first apiResponse) (violation string) {
	switch {
	case a.status == 0 || needsRetry(a):
		return ""
	case a.err != nil:
		return "malformed response"
	case !slices.Contains(w.wanted, a.status):
		return "unexpected status"
	case first.status != 0 && !sameResult(a, first):
		return "the response differs from the first one"
	}
	return ""
}

// sameResult reports whether a retry got the same result as the first attempt. It ignores the revision header of
// an error response, which is the store's current revision. The revision of the decision is in the error's text.
func sameResult(a, first apiResponse) bool {
	if a.problem != nil && first.problem != nil {
		return a.status == first.status && a.etag == first.etag && *a.problem == *first.problem
	}
	return a.problem == first.problem && a.status == first.status && a.etag == first.etag &&
		a.revision == first.revision && a.value == first.value
}

// lastWrite returns a write of a key under the prefix that no client uses.
func lastWrite(prefix string) keyedWrite {
	c := watchChange{Op: "put", Key: prefix + "last", Text: "the last"}
	return singleKeyWrite("the last under "+prefix, c, request{}, http.StatusCreated)
}

func (l *keyedLoad) count(attempt int, unknown bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent++
	if attempt > 0 {
		l.repeated++
	}
	if unknown {
		l.afterUnknown++
	}
}

func (l *keyedLoad) addViolation(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.violations = append(l.violations, fmt.Sprintf(format, args...))
}

// recordResult records a write's response, and checks that no other write has its revision.
func (l *keyedLoad) recordResult(w keyedWrite, a apiResponse) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.results = append(l.results, completedWrite{w, a, time.Now()})
	if a.status == http.StatusPreconditionFailed || (w.txn && strings.HasPrefix(a.value, `{"succeeded":false,`)) {
		l.refused++
		return
	}
	if w.txn {
		l.transactions++
	}
	if other, twice := l.commits[a.revision]; twice {
		l.violations = append(l.violations,
			fmt.Sprintf("two writes have revision %d: %s and %s", a.revision, other.idempotency, w.idempotency))
	}
	l.commits[a.revision] = w
}

// repetitions returns the number of retries so far.
func (l *keyedLoad) repetitions() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.repeated
}

// awaitRepetitions waits until the clients have sent this many more retries.
func (l *keyedLoad) awaitRepetitions(more int) {
	l.t.Helper()
	target := l.repetitions() + more
	await(l.t, fmt.Sprintf("%d more requests are repeated", more), func() error {
		l.failOnViolations()
		if count := l.repetitions(); count < target {
			return fmt.Errorf("%d are missing", target-count)
		}
		return nil
	})
}

// failOnViolations ends the test if a client has seen a wrong response.
func (l *keyedLoad) failOnViolations() {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.violations) > 0 {
		l.t.Fatalf("%d responses violate exactly-once writes; the first ones:\n%s",
			len(l.violations), strings.Join(l.violations[:min(len(l.violations), violationsShown)], "\n"))
	}
}

// finish stops the clients and checks that each write was applied once. Every revision of the store must be one
// of the writes, and a watch at each member must deliver them as they were acknowledged.
func (l *keyedLoad) finish(t *testing.T) {
	t.Helper()
	l.end()
	l.resendOldWrites()
	l.failOnViolations()
	l.cluster.awaitAgreement()
	view, err := l.cluster.view(l.cluster.random())
	if err != nil {
		t.Fatal(err)
	}
	if made := view.Revision - l.base; made != uint64(len(l.commits)) {
		t.Errorf("%d writes made %d revisions", len(l.commits), made)
	}
	for revision := l.base + 1; revision <= view.Revision; revision++ {
		if _, known := l.commits[revision]; !known {
			t.Errorf("revision %d is not the answer to any write", revision)
		}
	}
	for _, n := range l.cluster.nodes {
		w := &watcher{cluster: l.cluster, nodes: []*node{n}, from: l.base}
		w.finishAt(view.Revision)
		w.run()
		w.check(t, l)
	}
}

// The store keeps the results of idempotent writes for at least ten minutes. At the end, the test resends up to
// resendCount writes that are at most resendMaxAge old.
const (
	resendCount  = 100
	resendMaxAge = 5 * time.Minute
)

// resendOldWrites resends a sample of completed writes, and requires the same results. Most members have
// restarted since then.
func (l *keyedLoad) resendOldWrites() {
	l.t.Helper()
	recent := slices.DeleteFunc(slices.Clone(l.results), func(a completedWrite) bool {
		return time.Since(a.at) > resendMaxAge
	})
	rand.Shuffle(len(recent), func(i, j int) { recent[i], recent[j] = recent[j], recent[i] })
	for _, one := range recent[:min(len(recent), resendCount)] {
		await(l.t, "an answer is given again", func() error {
			one.timeout = requestTimeout
			n := l.cluster.random()
			a := l.cluster.do(n, one.request)
			l.count(1, false)
			if violation := one.checkResponse(a, one.response); violation != "" {
				l.addViolation("%s %s, key %q, asked at node %s in the end: %s: %v; before: %v",
					one.method, one.key, one.idempotency, n.name, violation, a, one.response)
			} else if a.status == 0 || needsRetry(a) {
				return errors.New(a.String())
			}
			return nil
		})
	}
}

// events returns the events that a watch from l.base must deliver. A transaction's changes are in the order of
// its operations.
func (l *keyedLoad) events() []watchEvent {
	l.mu.Lock()
	defer l.mu.Unlock()
	live := map[string]watchChange{}
	var events []watchEvent
	for _, revision := range slices.Sorted(maps.Keys(l.commits)) {
		var changes []watchChange
		for _, c := range l.commits[revision].changes {
			c.Revision = revision
			if before, existed := live[c.Key]; c.Op == "put" {
				c.CreateRevision, c.Version = revision, 1
				if existed {
					c.CreateRevision, c.Version = before.CreateRevision, before.Version+1
				}
				live[c.Key] = c
			} else {
				delete(live, c.Key)
			}
			changes = append(changes, c)
		}
		events = append(events, watchEvent{revision: revision, changes: changes})
	}
	return events
}

// summary returns the load's counts as one line.
func (l *keyedLoad) summary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%d writes in %d requests, %d of them repeated, %d of those after an attempt of unknown outcome; "+
		"%d revisions, of which %d of several keys, and %d failed conditions, each once; all answers to a key equal",
		len(l.results), l.sent, l.repeated, l.afterUnknown, len(l.commits), l.transactions, l.refused)
}
