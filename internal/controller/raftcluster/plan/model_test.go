package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file model-checks membership planning. It covers every state of a small model, for any spec, any last
// write of the operator, and any events since. Each state is a value. The operator's next step comes from
// planMembership and, if pods are outdated, planRollingUpdate.

// volume is a generation of a member's volume: what is on it has a member ID of
// its own. 0 is none. In a state they are numbered anew, ordinal by ordinal, as
// they are first mentioned, so that there are only so many states.
type volume uint8

// ordinalState holds the PVC, the pod and the members of one ordinal.
type ordinalState struct {
	// claim is the volume; going is set while it is being deleted and its pod
	// still has it. stamped is set once the operator has noted the cluster ID on it,
	// and was once its member has been one. foreign is set while the claim isn't the
	// cluster's own, and kept once the member of such a one was removed.
	claim                              volume
	going, stamped, was, foreign, kept bool
	// pod is set while there is one, which runs on the claim; outdated while it is of
	// an older template.
	pod, outdated bool
	// clients says whether client traffic reaches the pod.
	clients trafficState
	// voter and learner are the members that bear the name.
	voter, learner volume
}

// trafficState says whether a pod is in the client Service, is draining, or has drained.
type trafficState uint8

const (
	ledHere trafficState = iota
	ledHereStill
	ledElsewhere
)

// model is a state of the world.
type model struct {
	// want is what the spec asks for, recorded the StatefulSet's number of pods.
	want, recorded uint8
	places         [v1.MaxReplicas]ordinalState
	// leader and down are ordinals plus one: who leads, and whose pod neither
	// answers nor is heard of.
	leader, down uint8
	// silent is set once the one that is down has been so for long, broken once its
	// volume can't be read any more.
	silent, broken bool
	// slow is the ordinal plus one of a learner that doesn't catch up. overdue is set
	// once it, or one that is down, had its time.
	slow    uint8
	overdue bool
	// rolls is set in a world in which the pod template changes, stuck in one in which what
	// is being deleted has been so for long.
	rolls, stuck bool
	// losses is how many volumes have been lost so far.
	losses uint8
	// changing is set while a change of voters isn't committed, seen once the
	// StatefulSet's controller has noticed its last change.
	changing, seen bool
	journal        journal
	// stale is a delayed write of status.operation, based on an old observation.
	stale journal
	// late is a change of the membership on its way to the leader, which the
	// operator knows nothing of any more.
	late change
}

// journal is status.operation; an empty one has no kind. pod reports whether the pod
// is the one that the journal means.
type journal struct {
	kind          v1.OperationType
	step          v1.OperationStep
	ordinal       uint8
	member, claim volume
	pod           podMeant
	attempts      uint8
	// end is set on a stale write that ends the operation.
	end bool
}

type podMeant uint8

const (
	podNone podMeant = iota
	podThis
	podOther
)

// change is a change of the membership; an empty one has no kind.
type change struct {
	kind    admin.ChangeKind
	ordinal uint8
	member  volume
}

// fresh is the volume that a new claim gets, until it is numbered.
const fresh volume = 15

// names are those that an observation of the model has for everything, and
// volumes tells which one a member ID is on.
var (
	names struct {
		pods, claims [v1.MaxReplicas]string
		ids          [v1.MaxReplicas][fresh + 1]string
	}
	volumes = map[string]volume{}
)

func init() {
	for i := range names.pods {
		names.pods[i], names.claims[i] = resources.PodName("cfg", int32(i)), resources.ClaimName("cfg", int32(i))
		for g := volume(1); g <= fresh; g++ {
			names.ids[i][g] = fmt.Sprintf("%08x%08x", i, g)
			volumes[names.ids[i][g]] = g
		}
	}
}

// healthy reports whether the voter of an ordinal can be counted on.
func (m *model) healthy(i int) bool {
	at := &m.places[i]
	return at.voter != 0 && at.pod && at.claim == at.voter && int(m.down) != i+1
}

// voters counts all voters, and the healthy ones.
func (m *model) voters() (all, healthy int32) {
	for i := range m.places {
		if m.places[i].voter != 0 {
			all++
		}
		if m.healthy(i) {
			healthy++
		}
	}
	return all, healthy
}

func (m *model) hasQuorum() bool {
	all, healthy := m.voters()
	return healthy >= resources.Quorum(all)
}

