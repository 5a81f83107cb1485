package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// walkNode is a node that runs: a program on a volume.
type walkNode struct {
	name, memberID string
}

// walkNodes are the nodes of one cluster, as far as an operator sees them, and the
// log that they share. Time is virtual: one second a tick. A write is acknowledged
// once a quorum of the voters has it on their volumes, and whoever leads was
// elected by a quorum of the voters, so that a write can be lost only by what
// happens to volumes. The leader changes the membership as it is told: it doesn't
// refuse to break its quorum, as a real one would.
type walkNodes struct {
	withoutStore
	random *rand.Rand
	// up are the nodes that run, by the address at which they are asked.
	up map[string]walkNode
	// clusterID is that of the cluster once it has formed.
	clusterID string
	members   []admin.Member
	// index is that of the membership's entry. held is how much of the log each
	// volume has, by member ID, and acknowledged how much of it was acknowledged.
	index, acknowledged uint64
	held                map[string]uint64
	// was holds all who have ever been members, heard when each was up at last.
	was   map[string]bool
	heard map[string]int64
	now   int64
	// leader is a member ID, empty while there is none.
	leader string
	term   uint64
	// done are all changes of the membership, and wrong what must never happen.
	done, wrong []string
}

func newWalkNodes(random *rand.Rand) *walkNodes {
	return &walkNodes{
		random: random,
		up:     map[string]walkNode{},
		held:   map[string]uint64{},
		was:    map[string]bool{},
		heard:  map[string]int64{},
	}
}

// voters are the IDs of all voters, and of those that run.
func (n *walkNodes) voters() (all, running []string) {
	for _, member := range n.members {
		if member.Role != roleVoter {
			continue
		}
		all = append(all, member.MemberID)
		if n.runs(member.MemberID) {
			running = append(running, member.MemberID)
		}
	}
	return all, running
}

func (n *walkNodes) runs(memberID string) bool {
	for _, node := range n.up {
		if node.memberID == memberID {
			return true
		}
	}
	return false
}

func (n *walkNodes) at(memberID string) int {
	return slices.IndexFunc(n.members, func(m admin.Member) bool { return m.MemberID == memberID })
}

// form makes the nodes that run the cluster's first voters.
func (n *walkNodes) form(clusterID string) {
	n.clusterID, n.index = clusterID, 1
	for _, url := range slices.Sorted(maps.Keys(n.up)) {
		node := n.up[url]
		n.members = append(n.members, admin.Member{MemberID: node.memberID, Name: node.name, Role: roleVoter})
		n.was[node.memberID], n.held[node.memberID] = true, 1
	}
}

// tick lets a second pass: an election where nobody leads, and writes.
func (n *walkNodes) tick() {
	n.now++
	for _, node := range n.up {
		n.heard[node.memberID] = n.now
	}
	if n.index == 0 {
		return
	}
	all, running := n.voters()
	if len(running) < len(all)/2+1 {
		n.leader = ""
		return
	}
	if !slices.Contains(running, n.leader) {
		slices.Sort(running)
		n.random.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
		n.leader = slices.MaxFunc(running, func(a, b string) int { return int(n.held[a]) - int(n.held[b]) })
		n.term++
		if n.held[n.leader] < n.acknowledged {
			n.wrong = append(n.wrong, fmt.Sprintf("%s leads with %d entries, and %d were acknowledged",
				n.leader, n.held[n.leader], n.acknowledged))
		}
		for id := range n.held { // what the leader hasn't got is no part of the log any more
			n.held[id] = min(n.held[id], n.held[n.leader])
		}
	}
	n.write(all)
}

// write appends to the leader's log. Some members are late.
func (n *walkNodes) write(voters []string) {
	n.held[n.leader] += 3
	for _, member := range n.members {
		if member.MemberID != n.leader && n.runs(member.MemberID) && n.random.IntN(4) > 0 {
			n.held[member.MemberID] = n.held[n.leader]
		}
	}
	var held []uint64
	for _, voter := range voters {
		held = append(held, n.held[voter])
	}
	slices.Sort(held)
	n.acknowledged = max(n.acknowledged, held[(len(held)-1)/2])
}

