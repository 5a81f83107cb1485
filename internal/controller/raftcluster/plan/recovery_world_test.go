package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// disk is what a node finds on its volume.
type disk struct {
	cluster, member string
	// intact is set if the volume holds the writes that were acknowledged before the loss.
	intact bool
}

// recoveryWorld is a world in which each node acts on its volume and its startup configuration, and each cluster
// has its own membership.
type recoveryWorld struct {
	*world
	disks map[types.UID]*disk
	// configFiles holds the configuration file that each pod started with.
	configFiles map[types.UID]string
	// members are the voters and learners of each cluster, by its ID.
	members map[string][]admin.Member
	// away are the pods whose program doesn't run.
	away map[string]bool
	// parked is the member whose state differs.
	parked string
}

// lostQuorum returns a settled cluster that has lost all volumes except those of member 1 and of stay.
func lostQuorum(t *testing.T, replicas int32, stay ...string) *recoveryWorld {
	t.Helper()
	return lostQuorumWithUnhealthy(t, replicas, nil, stay...)
}

// lostQuorumWithUnhealthy is lostQuorum with members that don't respond.
func lostQuorumWithUnhealthy(t *testing.T, replicas int32, unhealthy []string, stay ...string) *recoveryWorld {
	t.Helper()
	return loseVolumes(settledWorld(t, replicas), unhealthy, stay)
}

// loseVolumes loses the volumes of a cluster at rest.
func loseVolumes(w *world, unhealthy, stay []string) *recoveryWorld {
	t := w.t
	t.Helper()
	w.react = false
	r := &recoveryWorld{
		world:       w,
		disks:       map[types.UID]*disk{},
		configFiles: map[types.UID]string{},
		away:        map[string]bool{},
		members:     map[string][]admin.Member{fixture.ClusterID: w.membership},
	}
	for _, name := range unhealthy {
		r.away[name] = true
	}
	for name, pod := range w.Pods {
		r.configFiles[pod.UID] = r.ConfigMap().Data["node.yaml"]
		r.disks[w.claimOf(name).UID] = &disk{fixture.ClusterID, fixture.MemberID(name), true}
	}
	for _, name := range sortedNames(w.Pods) {
		if ordinal, _ := resources.PodOrdinal("cfg", name); name != "cfg-1" && !slices.Contains(stay, name) {
			delete(w.Claims, resources.ClaimName("cfg", ordinal))
			w.addClaim(ordinal)
			w.startPod(name)
		}
	}
	r.simulate()
	r.runUntilIdle()
	return r
}

// ask fills in the request for a recovery.
func (r *recoveryWorld) ask(survivor string) {
	r.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
		Mode: v1.QuorumLossManual, Survivor: survivor, ConfirmClusterID: fixture.ClusterID,
	}
}

// simulate lets every node do what it would.
func (r *recoveryWorld) simulate() {
	r.t.Helper()
	running := map[string]*admin.Status{}
	for _, name := range sortedNames(r.Pods) {
		pod, claim := r.Pods[name], r.claimOf(name)
		if _, ok := r.configFiles[pod.UID]; !ok {
			r.configFiles[pod.UID] = r.ConfigMap().Data["node.yaml"]
			r.checkCertificate(name)
		}
		delete(r.Reports, name)
		if claim == nil {
			continue
		}
		status := r.run(name, r.configFiles[pod.UID], claim.UID)
		state := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
		if status == nil || r.away[name] {
			state = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		}
		pod.Status.ContainerStatuses[0].State = state
		if status != nil && !r.away[name] {
			running[name] = status
			r.Reports[name] = Report{Status: status}
		}
	}
	for cluster, members := range r.members {
		r.lead(cluster, members, running)
	}
}

// run starts a node on a volume, and returns nil if it refuses.
func (r *recoveryWorld) run(name, file string, claim types.UID) *admin.Status {
	at, cluster := r.disks[claim], fixture.Setting(file, "cluster-id")
	if at == nil {
		r.made++
		at = &disk{cluster: cluster, member: fmt.Sprintf("%016x", r.made)}
		r.disks[claim] = at
	}
	if at.cluster != cluster {
		if fixture.Setting(file, "recover-from") != at.cluster || fixture.Setting(file, "recover-member") != name {
			return nil
		}
		r.made++
		at.cluster, at.member = cluster, fmt.Sprintf("%016x", r.made)
		r.members[cluster] = []admin.Member{{MemberID: at.member, Name: name, Role: "Voter"}}
	}
	status := &admin.Status{
		Name:      name,
		ClusterID: at.cluster,
		MemberID:  at.member,
		Address:   name + ":8401",
		State:     admin.StateAwaitingAdd,
		Ready:     true,
		Term:      5,
	}
	for _, member := range r.members[at.cluster] {
		if member.MemberID == at.member {
			at.intact = at.intact || (len(r.members[at.cluster]) > 0 && at.cluster != fixture.ClusterID)
			status.State, status.Role, status.LastIndex, status.LastTerm = admin.StateRunning, "Follower", 100, 4
			status.Members = r.members[at.cluster]
			if r.parked == name {
				status.Parked = "its state differs from that of the majority"
			}
		}
	}
	return status
}