// observe is what the operator sees of a state.
func (m *model) observe() *Observed {
	cluster := &v1.RaftCluster{ObjectMeta: metav1.ObjectMeta{Name: "cfg", Namespace: "prod", UID: fixture.UID}}
	cluster.Spec.Replicas = int32(m.want)
	cluster.Spec.Raft.ElectionTimeoutMaxMilliseconds = 1000
	cluster.Spec.Recovery.MemberReplacement = v1.MemberReplacementSpec{Mode: v1.ReplacementAutomatic, AfterSeconds: 600}
	cluster.Spec.Storage.Retention.WhenScaled = v1.RetentionDelete
	cluster.Status.Operation = m.journal.operation()
	now := time.Time{}
	if m.overdue {
		now = now.AddDate(1, 0, 0)
	}
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Generation: 2}}
	if m.seen {
		set.Status.ObservedGeneration = 2
	}
	if m.rolls {
		set.Status.UpdateRevision = revisions[false]
	}
	going := metav1.NewTime(now)
	if m.stuck {
		going = metav1.NewTime(now.Add(-cleanupTimeout))
	}
	o := &Observed{
		Cluster: cluster, Now: now, Owned: map[string]Object{OwnedKey(set, "cfg"): set},
		Pods: map[string]*corev1.Pod{}, Claims: map[string]*corev1.PersistentVolumeClaim{}, Reports: map[string]Report{},
	}
	for i := range m.places {
		at := &m.places[i]
		if at.claim != 0 {
			claim := &corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{Name: names.claims[i], UID: types.UID(names.ids[i][at.claim])},
			}
			if !at.foreign {
				claim.Labels = map[string]string{v1.LabelCluster: "cfg"}
			}
			if at.stamped {
				claim.Annotations = map[string]string{v1.AnnotationClusterID: fixture.ClusterID}
			}
			if at.kept {
				metav1.SetMetaDataAnnotation(&claim.ObjectMeta, v1.AnnotationRemovedMember, "it")
			}
			if at.going {
				claim.DeletionTimestamp = &going
			}
			o.Claims[claim.Name] = claim
		}
		if at.pod {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: names.pods[i], UID: types.UID(m.podUID(i))}}
			pod.Status.ContainerStatuses, pod.Status.Conditions = containers.run, readiness[int(m.down) != i+1]
			if at.clients != ledHere {
				left := now.Add(-serviceDrainTime * time.Duration(at.clients-ledHereStill))
				pod.Annotations = map[string]string{v1.AnnotationLeftService: left.Format(time.RFC3339Nano)}
			}
			if m.broken && int(m.down) == i+1 {
				pod.Status.ContainerStatuses = containers.broken
			}
			if m.stuck && m.seen && i >= int(m.recorded) {
				pod.DeletionTimestamp = &going
			}
			if m.rolls {
				m.revise(i, pod)
			}
			o.Pods[names.pods[i]] = pod
			if int(m.down) != i+1 {
				o.Reports[names.pods[i]] = Report{Status: m.status(i)}
			}
		}
	}
	return o
}

// revisions are the revisions of pods, by whether they are outdated.
var revisions = map[bool]string{false: "as the spec asks", true: "older"}

// revise tells what a rollout looks at of a pod.
func (m *model) revise(i int, pod *corev1.Pod) {
	pod.Labels = map[string]string{appsv1.ControllerRevisionHashLabelKey: revisions[m.places[i].outdated]}
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: ptr.To(true)}}
}

