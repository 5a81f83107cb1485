package node

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/internal/node/member/peers"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestIsUnknownPeer(t *testing.T) {
	const self = 1
	three := []raft.Member{{ID: self}, {ID: 2}, {ID: 3}}
	for name, test := range map[string]struct {
		from, to raft.MemberID
		members  []raft.Member
		want     bool
	}{
		"another cluster":         {8, 9, three, true},
		"stale IP of a member":    {8, 2, three, false},
		"own peer":                {2, 9, three, false},
		"no expected member":      {8, raft.NoMember, three, false},
		"waiting to be added":     {8, 9, nil, false},
		"replaying an old config": {8, 9, three[1:], false},
	} {
		if got := isUnknownPeer(wire.Hello{From: test.from, To: test.to}, test.members, self); got != test.want {
			t.Errorf("%s: isUnknownPeer = %t, want %t", name, got, test.want)
		}
	}
}

func TestRevealsDuplicate(t *testing.T) {
	one := raft.NewMembership(raft.Member{ID: 1})
	two := raft.NewMembership(raft.Member{ID: 1}, raft.Member{ID: 2})
	for name, test := range map[string]struct {
		from, to   raft.MemberID
		index      raft.Index
		membership raft.Membership
		want       bool
	}{
		"sole initial member":        {8, 9, 1, one, true},
		"two initial members":        {8, 9, 1, two, false},
		"sole member after removals": {8, 9, 5, one, false},
		"self-probe of a moved node": {9, 9, 1, one, false},
	} {
		current := raft.MembershipAt{Index: test.index, Membership: test.membership}
		if got := revealsDuplicate(wire.Hello{From: test.from, To: test.to}, current); got != test.want {
			t.Errorf("%s: revealsDuplicate = %t, want %t", name, got, test.want)
		}
	}
}

// newSoleMemberCluster returns a cluster in which node 0 is the only initial member.
func newSoleMemberCluster(t *testing.T) *testCluster {
	t.Helper()
	c := newTestCluster(t)
	c.editOptions = func(_ int, o *Options) { o.InitialPeers = o.InitialPeers[:1] }
	return c
}

// markerPath returns the path of the duplicate marker of node i.
func (c *testCluster) markerPath(i int) string {
	c.t.Helper()
	identity, err := badgerlog.ReadIdentity(c.dir(i))
	if err != nil {
		c.t.Fatal(err)
	}
	return duplicateMarker(c.dir(i), identity)
}

func TestConcurrentHandshakesWriteOneMarker(t *testing.T) {
	c := newSoleMemberCluster(t)
	const handshakes = 16
	n := &node{
		options: c.options(0).withDefaults(), replicator: &replicator.Replicator{}, failure: make(chan error, handshakes),
	}
	n.metrics = newMetrics(n)
	n.purger = &disk.Purger{}
	if err := n.openDataDir(); err != nil {
		t.Fatal(err)
	}
	defer n.log.Close()
	state, err := n.saveFirstMembership(raft.NewMembership(n.self), raft.HardState{})
	if err != nil {
		t.Fatal(err)
	}
	n.network = &peers.Network{}
	running, err := replica.New(n.replicaOptions(state, disk.GuardedLog{Log: n.log}))
	if err != nil {
		t.Fatal(err)
	}
	n.replicator.Replica.Store(running)

	var handlers sync.WaitGroup
	for i := range handshakes {
		handlers.Go(func() { n.handleWrongMember(wire.Hello{From: 8, To: 10, Name: fmt.Sprint("peer-", i)}) })
	}
	handlers.Wait()
	if got := len(n.failure); got != 1 {
		t.Fatalf("%d handshakes reported %d fatal errors, want 1", handshakes, got)
	}
	evidence, err := os.ReadFile(c.markerPath(0))
	if err != nil {
		t.Fatal(err)
	}
	want := strings.TrimSpace(string(evidence)) + ": " + duplicateError(c.dir(0), n.identity).Error()
	if got := <-n.failure; got.Error() != want {
		t.Errorf("fatal error = %q, want %q", got, want)
	}
}

func TestMarkerKeepsSoleMemberDown(t *testing.T) {
	c := newSoleMemberCluster(t)
	c.start(0)
	c.await(0, 2, "/readyz", http.StatusOK, "")
	c.put(0, "key", "kept")
	c.stop(0)
	if err := os.WriteFile(c.markerPath(0), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err := Run(t.Context(), c.options(0), func(Addresses) { t.Fatal("the node started despite its marker") })
	if err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Fatalf("Run = %v, want an error with %q", err, "already exists")
	}
	if err := os.Remove(c.markerPath(0)); err != nil {
		t.Fatal(err)
	}
	c.start(0)
	c.await(0, 0, "/v1/kv/test/key", http.StatusOK, "kept")
	c.stop(0)
}

// Release 0.6.0 wrote the marker in clusters of several members too.
func TestMarkerIsDeletedInLargerCluster(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.startAll()
	c.put(0, "key", "kept")
	for i := range 3 {
		c.stop(i)
		if err := os.WriteFile(c.markerPath(i), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.startAll()
	for i := range 3 {
		c.await(i, 0, "/v1/kv/test/key", http.StatusOK, "kept")
		if _, err := os.Stat(c.markerPath(i)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("Stat of the marker of node %d = %v, want ErrNotExist", i, err)
		}
	}
	for i := range 3 {
		c.stop(i)
	}
}

func TestMajorityOutlivesNodeOfEarlierCluster(t *testing.T) {
	tier.Long(t)
	const forgotten = 2
	c := newTestCluster(t)
	c.startAll()
	for range 5 { // The earlier cluster has the longer log, which would win an election.
		c.put(forgotten, "key", "earlier")
	}
	earlier := c.newMember(forgotten)
	for i := range 3 {
		c.stop(i)
	}
	earlierDir := c.dir(forgotten) + "-earlier"
	err := errors.Join(os.Rename(c.dir(forgotten), earlierDir), os.RemoveAll(c.dir(0)), os.RemoveAll(c.dir(1)))
	if err != nil {
		t.Fatal(err)
	}
	c.startAll()
	c.put(0, "key", "now")
	c.stop(forgotten)
	c.editOptions = func(i int, o *Options) {
		if i == forgotten {
			o.DataDir = earlierDir
		}
	}
	c.start(forgotten)

	wantPeer := admin.UnknownPeer(earlier)
	checkMajority := func() {
		t.Helper()
		for i := range 2 {
			c.awaitStatus(i, "reports the forgotten node", func(s *admin.Status) bool {
				return len(s.UnknownPeers) == 1 && s.UnknownPeers[0] == wantPeer
			})
			c.await(i, 2, "/metrics", http.StatusOK, "\nconclave_unknown_peers 1\n")
			c.put(i, "other", "value")
			c.await(i, 0, "/v1/kv/test/key", http.StatusOK, "now")
		}
	}
	checkMajority()
	// The majority also starts, and elects a leader, while the forgotten node dials it.
	c.stop(0)
	c.stop(1)
	c.start(0)
	c.start(1)
	checkMajority()

	// A member that has lost its quorum turns ready after leaderWaitTimeout. The forgotten node must not.
	c.await(forgotten, 2, "/readyz", http.StatusServiceUnavailable, "n0, n1 belong to another cluster")
	c.await(forgotten, 0, "/v1/kv/test/key?consistency=local", http.StatusOK, "earlier")
	for i := range 3 {
		c.stop(i)
	}
}
