package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// forgottenStatus is the status of a node of an earlier cluster, with the same cluster ID as leaderStatus.
func forgottenStatus() admin.Status {
	return admin.Status{
		Name: "cfg-2", MemberID: "00000000000000f2", ClusterID: "3f0c", State: admin.StateRunning, Role: "PreCandidate",
		Members: []admin.Member{{MemberID: "00000000000000f1"}, {MemberID: "00000000000000f2"}},
	}
}

// verifiedNode returns a node whose verification reports one hash at index 1.
func verifiedNode(status admin.Status, hash string) *opsNode {
	return &opsNode{status: status, answer: func(*opsNode, string) (int, any) {
		return http.StatusOK, admin.Verification{StateHashes: []admin.StateHash{{Index: 1, Hash: hash}}}
	}}
}

func TestVerifyFailsForTwoClusters(t *testing.T) {
	otherID := leaderStatus()
	otherID.ClusterID = "77aa"
	// A new learner has replayed only a membership whose members have all been replaced.
	replaying := forgottenStatus()
	replaying.MemberID = "000000000000000c"
	waiting := admin.Status{MemberID: "000000000000000d", ClusterID: "3f0c", State: admin.StateAwaitingAdd}
	for name, test := range map[string]struct {
		second *opsNode
		status int
		want   string
	}{
		"another ID":           {verifiedNode(otherID, "aa"), exitFailure, "but NODE-1 to cluster 77aa"},
		"the same ID":          {verifiedNode(forgottenStatus(), "aa"), exitFailure, "share no member"},
		"different states":     {verifiedNode(forgottenStatus(), "bb"), exitFailure, "State: NOT COMPARED"},
		"a replaying learner":  {verifiedNode(replaying, "aa"), exitOK, "State: the same"},
		"a node not yet added": {verifiedNode(waiting, "aa"), exitOK, "State: the same"},
	} {
		got := runMembers(t, []*opsNode{verifiedNode(leaderStatus(), "aa"), test.second}, "verify")
		if got.status != test.status || !strings.Contains(got.out, test.want) {
			t.Errorf("%s: members verify = %d, %q, want %d and %q", name, got.status, got.out, test.status, test.want)
		}
	}
}

func TestMembersListWarnsOfForgottenNode(t *testing.T) {
	peers := []admin.UnknownPeer{{MemberID: "00000000000000f2", Name: "cfg-2", Address: "cfg-2:8401"}}
	follower := followerStatus()
	follower.UnknownPeers = peers
	second := followerStatus()
	second.UnknownPeers = peers
	got := runMembers(t, []*opsNode{{status: follower}, {status: second}, {status: forgottenStatus()}}, "list")
	for _, want := range []string{"share no member", `refuses node "cfg-2" at "cfg-2:8401"`} {
		if got.status != exitOK || strings.Count(got.out, want) != 1 {
			t.Errorf("members list = %d, %q, want %d and %q once", got.status, got.out, exitOK, want)
		}
	}
}

func TestMembersChangeWithForgottenNodeInOps(t *testing.T) {
	unreadyLeader := forgottenStatus()
	unreadyLeader.Role = "Leader"
	for name, test := range map[string]struct {
		forgotten       admin.Status
		status, changes int
	}{
		"it has no quorum": {forgottenStatus(), exitOK, 1},
		"it leads":         {unreadyLeader, exitFailure, 0},
	} {
		forgotten := &opsNode{status: test.forgotten, answer: acceptChange}
		leader := &opsNode{status: leaderStatus(), answer: acceptChange}
		got := runMembers(t, []*opsNode{forgotten, leader}, "add", "000000000000000d", "cfg-3", "cfg-3:8401")
		if got.status != test.status || len(leader.requests) != test.changes || len(forgotten.requests) != 0 {
			t.Errorf("%s: members add = %d, %q, with %q at the leader and %q at the forgotten node, want %d, %d changes and none",
				name, got.status, got.out, leader.requests, forgotten.requests, test.status, test.changes)
		}
	}
}
