//go:build linux

package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The tests in this file fill a store of the production sample's size, and check what it keeps.

const (
	sampleStoreBytes = 64 << 20
	agedServices     = 200
)

var (
	sampleStore      = sizing.Store{QuotaBytes: sampleStoreBytes, HistoryBytes: sampleStoreBytes}
	agedEnvironments = []string{"dev", "staging", "prod"}
)

// storeUsage is the response of /v1/usage?parts=1.
type storeUsage struct {
	client.Usage
	Parts client.UsageParts
}

// usage returns the store's usage.
func (c *cluster) usage() (usage storeUsage) {
	c.t.Helper()
	mustSucceed(c.t, json.Unmarshal([]byte(c.callAsAdmin("GET /v1/usage?parts=1", "").value), &usage))
	return usage
}

func (u storeUsage) String() string {
	return fmt.Sprintf("%d MiB live with %d of releases, and %d MiB of history with %d of archive", u.Bytes>>20,
		u.Parts.ReleaseBytes>>20, u.HistoryBytes>>20, u.Parts.ArchiveBytes>>20)
}

// writeUnlessFull sends a write until it succeeds or the quota refuses it. Any goroutine may call it.
func (c *cluster) writeUnlessFull(line, body string) (a apiResponse, refused bool, err error) {
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(100 * time.Millisecond) {
		a = c.call(c.random(), apiCall{token: adminToken, line: line, body: body})
		switch {
		case succeeded(a):
			return a, false, nil
		case a.problem != nil && a.problem.Code == "quota_exceeded":
			return a, true, nil
		case a.status == http.StatusBadRequest || time.Now().After(deadline):
			return a, false, fmt.Errorf("%s: %.500s", line, a)
		}
	}
}

// agedFleet is a set of services, each with its own namespace, one file of 25 KB and three channels.
type agedFleet struct {
	*cluster
	round int
	// lastWrites holds the revision of each service's last write.
	lastWrites [agedServices]uint64
}

func (f *agedFleet) eachService(do func(service int, namespace string) error) {
	f.t.Helper()
	var group errgroup.Group
	group.SetLimit(16)
	for service := range agedServices {
		group.Go(func() error { return do(service, fmt.Sprint("service-", service)) })
	}
	mustSucceed(f.t, group.Wait())
}

func agedFile(round int) string { return `"` + numbered(round, 25_000) + `"` }

// deploy changes every service's file, and rolls it out to some environments. It returns the number of refusals.
func (f *agedFleet) deploy(environments ...string) int64 {
	f.t.Helper()
	f.round++
	var refusals atomic.Int64
	f.eachService(func(service int, namespace string) error {
		written, refused, err := f.writeUnlessFull("PUT /v1/kv/"+namespace+"/app", agedFile(f.round))
		if err != nil || refused {
			return fmt.Errorf("write the file of %s: %v, %w", namespace, written, err)
		}
		f.lastWrites[service] = written.revision
		for _, environment := range environments {
			_, refused, err := f.writeUnlessFull("POST /v1/rollouts/"+namespace+"/"+environment, `{"action":"start","now":true}`)
			if err != nil {
				return err
			}
			if refused {
				refusals.Add(1)
			}
		}
		return nil
	})
	return refusals.Load()
}

// nameReleases saves each service's keys once for each environment, and reports whether the quota refused any.
func (f *agedFleet) nameReleases() bool {
	var isFull atomic.Bool
	f.eachService(func(_ int, namespace string) error {
		for _, environment := range agedEnvironments {
			line := fmt.Sprintf("PUT /v1/releases/%s/%s-v%d", namespace, environment, f.round)
			_, refused, err := f.writeUnlessFull(line, `{"prefix":""}`)
			if err != nil {
				return err
			}
			if refused {
				isFull.Store(true)
			}
		}
		return nil
	})
	return isFull.Load()
}

