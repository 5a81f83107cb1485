//go:build linux

package process

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
)

// A recorder sends the operations of many clients, and collects them in a history.
type recorder struct {
	began time.Time

	mu      sync.Mutex
	history history.History
	// violations describes the responses that the API's contract doesn't allow.
	violations []string
	// rejected counts the writes that were certainly not applied, and failed the
	// reads that got no answer. Neither is in the history.
	rejected, failed int
	// acknowledged counts the acknowledged writes.
	acknowledged int
}

func newRecorder() *recorder { return &recorder{began: time.Now()} }

// now returns the time since the recording began.
func (r *recorder) now() time.Duration { return time.Since(r.began) }

// requestFor returns the request that performs an operation.
func requestFor(o history.Operation, timeout time.Duration) request {
	r := request{method: http.MethodGet, key: o.Key, query: consistencyQuery(o), timeout: timeout}
	switch o.Kind {
	case history.Txn:
		r = txnRequest(o.Txn)
		r.timeout = timeout
	case history.Put, history.Swap:
		r.method, r.value = http.MethodPut, o.Value
		r.ifMatch, r.ifAbsent = o.ExpectedRevision, o.Kind == history.Swap && o.ExpectedRevision == 0
	case history.Delete:
		r.method = http.MethodDelete
	}
	return r
}

// consistencyQuery returns the query parameters for a read's consistency level.
func consistencyQuery(o history.Operation) string {
	query := "consistency=" + string(o.Level)
	switch o.Level {
	case "":
		return ""
	case history.Session:
		query += "&min-revision=" + strconv.FormatUint(o.ExpectedRevision, 10)
	case history.Bounded:
		query += "&max-staleness=" + o.Bound.String()
	}
	return query
}

// execute sends an operation to a node. It returns the operation with its outcome, and whether it was added to
// the history.
func (r *recorder) execute(c *cluster, n *node, o history.Operation, timeout time.Duration) (history.Operation, bool) {
	o.Start = r.now()
	a := c.do(n, requestFor(o, timeout))
	o.End = r.now()
	violation := setOutcome(&o, a)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case violation != "":
		r.violations = append(r.violations, fmt.Sprintf("%v at node %s: %s: %v", o, n.name, violation, a))
		return o, false
	case o.Outcome == history.Rejected && o.Kind == history.Get:
		r.failed++
		return o, false
	case o.Outcome == history.Rejected:
		r.rejected++
		return o, false
	}
	r.history.Operations = append(r.history.Operations, o)
	if o.Acknowledged() {
		r.acknowledged++
	}
	return o, true
}

// setOutcome fills in the operation's outcome from the response. If the API's contract doesn't allow the
// response, it returns the reason.
func setOutcome(o *history.Operation, a apiResponse) (violation string) {
	if a.undelivered || (o.Kind == history.Get && a.status == 0) {
		o.Outcome = history.Rejected
		return ""
	}
	if a.status == 0 { // The write may have been sent, but no response came.
		o.Outcome = history.Unknown
		return ""
	}
	if a.err != nil {
		return fmt.Sprintf("malformed response: %v", a.err)
	}
	o.Revision = a.revision
	if o.Level != "" {
		o.Age = a.age
	}
	switch {
	case a.status == http.StatusPreconditionFailed && o.Kind == history.Swap:
		o.Outcome, o.Revision = history.Conflict, a.etag
	case a.status == http.StatusPreconditionFailed && o.Kind == history.Txn && len(o.Txn.Else) == 0:
		o.Outcome, o.Revision = history.Conflict, 0
	case a.status == http.StatusOK && o.Kind == history.Txn:
		return setTxnOutcome(o, a)
	case a.problem != nil && a.problem.Code == "key_not_found" && (o.Kind == history.Get || o.Kind == history.Delete):
		o.Outcome, o.Revision, o.StoreRevision = history.Absent, 0, a.revision
	case a.problem != nil:
		return setErrorOutcome(o, a)
	case o.Kind == history.Get && a.status == http.StatusOK:
		o.Outcome, o.Revision, o.StoreRevision, o.Value = history.Done, a.etag, a.revision, a.value
	case o.Kind == history.Txn:
		return "unexpected response"
	case o.Kind == history.Delete && a.status == http.StatusNoContent:
		o.Outcome = history.Done
	case a.status == http.StatusOK || a.status == http.StatusCreated:
		if o.Outcome = history.Done; a.etag != a.revision {
			return "the write's tag is not its revision"
		}
	default:
		return "unexpected response"
	}
	return ""
}

