package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAMemberWithoutALeaderIsReadyOnlyIfTheQuorumAppearsLost(t *testing.T) {
	type replies = map[raft.MemberID]wire.Gossip
	for _, c := range []struct {
		name, address string
		answers       replies
		waited        time.Duration
		ready         bool
	}{
		{"a peer has a leader", "pod:1", replies{2: {Process: 1, HasLeader: true}}, time.Hour, false},
		{"a majority has none", "pod:1", replies{2: {Process: 1}}, leaderWaitTimeout, true},
		{"DNS may be stale", "pod:1", nil, 35 * time.Second, false},
		{"DNS caches have expired", "pod:1", nil, staleDNSTimeout, true},
		{"no DNS is involved", "10.0.0.1:1", nil, leaderWaitTimeout, true},
	} {
		m := raft.Membership{Voters: []raft.MemberID{1, 2, 3}}
		for _, id := range m.Voters {
			m.Members = append(m.Members, raft.Member{ID: id, Name: id.String(), Address: c.address})
		}
		if reason := isolationReason(1, &m, c.answers, c.waited); (reason == "") != c.ready {
			t.Errorf("%s: reason %q, want ready=%v", c.name, reason, c.ready)
		}
	}
}

func TestAMemberThatTheLeaderCannotReachIsUnreadyUntilTheQuorumIsLost(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.runReady()
	c.stop(0)
	unreachable := fmt.Sprint("127.0.0.1:", freePort(t))
	c.editOptions = func(_ int, o *Options) { o.Peer = unreachable }
	c.start(0)
	defer c.stop(0)
	c.await(0, 2, "/readyz", http.StatusServiceUnavailable, "has a leader, but")
	c.stop(1)
	c.stop(2)
	c.await(0, 2, "/readyz", http.StatusOK, "")
	c.await(0, 0, "/v1/kv/test/key?consistency=local", http.StatusNotFound, "")
}