// fill fills the quota with releases, and then history with writes. It returns how many rollouts the full store
// refuses. The releases have names, because a rollout makes room by deleting generated releases.
func (f *agedFleet) fill() (refusals int64) {
	f.eachService(func(_ int, namespace string) error {
		for _, environment := range agedEnvironments {
			if _, _, err := f.writeUnlessFull("PUT /v1/channels/"+namespace+"/"+environment, `{"prefix":""}`); err != nil {
				return err
			}
		}
		return nil
	})
	f.deploy(agedEnvironments...)
	for !f.nameReleases() {
		if f.round == 10 {
			f.t.Fatalf("ten rounds of releases haven't filled the quota: %v", f.usage())
		}
		f.deploy()
	}
	refusals = f.deploy(agedEnvironments...)
	if refusals == 0 {
		f.t.Fatalf("the full store refused no rollout: %v", f.usage())
	}
	for f.usage().OldestRevision == 0 {
		f.deploy()
	}
	return refusals
}

func TestAgedClusterIsRaisedAndDeploysAgain(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 3, tokenFile(t)...)
	c.startReleasedAt(t, feature.RetentionLevel-1)
	c.resizeStore(sampleStore)
	// This key reserves room for the keys of the load.
	c.callAsAdmin("PUT /v1/kv/reserve/k", `"`+numbered(0, 100_000)+`"`)
	fleet := &agedFleet{cluster: c}
	refusals := fleet.fill()
	full := c.usage()
	c.callAsAdmin("DELETE /v1/kv/reserve/k", "")

	l := startLoad(t, c, requestTimeout)
	for _, n := range c.nodes {
		l.awaitWrites(20)
		n.restartAs(nodeBinary(t))
	}
	l.awaitWrites(20)
	raised := c.usage()
	for range 3 {
		if got := fleet.deploy(agedEnvironments...); got > 0 {
			t.Fatalf("the quota refused %d rollouts after the raise, want none: %v", got, c.usage())
		}
	}
	l.finish(t)

	// One service floods history, and takes its own last change out of the journal.
	for i := range 16 {
		c.callAsAdmin("PUT /v1/kv/service-0/flood", `"`+numbered(i, 1<<20)+`"`)
	}
	beforeLastWrite := apiCall{line: fmt.Sprint("GET /v1/keys/service-0?revision=", fleet.lastWrites[0]-1)}
	if a := c.awaitCall(beforeLastWrite); a.status != http.StatusGone {
		t.Errorf("a listing before the flood = %.200s, want 410", a)
	}
	fleet.eachService(func(service int, namespace string) error {
		revert := fmt.Sprintf(`{"revision":%d}`, fleet.lastWrites[service])
		a, _, err := c.writeUnlessFull("POST /v1/revert/"+namespace, revert)
		got := c.call(c.random(), apiCall{line: "GET /v1/kv/" + namespace + "/app"})
		if err != nil || got.value != agedFile(fleet.round-1) {
			return fmt.Errorf("revert in %s = %v, and the value is %.20s, want that of round %d", namespace, a, got.value,
				fleet.round-1)
		}
		return nil
	})
	c.expectSameStateHash()
	t.Logf("EVIDENCE aged upgrade: level 8 refused %d rollouts with %d MiB live and %d of history; after the raise %v; "+
		"after 1,800 rollouts and 200 reverts %v; meanwhile %s", refusals, full.Bytes>>20, full.HistoryBytes>>20, raised,
		c.usage(), l.recorder.summary())
}

// Tiny keys take the most memory for their charge. They fill the live keys, releases that share nothing, the archive
// and the journal.
func TestMemoryHoldsAFullArchive(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 3, tokenFile(t)...)
	for _, n := range c.nodes {
		n.limitMemory(512 << 20)
	}
	c.start()
	c.awaitReady()
	c.resizeStore(sampleStore)
	const folders, keysPerFolder = 20, 10_000
	writeFolder := func(folder int, value string) {
		for first := 0; first < keysPerFolder; first += 1000 {
			key := func(i int) string { return fmt.Sprintf("%d/%d", folder, first+i) }
			c.callAsAdmin("POST /v1/txn", putAll("tiny", 1000, key, value))
		}
	}
	c.expectSurvival(func() string {
		for folder := range folders {
			writeFolder(folder, "1")
			c.callAsAdmin(fmt.Sprint("PUT /v1/releases/tiny/v", folder), fmt.Sprintf(`{"prefix":"%d/"}`, folder))
		}
		for _, value := range []string{"2", "3"} {
			for folder := range folders {
				writeFolder(folder, value)
			}
		}
		return "tiny keys: " + c.usage().String()
	})
	expectFull := func() storeUsage {
		usage := c.usage()
		isFull := func(bytes, limit int64) bool { return bytes > limit*9/10 }
		if !isFull(usage.Bytes, sampleStoreBytes) || !isFull(usage.HistoryBytes, sampleStoreBytes) ||
			!isFull(usage.Parts.ArchiveBytes, sampleStoreBytes/2) {
			t.Errorf("the store has %v, want a full quota, history and archive", usage)
		}
		return usage
	}
	expectFull()
	c.expectSurvival(func() string {
		c.catchUpBySnapshot(func() { writeFolder(0, "4") })
		return fmt.Sprint("restart and catch-up by snapshot: ", expectFull())
	})
}

