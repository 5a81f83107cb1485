package node

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// fill writes enough small values through one node that every state is compared.
func (c *testCluster) fill(through int) {
	c.t.Helper()
	var writers errgroup.Group
	writers.SetLimit(16)
	for n := range entriesPerHash + 1 {
		writers.Go(func() error {
			url := fmt.Sprintf("http://%s/v1/kv/test/fill-%d", c.at(through, 0), n%50)
			code, body := 0, ""
			for range 100 {
				if code, body = sendRequest(c.t, http.MethodPut, url, "x"); code == http.StatusOK || code == http.StatusCreated {
					return nil
				}
				time.Sleep(50 * time.Millisecond)
			}
			return fmt.Errorf("PUT at node %d: %d %s", through, code, body)
		})
	}
	if err := writers.Wait(); err != nil {
		c.t.Fatal(err)
	}
}

// blockSnapshots replaces a node's snapshot directory by a file, so that the node can store no snapshot.
// Without the file, the node would take its data directory for deleted.
func (c *testCluster) blockSnapshots(i int) (back func()) {
	c.t.Helper()
	dir := filepath.Join(c.dir(i), "snapshots")
	if err := os.Rename(dir, dir+".away"); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		c.t.Fatal(err)
	}
	return func() {
		if err := os.Remove(dir); err != nil {
			c.t.Fatal(err)
		}
		if err := os.Rename(dir+".away", dir); err != nil {
			c.t.Fatal(err)
		}
	}
}

// localValue returns the response to a local read of a key.
func (c *testCluster) localValue(i int, key string) string {
	_, body := sendRequest(c.t, http.MethodGet,
		fmt.Sprintf("http://%s/v1/kv/test/%s?consistency=local", c.at(i, 0), key), "")
	return body
}

// One of three nodes applies a command that differs from its log: first a follower, then a leader.
func TestANodeWhoseStateDiffersServesNothingUntilItIsHealed(t *testing.T) {
	tier.Long(t)
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprintf("leader=%t", leads), func(t *testing.T) {
			c := newTestCluster(t)
			var tampers [3]atomic.Bool
			c.editOptions = func(i int, o *Options) {
				// Only the count of entries triggers a comparison, so the wrong value is visible first.
				o.hashPeriod = never
				o.checksumPeriod = never
				o.commandOf = func(e *raft.Entry) []byte {
					command := commandOf(e)
					if tampers[i].Load() {
						return bytes.ReplaceAll(command, []byte("right"), []byte("wrong"))
					}
					return command
				}
			}
			c.startAll()
			bad := c.leader()
			if !leads {
				bad = (bad + 1) % 3
			}
			good := (bad + 1) % 3
			back := c.blockSnapshots(bad)
			tampers[bad].Store(true)
			c.put(good, "key", "right")
			for c.localValue(bad, "key") != "wrong" {
				time.Sleep(10 * time.Millisecond)
			}
			tampers[bad].Store(false)
			c.fill(good)
			c.awaitParked(bad, good)
			c.put(good, "other", "while parked")

			back()
			c.await(bad, 2, "/readyz", http.StatusOK, "")
			if got := c.localValue(bad, "key"); got != "right" {
				t.Errorf("read after the repair = %q, want the majority's value", got)
			}
			if got := c.localValue(bad, "other"); got != "while parked" {
				t.Errorf("read after the repair = %q, want the value written while parked", got)
			}
			c.put(bad, "key", "right again")
			c.awaitEqualStates()
			for i := range 3 {
				c.stop(i)
			}
		})
	}
}

// awaitParked waits until a node is parked, and checks that it reports this everywhere and serves nothing.
func (c *testCluster) awaitParked(bad, good int) {
	c.t.Helper()
	const why = "its state differs from that of the majority"
	c.await(bad, 2, "/readyz", http.StatusServiceUnavailable, "parked: "+why)
	for _, level := range []string{"local", "linear", "session&min-revision=1", "bounded&max-staleness=60s"} {
		url := fmt.Sprintf("http://%s/v1/kv/test/key?consistency=%s", c.at(bad, 0), level)
		if code, body := sendRequest(c.t, http.MethodGet, url, ""); code != http.StatusServiceUnavailable ||
			!strings.Contains(body, `"code":"parked"`) {
			c.t.Errorf("a %s read is answered: %d %s", level, code, body)
		}
	}
	code, body := sendRequest(c.t, http.MethodPut, "http://"+c.at(bad, 0)+"/v1/kv/test/key", "x")
	if code != http.StatusServiceUnavailable || !strings.Contains(body, `"code":"parked"`) ||
		!strings.Contains(body, `"outcome":"rejected"`) {
		c.t.Errorf("a write is answered: %d %s", code, body)
	}
	status := c.awaitStatus(bad, "is parked and follows another", func(s *admin.Status) bool {
		return s.Parked == why && s.Role == raft.Follower.String() && s.Leader != ""
	})
	if status.Ready || status.DisagreementIndex == 0 {
		c.t.Errorf("unexpected status of the parked node: %+v", status)
	}
	if _, body := sendRequest(c.t, http.MethodGet, "http://"+c.at(bad, 2)+"/metrics",
		""); !strings.Contains(body, "\nconclave_raft_parked 1\n") {
		c.t.Error("the metrics don't report the node as parked")
	}
	leader := int(status.Leader[1] - '0')
	c.awaitStatus(leader, "tells that a member is parked", func(s *admin.Status) bool {
		for _, m := range s.Members {
			if m.Name == fmt.Sprint("n", bad) {
				return m.Parked
			}
		}
		return false
	})
	c.await(good, 2, "/readyz", http.StatusOK, "")
}

// awaitEqualStates waits until all nodes have the same hash at the same index.
func (c *testCluster) awaitEqualStates() {
	c.t.Helper()
	for range 200 {
		var last [3]admin.StateHash
		for i := range last {
			hashes := c.status(i).StateHashes
			last[i] = hashes[len(hashes)-1]
		}
		if last[0] == last[1] && last[1] == last[2] {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Fatal("the nodes don't come to the same state")
}
