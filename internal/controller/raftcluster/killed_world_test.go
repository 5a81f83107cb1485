package raftcluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// simCluster is an in-memory Kubernetes cluster. Pods take time to start, and each node acts on its volume and
// on the configuration file that it started with. It fails the test on any unsafe action of the operator.
type simCluster struct {
	withoutStore
	*fakeCluster
	// mu guards against concurrent status requests.
	mu sync.Mutex
	// nodes are those that run, by pod name.
	nodes map[string]*runningNode
	// configFiles holds the file that each pod started with, by pod UID.
	configFiles map[types.UID]string
	// disks are what is on the volumes, by the claim's UID.
	disks map[types.UID]*disk
	// groups holds the Raft groups by cluster ID. joint holds the ticks until a group's pending change of voters
	// commits.
	groups map[string]*group
	joint  map[*group]int
	// cut names a node that stays unreachable until its pod is replaced.
	cut string
	// lost are the IDs of members whose volume the test has destroyed.
	lost map[string]bool
	// restarts counts the pods that the operator has deleted.
	restarts int
}

// runningNode is a node that has started.
type runningNode struct {
	pod types.UID
	at  *disk
}

func newSimCluster(t *testing.T, replicas int32) *simCluster {
	t.Helper()
	cluster := fixture.PlaintextCluster(replicas)
	cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
	return &simCluster{
		fakeCluster: &fakeCluster{
			t:           t,
			environment: &environment{admin: apiInMemory(t, cluster)},
			namespace:   cluster.Namespace,
			name:        cluster.Name,
			unencrypted: true,
		},
		nodes: map[string]*runningNode{}, configFiles: map[types.UID]string{}, disks: map[types.UID]*disk{},
		groups: map[string]*group{}, joint: map[*group]int{}, lost: map[string]bool{},
	}
}

// edit changes the resource as people do.
func (s *simCluster) edit(change func(*v1.RaftClusterSpec)) {
	s.t.Helper()
	cluster := s.resource()
	before := cluster.DeepCopy()
	change(&cluster.Spec)
	cluster.Generation++ // as an API server would
	s.must(s.admin.Patch(s.t.Context(), cluster, client.MergeFrom(before)))
}

// destroy takes a member's volume, and its pod with it.
func (s *simCluster) destroy(ordinal int32) {
	s.t.Helper()
	claim, pod := &corev1.PersistentVolumeClaim{}, &corev1.Pod{}
	s.must(s.get(claim, resources.ClaimName(s.name, ordinal)))
	s.must(s.get(pod, resources.PodName(s.name, ordinal)))
	s.lost[s.disks[claim.UID].member] = true
	claim.Finalizers = nil
	s.must(s.admin.Update(s.t.Context(), claim))
	s.must(client.IgnoreNotFound(s.admin.Delete(s.t.Context(), claim)))
	s.must(s.admin.Delete(s.t.Context(), pod))
	s.stopped()
}

// simulate lets the StatefulSet's controller, the kubelets and the nodes do what they
// would. A pod is made at one call and runs at the next.
func (s *simCluster) simulate() {
	s.t.Helper()
	finishDrain(s.t, s.admin, s.namespace)
	set := &appsv1.StatefulSet{}
	if s.get(set, s.name) != nil {
		return
	}
	template, err := json.Marshal(set.Spec.Template)
	s.must(err)
	if revision := fmt.Sprintf("%.8x", sha256.Sum256(template)); set.Status.UpdateRevision != revision ||
		set.Status.ObservedGeneration != set.Generation || set.Status.Replicas != *set.Spec.Replicas {
		set = s.roll(revision)
	}
	for ordinal := range int32(v1.MaxReplicas) {
		s.simulateVolume(set, ordinal)
		s.simulateNode(ordinal)
	}
	s.stopped()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.form(*set.Spec.Replicas)
	for _, g := range s.groups {
		s.joint[g] = max(0, s.joint[g]-1)
		if up := s.up(g); len(up) > 0 && s.hasQuorum(g, "") && !slices.Contains(up, g.leader) {
			g.leader = up[0]
		}
		for _, member := range g.members {
			if node := s.nodes[member.Name]; node != nil && node.at.member == member.MemberID {
				node.at.intact = true
			}
		}
	}
}

// simulateNode starts the node of a pod that has been there before.
func (s *simCluster) simulateNode(ordinal int32) {
	s.t.Helper()
	pod, claim := &corev1.Pod{}, &corev1.PersistentVolumeClaim{}
	name := resources.PodName(s.name, ordinal)
	if s.get(pod, name) != nil || s.get(claim, resources.ClaimName(s.name, ordinal)) != nil {
		return
	}
	waits := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}}
	file, seen := s.configFiles[pod.UID]
	if !seen {
		config := &corev1.ConfigMap{}
		s.must(s.get(config, resources.ConfigMapName(s.name)))
		s.configFiles[pod.UID] = config.Data["node.yaml"]
		s.setPod(name, waits, corev1.ConditionFalse)
		return
	}
	s.mu.Lock()
	node := s.nodes[name]
	s.mu.Unlock()
	if node != nil && node.pod == pod.UID {
		return
	}
	at := s.boot(name, file, claim)
	if at == nil {
		waits.Waiting.Reason = "CrashLoopBackOff"
		s.setPod(name, waits, corev1.ConditionFalse)
		return
	}
	s.setPod(name, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, corev1.ConditionTrue)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[name] = &runningNode{pod.UID, at}
}