// setErrorOutcome is setOutcome for an error response.
func setErrorOutcome(o *history.Operation, a apiResponse) (violation string) {
	o.Revision = 0
	switch {
	case a.status != http.StatusServiceUnavailable && a.status != http.StatusGatewayTimeout &&
		a.problem.Code != "disk_full":
		return "unexpected error response"
	case a.problem.Outcome == "unknown" && o.Kind == history.Get:
		return "the outcome of a read can't be unknown"
	case a.problem.Outcome == "unknown":
		o.Outcome = history.Unknown
	case a.problem.Outcome == "rejected":
		o.Outcome = history.Rejected
	default:
		return "a refusal without an outcome"
	}
	return ""
}

// check fails the test if a response broke the API's contract, or if the history is inconsistent with a single
// copy of the store.
func (r *recorder) check(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, violation := range r.violations {
		if i == violationsShown {
			t.Errorf("and %d more answers of the kind", len(r.violations)-i)
			break
		}
		t.Error(violation)
	}
	if err := r.history.Check(); err != nil {
		t.Errorf("the clients' history is inconsistent:\n%v", err)
	}
	if t.Failed() {
		r.keep(t)
	}
}

// violationsShown limits how many wrong responses a test prints.
const violationsShown = 10

// keep saves the history in files that outlive the test, and logs their directory.
func (r *recorder) keep(t *testing.T) {
	dir, err := os.MkdirTemp(os.Getenv(artifactsEnv), strings.ReplaceAll(t.Name(), "/", "-")+"-")
	if err == nil {
		err = r.history.Save(dir)
	}
	if err != nil {
		t.Errorf("keep the history: %v", err)
	}
	t.Logf("the history is kept in %s", dir)
}

// count returns how many writes have been acknowledged.
func (r *recorder) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.acknowledged
}

// firstWriteAfter returns the earliest acknowledgement time of the writes that began after a moment, or 0 if
// there is none.
func (r *recorder) firstWriteAfter(moment time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	var first time.Duration
	for _, o := range r.history.Operations {
		if o.Acknowledged() && o.Start >= moment && (first == 0 || o.End < first) {
			first = o.End
		}
	}
	return first
}

// summary returns the counts of operations as one line.
func (r *recorder) summary() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var reads, lenient, transactions, open, conflicts int
	for _, o := range r.history.Operations {
		switch {
		case o.Outcome == history.Unknown:
			open++
		case o.Kind == history.Txn && o.Outcome == history.Done:
			transactions++
		case o.Level != "":
			lenient++
		case o.Kind == history.Get:
			reads++
		case o.Outcome != history.Done:
			conflicts++
		}
	}
	return fmt.Sprintf("%d operations: %d acknowledged writes, %d transactions carried out, %d linear reads, %d session, bounded and local ones, "+
		"%d conflicts and vain deletes, %d writes of unknown outcome; besides %d rejected writes and %d failed reads",
		len(r.history.Operations), r.acknowledged, transactions, reads, lenient, conflicts, open, r.rejected, r.failed)
}

// keys returns the keys that were used, sorted.
func (r *recorder) keys() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	used := map[string]bool{}
	for _, o := range r.history.Operations {
		if o.Kind != history.Txn {
			used[o.Key] = true
			continue
		}
		for _, step := range slices.Concat(o.Txn.Then, o.Txn.Else) {
			used[step.Key] = true
		}
	}
	return slices.Sorted(maps.Keys(used))
}
