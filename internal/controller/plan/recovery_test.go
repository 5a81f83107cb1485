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
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/fixture"
	"github.com/conclave-dev/conclave/internal/controller/resources"
	"github.com/conclave-dev/conclave/test/tier"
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
	// parked is the member whose state differs, and untold is set where no member tells
	// the term of its last entry, as earlier versions don't.
	parked string
	untold bool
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
			if r.untold {
				status.LastTerm = 0
			}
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

func TestRecoveryFromChosenSurvivor(t *testing.T) {
	r := lostQuorum(t, 3)
	before := r.runUntilIdle()
	condition := available(r.Observed, before)
	if condition.Reason != v1.ReasonNoLeader ||
		!strings.Contains(condition.Message, "on cfg-1 up to entry 100 of term 4") || len(r.memberSteps()) > 0 {
		t.Fatalf("before: %+v, steps %s", condition, r.memberSteps())
	}
	r.ask("cfg-1")
	r.steps = nil
	r.expectRecovered(r.runUntilIdle(), 3)
	want := "delete cfg-1, delete PodDisruptionBudget cfg, delete data-cfg-0, delete data-cfg-2, delete cfg-0, delete cfg-2, add cfg-0, promote cfg-0, add cfg-2, promote cfg-2"
	if got := r.memberSteps(); got != want {
		t.Errorf("steps:\n got %s\nwant %s", got, want)
	}
	// The request is still there, and means nothing any more.
	r.steps = nil
	if plan := r.runUntilIdle(); !plan.Settled || len(r.steps) > 0 {
		t.Errorf("after it: %v, %q", plan.Why, r.steps)
	}
}

func TestRecoveryBlockers(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*testing.T) *recoveryWorld
		says    string
	}{
		"the cluster ID isn't confirmed": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.Cluster.Spec.Recovery.QuorumLoss.ConfirmClusterID = strings.Repeat("0", 32)
			return r
		}, `is about cluster "00000000000000000000000000000000", not 6f1e2d3c`},
		"the survivor's name is no member's": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-3")
			return r
		}, "no pod of the cluster has that name; the 3 pods"},
		"the survivor is empty": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-0")
			return r
		}, "its volume is empty"},
		"the survivor doesn't answer": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.away["cfg-1"] = true
			return r
		}, "it doesn't answer"},
		"the survivor's volume is being deleted": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.Claims["data-cfg-1"].DeletionTimestamp = &r.Cluster.CreationTimestamp
			return r
		}, "claim is missing, unbound or being deleted"},
		"a quorum of volumes is left, though its pods don't answer": {func(t *testing.T) *recoveryWorld {
			r := lostQuorumWithUnhealthy(t, 5, []string{"cfg-2", "cfg-4"}, "cfg-2", "cfg-4")
			r.ask("cfg-1")
			return r
		}, "cfg-1, cfg-2, cfg-4 may come back"},
		"a quorum of pods has yet to give up volumes that are being deleted": {func(t *testing.T) *recoveryWorld {
			r := lostQuorumWithUnhealthy(t, 3, []string{"cfg-0", "cfg-2"}, "cfg-0", "cfg-2")
			r.ask("cfg-1")
			for _, name := range []string{"data-cfg-0", "data-cfg-2"} {
				r.Claims[name].DeletionTimestamp = &r.Cluster.CreationTimestamp
			}
			return r
		}, "cfg-0, cfg-1, cfg-2 may come back"},
		"the survivor is parked": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.parked = "cfg-1"
			return r
		}, "its state differs"},
		"it isn't told which of two holds more": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 5, "cfg-2")
			r.ask("cfg-1")
			r.untold = true
			return r
		}, "doesn't report the term of its last entry"},
		"another one holds more": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 5, "cfg-2")
			r.ask("cfg-1")
			return r
		}, "cfg-2 has a newer log, up to entry 101 of term 4"},
	} {
		t.Run(name, func(t *testing.T) {
			r := test.prepare(t)
			r.simulate()
			if status := r.Reports["cfg-2"].Status; strings.HasPrefix(test.says, "cfg-2") {
				status.LastIndex++
			}
			plan := Decide(r.Observed, fixture.Image)
			if _, writes := plan.Step.(WriteOperation); writes || plan.Step != nil {
				t.Fatalf("takes %T %v", plan.Step, plan.Why)
			}
			if text := plan.Why.Message + available(r.Observed, plan).Message; !strings.Contains(text, test.says) {
				t.Errorf("says %q, want %q", text, test.says)
			}
		})
	}
}

