package cluster

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestUnknownPeersAreLimitedAndExpire(t *testing.T) {
	var log strings.Builder
	table := NewUnknownPeers(slog.New(slog.NewTextHandler(&log, nil)))
	start := time.Now()
	for id := range raft.MemberID(2 * maxUnknownPeers) {
		table.Record(wire.Hello{From: id + 1}, start)
	}
	if got := len(table.List(start)); got != maxUnknownPeers {
		t.Errorf("list has %d peers, want %d", got, maxUnknownPeers)
	}

	// A full table still refreshes a listed peer, without another log line.
	table.Record(wire.Hello{From: 1, Name: "running"}, start.Add(time.Second))
	if got := strings.Count(log.String(), "\n"); got != maxUnknownPeers {
		t.Errorf("the log has %d lines, want %d", got, maxUnknownPeers)
	}
	if got := table.List(start.Add(unknownPeerLifetime)); len(got) != 1 || got[0].Name != "running" {
		t.Errorf("list after the lifetime = %v, want only the refreshed peer", got)
	}
}

func TestSupersededReasonNeedsMajority(t *testing.T) {
	var voters []raft.Member
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		voters = append(voters, raft.Member{ID: raft.MemberID(i + 1), Name: name})
	}
	membership := raft.NewMembership(voters...)
	for names, want := range map[string]bool{"": false, "d e": false, "d d e": false, "d e x": false, "c d e": true} {
		var unknown []admin.UnknownPeer
		for name := range strings.FieldsSeq(names) {
			unknown = append(unknown, admin.UnknownPeer{Name: name})
		}
		if got := SupersededReason(&membership, unknown); (got != "") != want {
			t.Errorf("supersededReason with the unknown peers %q = %q, want a reason: %t", names, got, want)
		}
	}
}