// boot opens a volume as a node does, and returns nil if the node refuses it.
func (s *simCluster) boot(name, file string, claim *corev1.PersistentVolumeClaim) *disk {
	cluster := fixture.Setting(file, "cluster-id")
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.disks[claim.UID]
	switch {
	case at == nil:
		at = &disk{cluster: cluster, member: idOn(claim)}
		s.disks[claim.UID] = at
	case at.cluster == cluster:
	case fixture.Setting(file, "recover-from") == at.cluster && fixture.Setting(file, "recover-member") == name:
		at.cluster, at.member = cluster, cluster[:16]
		s.groups[cluster] = &group{
			members: []admin.Member{{MemberID: at.member, Name: name, Role: roleVoter}},
			index:   1,
			leader:  at.member,
		}
	default:
		return nil
	}
	return at
}

// form makes the first nodes a group, once all of them run.
func (s *simCluster) form(replicas int32) {
	if len(s.groups) > 0 || len(s.nodes) < int(replicas) {
		return
	}
	g := &group{index: 1}
	for ordinal := range replicas {
		name := resources.PodName(s.name, ordinal)
		at := s.nodes[name].at
		g.members = append(g.members, admin.Member{MemberID: at.member, Name: name, Role: roleVoter})
		s.groups[at.cluster] = g
	}
	g.leader = g.members[0].MemberID
}

// stopped forgets the nodes whose pods are gone.
func (s *simCluster) stopped() {
	for _, name := range slices.Sorted(maps.Keys(s.nodes)) {
		pod := &corev1.Pod{}
		if gone := s.get(pod, name) != nil; gone || pod.UID != s.nodes[name].pod {
			s.mu.Lock()
			delete(s.nodes, name)
			s.mu.Unlock()
		}
	}
}

// up are the IDs of a group's voters that run and can be heard.
func (s *simCluster) up(g *group) []string {
	var ids []string
	for _, member := range g.members {
		if node := s.nodes[member.Name]; member.Role == roleVoter && node != nil &&
			node.at.member == member.MemberID && member.Name != s.cut {
			ids = append(ids, member.MemberID)
		}
	}
	return ids
}

// hasQuorum reports whether the voters that can be counted on are a quorum of all,
// even without one of them.
func (s *simCluster) hasQuorum(g *group, without string) bool {
	up := slices.DeleteFunc(s.up(g), func(id string) bool { return id == without })
	return int32(len(up)) >= resources.Quorum(int32(len(votersOf(g))))
}

func votersOf(g *group) []admin.Member {
	return slices.DeleteFunc(slices.Clone(g.members), func(m admin.Member) bool { return m.Role != roleVoter })
}

// nameAt is the pod name that an address stands for.
func (s *simCluster) nameAt(baseURL string) string {
	for ordinal := range int32(v1.MaxReplicas) {
		if s.url(ordinal) == baseURL {
			return resources.PodName(s.name, ordinal)
		}
	}
	return ""
}

// status is what a node says of itself now, nil if it says nothing.
func (s *simCluster) status(name string) *admin.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	node := s.nodes[name]
	if node == nil || name == s.cut {
		return nil
	}
	status := &admin.Status{
		Name:      name,
		ClusterID: node.at.cluster,
		MemberID:  node.at.member,
		Address:   name + ":8401",
		Version:   "1.0.0",
		State:     admin.StateAwaitingAdd,
		Term:      3,
	}
	g := s.groups[node.at.cluster]
	if g == nil || !slices.ContainsFunc(g.members, func(m admin.Member) bool { return m.MemberID == node.at.member }) {
		if node.at.intact {
			status.State = admin.StateRemoved
		}
		return status
	}
	status.State, status.Role, status.LastIndex, status.LastTerm, status.Members =
		admin.StateRunning, "Follower", 100+g.index, 3, slices.Clone(g.members)
	if !slices.Contains(s.up(g), g.leader) || !s.hasQuorum(g, "") {
		return status
	}
	at := slices.IndexFunc(g.members, func(m admin.Member) bool { return m.MemberID == g.leader })
	status.Leader, status.Ready = g.members[at].Name, true
	if g.leader != node.at.member {
		return status
	}
	status.Role, status.CommitIndex, status.MembershipIndex, status.Joint =
		roleLeader, 100+g.index, g.index, s.joint[g] > 0
	for i := range status.Members {
		member := &status.Members[i]
		switch node := s.nodes[member.Name]; {
		case member.Name == s.cut:
			member.SinceContactMillis = ptr.To[int64](600_000)
		case node != nil && node.at.member == member.MemberID:
			member.MatchIndex, member.SinceContactMillis = status.CommitIndex, ptr.To[int64](10)
		default:
			member.SinceContactMillis = ptr.To[int64](2000)
		}
	}
	return status
}