// catchUpBySnapshot kills the last node, and calls write until the others have compacted the entries that it lacks.
// The restarted node then loads a peer's snapshot while it holds its own state.
func (c *cluster) catchUpBySnapshot(write func()) {
	down := c.nodes[len(c.nodes)-1]
	others := c.without(down.name)
	cli := newPurgeCLI(c)
	cli.on(down).expect(0, "", "members", "snapshot", "--timeout", "2m")
	down.kill()
	missed := c.awaitLeader(others).metric(c.t, "conclave_raft_last_index") + 1
	for _, n := range others {
		for round := 0; n.metric(c.t, "conclave_raft_first_index") <= missed; round++ {
			if round == 10 {
				c.t.Fatalf("node %s still has index %v after ten snapshots", n.name, missed)
			}
			write()
			cli.on(n).expect(0, "", "members", "snapshot", "--timeout", "2m")
		}
	}
	down.start()
	down.awaitReady()
	await(c.t, "the member catches up by a snapshot", func() error {
		if down.metric(c.t, "conclave_snapshots_received_total") == 0 {
			return errors.New("it has received none")
		}
		if a := c.call(down, apiCall{line: "GET /v1/usage"}); !succeeded(a) {
			return errors.New(a.String())
		}
		return nil
	})
}

func TestPurgedArchiveIsInNoFileAndNoLaterBackup(t *testing.T) {
	tier.Long(t)
	const marker = "marker-5b1e07c4d2"
	c := startCluster(t, 3, tokenFile(t)...)
	cli := newPurgeCLI(c)
	cli.expect(0, "", "settings", "set", "--history-age", "1ms", "--history-revisions", "1", "--history-versions", "3")
	leaked := c.callAsAdmin("PUT /v1/kv/pay/db", `"`+marker+`"`).revision
	rotation := apiCall{adminToken, "PUT /v1/kv/pay/db", `"rotated"`, map[string]string{"Conclave-Reason": marker}}
	rotated := c.awaitCall(rotation).revision
	await(t, "only the archive has the value", func() error {
		c.callAsAdmin("PUT /v1/kv/other/k", "1")
		if oldest := c.usage().OldestRevision; oldest < rotated {
			return fmt.Errorf("history starts at revision %d, want at least %d", oldest, rotated)
		}
		return nil
	})
	expectReplies := func(wantMarker bool) {
		t.Helper()
		for _, n := range c.nodes {
			for _, call := range []apiCall{
				{line: fmt.Sprint("GET /v1/kv/pay/db?revision=", leaked)},
				{line: "GET /v1/history/pay/db"},
				{line: "GET /v1/keys/pay?values=1&times=1"},
				{line: "POST /v1/revert/pay?dry-run=1", body: fmt.Sprintf(`{"revision":%d}`, rotated)},
			} {
				if a := c.call(n, call); a.status == 0 || strings.Contains(a.value, marker) != wantMarker {
					t.Errorf("%s at node %s = %v, want the marker: %t", call.line, n.name, a, wantMarker)
				}
			}
		}
	}
	expectReplies(true)
	requireMarker(t, cli, marker)

	cli.expect(0, "rewritten", "purge", "pay", "--admin", "--key", "db", "--yes")
	expectReplies(false)
	for _, n := range c.nodes {
		if found := filesHolding(t, marker, n); len(found) > 0 || backupHolds(c, n, marker) {
			t.Errorf("the marker is in the backup of node %s, or in %v", n.name, found)
		}
	}
}