// The operator has never seen a leader, so the nodes could still bootstrap. The recovery's settings must be
// valid for them anyway.
func TestClusterThatWasNeverSeenWithALeaderIsRecovered(t *testing.T) {
	r := lostQuorum(t, 3)
	for _, object := range identityHolders(r.Observed) {
		annotations := object.GetAnnotations()
		delete(annotations, v1.AnnotationBootstrapped)
		object.SetAnnotations(annotations)
	}
	for _, claim := range r.Claims {
		delete(claim.Annotations, v1.AnnotationClusterID)
	}
	r.Cluster.Status.Members = nil
	r.runUntilIdle()
	r.ask("cfg-1")
	for ActiveRecovery(r.Cluster) == nil {
		if r.pass(neverDrop()).Step == nil {
			t.Fatalf("no recovery is begun: %q", r.steps)
		}
		r.simulate()
	}
	for range 10 {
		r.pass(neverDrop())
		file := r.ConfigMap().Data["node.yaml"]
		if fixture.Setting(file, "recover-from") != "" &&
			fixture.Setting(file, "initial-state") != string(resources.StateExisting) {
			t.Fatalf("no node takes this: %s", file)
		}
		r.simulate()
	}
	r.expectRecovered(r.runUntilIdle(), 3)
}

// TestVolumeMadeForTheOldClusterAtTheLastMomentIsReplaced lets a pod start anew after
// the recovery was begun and before the nodes are told: its volume is of the old
// cluster, and carries no note of that.
func TestVolumeMadeForTheOldClusterAtTheLastMomentIsReplaced(t *testing.T) {
	r := lostQuorum(t, 3)
	r.Cluster.Spec.Recovery.MemberReplacement.Mode = v1.ReplacementManual
	r.ask("cfg-1")
	for ActiveRecovery(r.Cluster) == nil {
		r.pass(neverDrop())
		r.simulate()
	}
	r.deleteClaim("data-cfg-0")
	r.startPod("cfg-0")
	for _, name := range []string{"cfg-0", "cfg-2"} { // no node of a cluster without a leader is ready
		r.Pods[name].Status.Conditions[0].Status = corev1.ConditionFalse
	}
	r.simulate()
	r.expectRecovered(r.runUntilIdle(), 3)
}

// An unresponsive member's volume must be kept, because it may hold acknowledged writes that the survivor lacks.
func TestRecoveryBlockedByUnresponsiveVoter(t *testing.T) {
	r := lostQuorumWithUnhealthy(t, 5, []string{"cfg-2"}, "cfg-2")
	r.ask("cfg-1")
	if plan := r.runUntilIdle(); ActiveRecovery(r.Cluster) != nil ||
		!strings.Contains(plan.Why.Message, "cfg-2 doesn't answer and may have a newer log") {
		t.Fatalf("ends with %v after %q", plan.Why, r.steps)
	}
	// People give it up.
	delete(r.Claims, "data-cfg-2")
	r.addClaim(2)
	r.startPod("cfg-2")
	clear(r.away)
	r.simulate()
	r.expectRecovered(r.runUntilIdle(), 5)
}

func TestRecoveryIsNotBegunUnderALeader(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
		Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: fixture.ClusterID,
	}
	if plan := w.run(); !plan.Settled || len(w.steps) > 0 {
		t.Errorf("ends with %v after %q", plan.Why, w.steps)
	}
}

// TestRecoveryCompletesDespiteCrashes kills the operator before and after
// its steps, restarts nodes, and takes the request back, at random.
func TestRecoveryCompletesDespiteCrashes(t *testing.T) {
	tier.Long(t)
	runs := uint64(300)
	if testing.Short() {
		runs = 20
	}
	passes := 0
	for seed := range runs {
		random := rand.New(rand.NewPCG(seed, 7))
		r := lostQuorum(t, []int32{3, 5}[seed%2])
		replicas := r.Cluster.Spec.Replicas
		r.ask("cfg-1")
		begun := false
		for range 150 {
			passes++
			r.pass(random)
			begun = begun || ActiveRecovery(r.Cluster) != nil
			switch random.IntN(6) {
			case 0: // the nodes are slow
			case 1:
				name := resources.PodName("cfg", random.Int32N(replicas))
				if r.Pods[name] != nil && begun {
					r.away[name] = !r.away[name]
				}
			case 2:
				name := resources.PodName("cfg", random.Int32N(replicas))
				if pod := r.Pods[name]; pod != nil && r.claimOf(name) != nil { // its node restarts, and reads the file anew
					r.configFiles[pod.UID] = r.ConfigMap().Data["node.yaml"]
				}
			case 3:
				if begun && random.IntN(10) == 0 {
					r.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{Mode: v1.QuorumLossManual}
				}
			default:
				r.simulate()
			}
		}
		clear(r.away)
		r.simulate()
		if !begun {
			t.Fatalf("seed %d: no recovery was begun", seed)
		}
		r.expectRecovered(r.runUntilIdle(), replicas)
	}
	t.Logf("%d recoveries, %d passes", runs, passes)
}