// Status implements MemberClient.
func (n *walkNodes) Status(_ context.Context, baseURL string, _ Access) (*admin.Status, error) {
	node, ok := n.up[baseURL]
	if !ok {
		return nil, errors.New("connection refused")
	}
	status := &admin.Status{
		Name: node.name, MemberID: node.memberID, ClusterID: n.clusterID, Address: node.name + ":8401", Version: "1.0.0",
		State: admin.StateRunning, Role: "Follower", Ready: true, Term: n.term, ElectionTimeoutMaxMillis: 1000,
		CommitIndex: n.held[node.memberID],
	}
	switch at := n.at(node.memberID); {
	case n.index == 0:
		status.State, status.Role, status.Ready = admin.StateInitial, "", false
	case at < 0 && n.was[node.memberID]:
		status.State, status.Ready = admin.StateRemoved, false
	case at < 0:
		status.State, status.Ready = admin.StateAwaitingAdd, false
	case node.memberID == n.leader:
		n.lead(status)
	case n.leader != "":
		status.Leader = n.members[n.at(n.leader)].Name
	}
	return status, nil
}

// lead fills in what only a leader tells.
func (n *walkNodes) lead(status *admin.Status) {
	status.Role, status.Leader, status.MembershipIndex = roleLeader, status.Name, n.index
	status.CommitIndex = max(n.acknowledged, n.index)
	for _, member := range n.members {
		if heard, ok := n.heard[member.MemberID]; ok {
			member.SinceContactMillis = ptr.To((n.now-heard)*1000 + 10)
		}
		member.MatchIndex = n.held[member.MemberID]
		member.Promotable = member.Role == roleLearner && n.runs(member.MemberID) && n.held[member.MemberID] >= n.acknowledged
		status.Members = append(status.Members, member)
	}
}

// leads refuses what only the leader does.
func (n *walkNodes) leads(baseURL string) error {
	switch node, ok := n.up[baseURL]; {
	case !ok:
		return errors.New("connection refused")
	case node.memberID != n.leader:
		return &admin.Problem{Status: 409, Code: admin.CodeNotLeader, Title: "Only the leader does this"}
	}
	return nil
}

// ChangeMembership implements MemberClient.
func (n *walkNodes) ChangeMembership(_ context.Context, baseURL string, _ Access, change admin.Change) error {
	if err := n.leads(baseURL); err != nil {
		return err
	}
	if change.IfIndex != n.index {
		return &admin.Problem{Status: 412, Code: admin.CodeMembershipChanged, Title: "The membership is another one"}
	}
	at := n.at(change.Member.MemberID)
	switch {
	case change.Kind == admin.AddLearner && at < 0 && !n.was[change.Member.MemberID]:
		n.members = append(n.members, admin.Member{
			MemberID: change.Member.MemberID, Name: change.Member.Name, Address: change.Member.Address, Role: roleLearner})
		at = len(n.members) - 1
		n.was[change.Member.MemberID] = true
	case change.Kind == admin.Promote && at >= 0 && n.members[at].Role == roleLearner &&
		n.held[change.Member.MemberID] >= n.acknowledged:
		n.members[at].Role = roleVoter
	case change.Kind == admin.Remove && at >= 0 && n.members[at].MemberID != n.leader && len(n.members) > 1:
	default:
		return &admin.Problem{
			Status: 409, Code: "refused", Title: "The request is refused", Detail: fmt.Sprintf("%+v", change),
		}
	}
	n.index++
	n.done = append(n.done, fmt.Sprint(change.Kind, " ", n.members[at].Name))
	if change.Kind == admin.Remove {
		n.members = slices.Delete(n.members, at, at+1)
	}
	return nil
}

// TransferLeadership implements MemberClient.
func (n *walkNodes) TransferLeadership(_ context.Context, baseURL string, _ Access, successor string) error {
	if err := n.leads(baseURL); err != nil {
		return err
	}
	if at := n.at(successor); at < 0 || n.members[at].Role != roleVoter || !n.runs(successor) {
		return &admin.Problem{Status: 409, Code: "refused", Title: "It can't lead"}
	}
	n.held[successor] = max(n.held[successor], n.held[n.leader]) // it is sent what it lacks first
	n.leader = successor
	n.term++
	return nil
}

// namesOf are the names of some members, by ID.
func (n *walkNodes) namesOf(ids []string) []string {
	var names []string
	for _, id := range ids {
		names = append(names, n.members[n.at(id)].Name)
	}
	return names
}

var _ MemberClient = (*walkNodes)(nil)

// walkSizes are the numbers of members that a walk asks for, the small ones more
// often.
var walkSizes = []int32{1, 3, 3, 5, 5, v1.MaxReplicas}