// lead lets the first voter lead a cluster whose voters that run are a quorum, or the
// one to which the leadership was handed.
func (r *recoveryWorld) lead(cluster string, members []admin.Member, running map[string]*admin.Status) {
	r.t.Helper()
	var here, voters []admin.Member
	for _, member := range members {
		if member.Role == "Voter" {
			voters = append(voters, member)
		}
		if status := running[member.Name]; status != nil && status.MemberID == member.MemberID {
			member.MatchIndex, member.SinceContactMillis, member.Promotable = 100, ptr.To[int64](1), true
			here = append(here, member)
		}
	}
	at := slices.IndexFunc(here, func(m admin.Member) bool { return m.Role == "Voter" })
	if wanted := slices.IndexFunc(here,
		func(m admin.Member) bool { return m.Role == "Voter" && m.Name == r.wanted }); wanted >= 0 {
		at = wanted
	}
	count := len(slices.DeleteFunc(slices.Clone(here), func(m admin.Member) bool { return m.Role != "Voter" }))
	if at < 0 || int32(count) < resources.Quorum(int32(len(voters))) {
		return
	}
	if op := ActiveRecovery(r.Cluster); op != nil && cluster == op.FromClusterID {
		r.t.Fatalf("%s leads the cluster that was given up", here[at].Name)
	}
	leader := running[here[at].Name]
	leader.Role, leader.CommitIndex, leader.MembershipIndex, leader.Members = "Leader", 100, 50, nil
	for _, member := range members {
		for _, one := range here {
			if one.MemberID == member.MemberID {
				member = one
			}
		}
		leader.Members = append(leader.Members, member)
	}
	for _, member := range here {
		running[member.Name].Leader = leader.Name
	}
}

// pass runs one reconcile. To simulate a crash, it randomly drops the step or the status update.
func (r *recoveryWorld) pass(random *rand.Rand) Plan {
	r.t.Helper()
	plan := Decide(r.Observed, fixture.Image)
	if _, ok := plan.Step.(ChangeMembership); ok { // the leader refuses what was meant for another membership
		r.simulate()
		plan = Decide(r.Observed, fixture.Image)
	}
	r.checkStep(plan.Step)
	if random.IntN(4) == 0 {
		return plan
	}
	if plan.Step != nil {
		r.membership = r.members[plan.identity.clusterID]
		ended := ActiveRecovery(r.Cluster)
		r.take(plan)
		if ended != nil && r.Cluster.Status.Operation == nil {
			r.Cluster.Status.Recovery = &v1.RecoveryStatus{Survivor: ended.Target, FromClusterID: ended.FromClusterID}
		}
		r.members[plan.identity.clusterID] = r.membership
	}
	if random.IntN(4) != 0 && plan.Step == nil {
		r.Cluster.Status = Status(r.Observed, plan)
	}
	return plan
}

// checkStep fails the test on a step that could lose what the survivor holds.
func (r *recoveryWorld) checkStep(step Step) {
	r.t.Helper()
	claim, ok := step.(DeleteClaim)
	op := ActiveRecovery(r.Cluster)
	if !ok || op == nil {
		return
	}
	survivor := r.claimOf(op.Target)
	if claim.Name == survivor.Name {
		r.t.Fatal("the survivor's volume is deleted")
	}
	if at := r.disks[survivor.UID]; at.cluster != op.ClusterID || op.Step != v1.StepDeleteOthers {
		r.t.Fatalf("%s is deleted before the survivor is recovered: %+v", claim.Name, at)
	}
}

// neverDrop returns a random source with which pass drops nothing.
func neverDrop() *rand.Rand { return rand.New(always{}) }

type always struct{}

func (always) Uint64() uint64 { return 1<<64 - 1 }

// runUntilIdle runs until nothing is left to do, and the nodes with it.
func (r *recoveryWorld) runUntilIdle() Plan {
	r.t.Helper()
	for range 200 {
		plan := r.pass(neverDrop())
		r.simulate()
		if plan.Step == nil {
			return plan
		}
	}
	r.t.Fatalf("no end: %q", r.steps)
	return Plan{}
}

// expectRecovered fails the test unless everything is well under another ID, with what was
// acknowledged.
func (r *recoveryWorld) expectRecovered(plan Plan, voters int32) {
	r.t.Helper()
	id := plan.identity.clusterID
	if !plan.Settled || id == fixture.ClusterID || r.Cluster.Status.Operation != nil || r.Cluster.Status.Recovery == nil ||
		r.Cluster.Status.ClusterID != id || r.Cluster.Status.Voters != voters || len(r.members[id]) != int(voters) {
		r.t.Fatalf("ends with %+v in cluster %s, members %+v, status %+v, after %q",
			plan.Why, id, r.members[id], r.Cluster.Status, r.steps)
	}
	for name, claim := range r.Claims {
		if at := r.disks[claim.UID]; claim.Annotations[v1.AnnotationClusterID] != id || at.cluster != id || !at.intact {
			r.t.Errorf("claim %s of %v is of %+v", name, claim.Annotations, at)
		}
	}
	if file := r.ConfigMap().Data["node.yaml"]; strings.Contains(file, "recover-") {
		r.t.Errorf("nodes are still told of the recovery: %s", file)
	}
}