// readiness are the conditions of pods, by whether they are ready.
var readiness = map[bool][]corev1.PodCondition{
	false: {{Type: corev1.PodReady, Status: corev1.ConditionFalse}},
	true:  {{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
}

// containers are the states of a pod's node.
var containers = struct{ run, broken []corev1.ContainerStatus }{
	run: []corev1.ContainerStatus{
		{Name: resources.ContainerName, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	},
	broken: []corev1.ContainerStatus{{
		Name: resources.ContainerName, RestartCount: 2,
		State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: admin.ExitDamaged},
		},
	}},
}

// podUID names a pod by whether the journal means it.
func (m *model) podUID(i int) string {
	if m.journal.kind != "" && int(m.journal.ordinal) == i && m.journal.pod == podOther {
		return "another"
	}
	return "this"
}

func (j *journal) operation() *v1.Operation {
	if j.kind == "" {
		return nil
	}
	return &v1.Operation{
		Type: j.kind, Step: j.step, Target: names.pods[j.ordinal], TargetMemberID: names.ids[j.ordinal][j.member],
		PVCUID: names.ids[j.ordinal][j.claim], PodUID: [...]string{podNone: "", podThis: "this", podOther: "this"}[j.pod],
		Attempts: int32(j.attempts),
	}
}

// status is what the node of an ordinal says of itself.
func (m *model) status(i int) *admin.Status {
	at := &m.places[i]
	status := &admin.Status{
		Name: names.pods[i], MemberID: names.ids[i][at.claim], ClusterID: fixture.ClusterID,
		State: admin.StateRunning, Role: "Follower", Term: 1,
	}
	switch {
	case at.claim != at.voter && at.claim != at.learner && at.was:
		status.State = admin.StateRemoved
	case at.claim != at.voter && at.claim != at.learner:
		status.State = admin.StateAwaitingAdd
	case int(m.leader) == i+1:
		status.Role, status.Joint, status.CommitIndex, status.MembershipIndex = "Leader", m.changing, 100, 10
		for j := range m.places {
			for role, member := range map[string]volume{"Voter": m.places[j].voter, "Learner": m.places[j].learner} {
				if member == 0 {
					continue
				}
				told := admin.Member{MemberID: names.ids[j][member], Name: names.pods[j], Role: role}
				if m.places[j].pod && m.places[j].claim == member && int(m.down) != j+1 {
					told.MatchIndex, told.SinceContactMillis, told.Promotable =
						100, ptr.To[int64](1), role == "Learner" && int(m.slow) != j+1
				} else if m.silent && int(m.down) == j+1 {
					told.SinceContactMillis = ptr.To[int64](600_000)
				}
				status.Members = append(status.Members, told)
			}
		}
		slices.SortFunc(status.Members, func(a, b admin.Member) int { return strings.Compare(a.MemberID, b.MemberID) })
	}
	return status
}

// next returns the operator's step in a state. Annotating PVCs and returning pods to the Service come before
// membership changes and pod restarts.
func (m *model) next() Step {
	o := m.observe()
	id := identity{clusterID: fixture.ClusterID, bootstrapped: true, podCount: int32(m.recorded)}
	in := resources.Input{Cluster: o.Cluster, InitialState: resources.StateExisting, Members: id.podCount}
	if unstamped := claimsWithoutID(o, in); len(unstamped) > 0 {
		return AnnotateClusterID{Names: unstamped}
	}
	v := deriveView(o, fixture.ClusterID)
	if stays, ok := findPodToRejoin(o, v); ok {
		return stays
	}
	next := planMembership(o, id, v)
	if !m.rolls {
		return next.nextStep(o.Cluster.Status.Operation)
	}
	return decideOnMembers(o, Plan{identity: id, view: v, membership: next, update: planRollingUpdate(o, id, v)}, in).Step
}

// canonical normalizes a state: it renumbers each ordinal's volumes, drops unreferenced data, and deposes a
// leader that can't lead.
func (m model) canonical() model {
	for i := range m.places {
		at := &m.places[i]
		known := map[volume]volume{0: 0}
		renumber := func(g *volume) {
			if _, ok := known[*g]; !ok {
				known[*g] = volume(len(known))
			}
			*g = known[*g]
		}
		for _, g := range []*volume{&at.claim, &at.voter, &at.learner} {
			renumber(g)
		}
		if m.journal.kind != "" && int(m.journal.ordinal) == i {
			renumber(&m.journal.member)
			renumber(&m.journal.claim)
		}
		if m.stale.kind != "" && int(m.stale.ordinal) == i {
			renumber(&m.stale.member)
			renumber(&m.stale.claim)
		}
		if m.late.kind != "" && int(m.late.ordinal) == i {
			renumber(&m.late.member)
		}
		at.was = at.claim != 0 && (at.was || at.claim == at.voter || at.claim == at.learner)
		at.going, at.stamped, at.foreign = at.going && at.claim != 0, at.stamped && at.claim != 0, at.foreign && at.claim != 0
		at.kept, at.outdated = at.kept && at.claim != 0, at.outdated && at.pod
		if !at.pod || (at.claim != at.voter && at.claim != at.learner) {
			at.clients = ledHere // a pod whose member was removed never serves again, and the next one does
		}
	}
	m.silent, m.broken = m.silent && m.down != 0, m.broken && m.down != 0
	if m.slow != 0 && (m.places[m.slow-1].learner == 0 || !m.places[m.slow-1].pod ||
		m.places[m.slow-1].claim != m.places[m.slow-1].learner) {
		m.slow = 0
	}
	m.overdue = m.overdue && m.slow|m.down != 0
	if m.leader != 0 && (!m.healthy(int(m.leader)-1) || !m.hasQuorum()) {
		m.leader = 0
	}
	return m
}

// journalOf is the journal after a write.
func (m model) journalOf(op *v1.Operation) journal {
	if op == nil {
		return journal{}
	}
	ordinal, _ := resources.PodOrdinal("cfg", op.Target)
	j := journal{
		kind:     op.Type,
		step:     op.Step,
		ordinal:  uint8(ordinal),
		member:   volumes[op.TargetMemberID],
		claim:    volumes[op.PVCUID],
		attempts: uint8(op.Attempts),
	}
	switch op.PodUID {
	case "":
	case "another", m.podUID(int(ordinal)):
		j.pod = podThis
	default:
		j.pod = podOther
	}
	return j
}

// delay lets a write of the journal be decided on and come later. It is void once
// somebody has changed the spec, or the journal meanwhile: that is looked at last.
func (m model) delay(op *v1.Operation) model {
	m.stale = m.journalOf(op)
	m.stale.end = op == nil
	return m.canonical()
}

// arrive carries out the write that was delayed.
func (m model) arrive() model {
	m.journal, m.stale = m.stale, journal{}
	m.journal.end = false
	return m.canonical()
}
