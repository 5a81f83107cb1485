package node

import (
	"bytes"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// never is a period that doesn't end during a test.
const never = time.Duration(math.MaxInt64)

// awaitRepair waits until a node serves the right value again, and no node reports a disagreement.
func (c *testCluster) awaitRepair(bad int) {
	c.t.Helper()
	c.await(bad, 0, "/v1/kv/test/key?consistency=local", http.StatusOK, "right")
	for i := range 3 {
		c.awaitStatus(i, "is ready and reports no disagreement", func(s *admin.Status) bool {
			return s.Ready && s.DisagreementIndex == 0
		})
	}
}

func TestIdleHashFindsWrongReplay(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	var tampers atomic.Bool
	c.editOptions = func(_ int, o *Options) {
		o.hashPeriod = 100 * time.Millisecond
		o.checksumPeriod = never
		if tampers.Load() {
			o.commandOf = func(e *raft.Entry) []byte {
				return bytes.ReplaceAll(commandOf(e), []byte("right"), []byte("wrong"))
			}
		}
	}
	c.startAll()
	bad := (c.leader() + 1) % 3
	c.put(bad, "key", "right")
	c.stop(bad)
	tampers.Store(true)
	c.start(bad)
	c.await(bad, 2, "/metrics", http.StatusOK, "\nconclave_raft_parked_total 1\n")
	c.awaitRepair(bad)
	for i := range 3 {
		c.stop(i)
	}
}

// flipBit corrupts a running node's memory. Like faulty RAM, it takes no lock.
//
//go:norace
func flipBit(value []byte) { value[0] ^= 1 }

func TestChecksumFindsFlippedBitInIdleStore(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	var states [3]atomic.Pointer[config.State]
	c.editOptions = func(i int, o *Options) {
		o.hashPeriod = 50 * time.Millisecond
		o.checksumPeriod = 200 * time.Millisecond
		o.onState = states[i].Store
	}
	c.startAll()
	leader := c.leader()
	follower := (leader + 1) % 3
	c.put(follower, "key", "right")
	// The follower's second repair is at the index of its own snapshot.
	for _, bad := range []int{follower, follower, leader} {
		c.awaitRepair(bad)
		before := c.status(bad)
		flipBit(states[bad].Load().View().Get("test", "key").Value)
		c.awaitRepair(bad)
		after := c.status(bad)
		if after.Term == before.Term && after.LastIndex != before.LastIndex {
			t.Errorf("last index after the repair: got %d, want %d", after.LastIndex, before.LastIndex)
		}
	}
	for i, want := range map[int]string{follower: "2", leader: "1", (leader + 2) % 3: "0"} {
		c.await(i, 2, "/metrics", http.StatusOK, "\nconclave_raft_parked_total "+want+"\n")
		c.stop(i)
	}
}

func TestChecksumAgreesAcrossRestarts(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.editOptions = func(i int, o *Options) {
		o.hashPeriod = 20 * time.Millisecond
		o.checksumPeriod = 50 * time.Millisecond
		o.SnapshotEntries = 300 + 500*i // Each member starts from another snapshot.
	}
	c.startAll()
	for restarted := range 3 {
		c.fill(restarted)
		c.stop(restarted)
		c.start(restarted)
		c.await(restarted, 2, "/readyz", http.StatusOK, "")
		time.Sleep(2 * time.Second) // Members resend their checksums every 1.2 s.
		for i := range 3 {
			_, metrics := sendRequest(t, http.MethodGet, "http://"+c.at(i, 2)+"/metrics", "")
			for _, want := range []string{"conclave_raft_parked_total 0", "conclave_raft_disagreement_index 0"} {
				if !strings.Contains(metrics, "\n"+want+"\n") {
					t.Errorf("node %d: got the status %+v, want %s", i, c.status(i), want)
				}
			}
		}
	}
	for i := range 3 {
		c.stop(i)
	}
}

func TestChecksumOfReplacedStateIsDropped(t *testing.T) {
	for replaced, want := range map[bool]int{false: 1, true: 0} {
		n := &node{state: config.NewState()}
		n.hashes.init(&n.options)
		n.state.Apply(1, config.Stamp{}, config.Origin{}, nil)
		n.hashes.requestChecksum(n.state)
		snapshot := n.hashes.pendingChecksum()
		checksum, err := n.computeChecksum(t.Context(), snapshot)
		if err != nil {
			t.Fatal(err)
		}
		if replaced {
			n.hashes.reset()
		}
		n.hashes.finishChecksum(snapshot, checksum)
		if got := len(n.hashes.takeUnreported()); got != want {
			t.Errorf("replaced=%t: got %d checksums, want %d", replaced, got, want)
		}
	}
}