// groupLedBy returns the group that a node leads.
func (s *simCluster) groupLedBy(name string) (*group, error) {
	status := s.status(name)
	switch {
	case status == nil:
		return nil, errors.New("connection refused")
	case status.Role != roleLeader:
		return nil, &admin.Problem{Status: 409, Code: admin.CodeNotLeader, Title: "Only the leader does this"}
	}
	return s.groups[status.ClusterID], nil
}

// Status implements MemberClient.
func (s *simCluster) Status(_ context.Context, baseURL string, _ Access) (*admin.Status, error) {
	if status := s.status(s.nameAt(baseURL)); status != nil {
		return status, nil
	}
	return nil, errors.New("connection refused")
}

// ChangeMembership implements MemberClient.
func (s *simCluster) ChangeMembership(_ context.Context, baseURL string, _ Access, change admin.Change) error {
	g, err := s.groupLedBy(s.nameAt(baseURL))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.joint[g] > 0 {
		s.t.Fatalf("%v %s is asked for while a change of voters isn't committed, after %v",
			change.Kind, change.Member.Name, g.done)
	}
	leaving := slices.ContainsFunc(votersOf(g), func(m admin.Member) bool {
		return change.Kind == admin.Remove && m.MemberID == change.Member.MemberID
	})
	if err := g.change(change); err != nil {
		return err
	}
	if change.Kind == admin.Promote || leaving {
		s.joint[g] = 3
	}
	if leaving && !s.hasQuorum(g, "") {
		s.t.Fatalf("after %v the %d voters are no quorum of %d", g.done, len(s.up(g)), len(votersOf(g)))
	}
	return nil
}

// TransferLeadership implements MemberClient.
func (s *simCluster) TransferLeadership(_ context.Context, baseURL string, _ Access, successor string) error {
	g, err := s.groupLedBy(s.nameAt(baseURL))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.up(g), successor) {
		s.t.Fatalf("the leadership is given to %s, which isn't up", successor)
	}
	g.leader = successor
	return nil
}

// mayDelete fails the test if the object is the pod of a leader with followers, a pod that the quorum needs, or
// a current member's volume.
func (s *simCluster) mayDelete(object client.Object) {
	s.t.Helper()
	switch object := object.(type) {
	case *corev1.Pod:
		s.restarts++
		if object.Name == s.cut {
			defer func() { s.cut = "" }()
		}
		node := s.nodes[object.Name]
		if node == nil || s.groups[node.at.cluster] == nil {
			return
		}
		g, id := s.groups[node.at.cluster], node.at.member
		alone := len(votersOf(g)) == 1
		if g.leader == id && !alone && s.hasQuorum(g, "") {
			s.t.Fatalf("the pod of %s is deleted while it leads", object.Name)
		}
		if !alone && s.hasQuorum(g, "") && !s.hasQuorum(g, id) {
			s.t.Fatalf("the pod of %s is deleted, and the rest of %d voters is no quorum", object.Name, len(votersOf(g)))
		}
	case *corev1.PersistentVolumeClaim:
		claim := &corev1.PersistentVolumeClaim{}
		if s.get(claim, object.Name) != nil || s.disks[claim.UID] == nil {
			return
		}
		at := s.disks[claim.UID]
		op := plan.ActiveRecovery(s.resource())
		givenUp := op != nil && at.cluster == op.FromClusterID && s.groups[op.ClusterID] != nil
		if g := s.groups[at.cluster]; !givenUp &&
			slices.ContainsFunc(g.members, func(m admin.Member) bool { return m.MemberID == at.member }) {
			s.t.Fatalf("the volume of member %s (%s) is deleted", object.Name, at.member)
		}
	}
}

// checkVoters fails the test if a voter lacks a pod or volume that the test itself didn't destroy.
func (s *simCluster) checkVoters() {
	s.t.Helper()
	set, config := &appsv1.StatefulSet{}, &corev1.ConfigMap{}
	if s.get(set, s.name) != nil || s.get(config, resources.ConfigMapName(s.name)) != nil {
		return
	}
	g := s.groups[config.Annotations[v1.AnnotationClusterID]]
	if g == nil {
		return
	}
	for _, member := range votersOf(g) {
		ordinal, _ := resources.PodOrdinal(s.name, member.Name)
		claim := &corev1.PersistentVolumeClaim{}
		missing := s.get(claim, resources.ClaimName(s.name, ordinal)) != nil ||
			claim.DeletionTimestamp != nil || s.disks[claim.UID].member != member.MemberID
		if !s.lost[member.MemberID] && (missing || ordinal >= *set.Spec.Replicas) {
			s.t.Fatalf("voter %s (%s) has lost its volume or its pod: %d pods, claim %+v, after %v",
				member.Name, member.MemberID, *set.Spec.Replicas, claim.ObjectMeta, g.done)
		}
	}
}

// disk is what a node finds on its volume.
type disk struct {
	cluster, member string
	// intact is set if the volume holds the writes that were acknowledged before the loss.
	intact bool
}
