package raftcluster

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// kubeletFinalizer stays on a pod until its node has stopped.
const kubeletFinalizer = "test.conclave.dev/kubelet"

// walk is one random walk: an operator, an API server, and all else that a
// RaftCluster needs, in virtual time.
type walk struct {
	*fakeCluster
	random *rand.Rand
	nodes  *walkNodes
	// operator makes a new operator; reconciler is the present one.
	operator   func() *Reconciler
	reconciler *Reconciler
	faults     *faults
	// stopping are the pods that are being deleted, with the ticks that they take.
	stopping map[types.UID]int
	// trace lists the events so far, for a failure's message.
	trace []string
	// passes counts the operator's, and kept those that had a quorum to lose.
	passes, kept int
}

func (w *walk) tracef(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%4d  ", w.nodes.now)+fmt.Sprintf(format, args...))
}

func (w *walk) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(w.trace, "\n"))
}

// voterState is what a walk watches: who has a vote, and whose vote can be counted
// on, because its volume and its pod are there to stay.
type voterState struct {
	voters, healthy, claims []string
	changes                 int
}

func (w *walk) voterState() voterState {
	var s voterState
	if w.nodes.index == 0 {
		return s
	}
	_, running := w.nodes.voters()
	for _, member := range w.nodes.members {
		if member.Role != roleVoter {
			continue
		}
		s.voters = append(s.voters, member.MemberID)
		claim, pod := &corev1.PersistentVolumeClaim{}, &corev1.Pod{}
		ordinal, _ := resources.PodOrdinal(w.name, member.Name)
		if w.get(claim, resources.ClaimName(w.name, ordinal)) != nil ||
			idOn(claim) != member.MemberID || claim.DeletionTimestamp != nil {
			continue
		}
		s.claims = append(s.claims, member.MemberID)
		for _, id := range running {
			if id == member.MemberID && w.get(pod, member.Name) == nil && pod.DeletionTimestamp == nil {
				s.healthy = append(s.healthy, id)
			}
		}
	}
	s.changes = len(w.nodes.done)
	return s
}

func (s voterState) hasQuorum() bool {
	return len(s.voters) > 0 && len(s.healthy) >= int(resources.Quorum(int32(len(s.voters))))
}

// pass runs one reconcile, and checks that its actions were safe.
func (w *walk) pass() error {
	before := w.voterState()
	_, err := w.reconciler.Reconcile(w.t.Context(), ctrl.Request{
		NamespacedName: client.ObjectKey{Namespace: w.namespace, Name: w.name},
	})
	after := w.voterState()
	w.passes++
	for _, done := range w.nodes.done[before.changes:] {
		w.tracef("operator: %s", done)
	}
	if after.changes > before.changes+1 {
		w.fail("the membership changed %d times in one pass", after.changes-before.changes)
	}
	// A sole voter is restarted even though that interrupts the quorum.
	if before.hasQuorum() && len(before.voters) > 1 {
		w.kept++
		if !after.hasQuorum() {
			w.fail("the operator has taken the quorum: before %d of %d voters could be counted on, after %d of %d",
				len(before.healthy), len(before.voters), len(after.healthy), len(after.voters))
		}
	}
	for _, id := range before.claims {
		if w.nodes.at(id) >= 0 && !contains(after.claims, id) {
			w.fail("the operator has deleted the volume of voter %s", id)
		}
	}
	return err
}

func contains(list []string, item string) bool {
	for _, one := range list {
		if one == item {
			return true
		}
	}
	return false
}

// tick lets the rest of Kubernetes, and the nodes, do a second's work.
func (w *walk) tick() {
	finishDrain(w.t, w.admin, w.namespace)
	set := &appsv1.StatefulSet{}
	there := w.get(set, w.name) == nil
	if there {
		w.observeSet(set)
	}
	for ordinal := range int32(v1.MaxReplicas) {
		w.tickMember(set, ordinal, there)
	}
	config := &corev1.ConfigMap{}
	if w.nodes.index == 0 && there && len(w.nodes.up) == int(*set.Spec.Replicas) &&
		w.get(config, resources.ConfigMapName(w.name)) == nil &&
		strings.Contains(config.Data["node.yaml"], "initial-state: new") {
		w.nodes.form(config.Annotations[v1.AnnotationClusterID])
		w.tracef("%d nodes form cluster %s", len(w.nodes.up), w.nodes.clusterID)
	}
	w.nodes.tick()
	if len(w.nodes.wrong) > 0 {
		w.fail("acknowledged writes are lost: %s", w.nodes.wrong[0])
	}
}

// observeSet does what the StatefulSet's controller tells in its status.
func (w *walk) observeSet(set *appsv1.StatefulSet) {
	template, err := json.Marshal(set.Spec.Template)
	w.must(err)
	revision := fmt.Sprintf("%s-%x", w.name, sha256.Sum256(template))[:20]
	if set.Status.UpdateRevision == revision && set.Status.ObservedGeneration == set.Generation &&
		set.Status.Replicas == *set.Spec.Replicas {
		return
	}
	before := set.DeepCopy()
	set.Status.UpdateRevision, set.Status.ObservedGeneration, set.Status.Replicas =
		revision, set.Generation, *set.Spec.Replicas
	w.must(w.admin.Status().Patch(w.t.Context(), set, client.MergeFrom(before)))
}

// tickMember makes the pod and the claim of an ordinal what the StatefulSet asks,
// and lets its node run or not.
func (w *walk) tickMember(set *appsv1.StatefulSet, ordinal int32, there bool) {
	pod, claim := &corev1.Pod{}, &corev1.PersistentVolumeClaim{}
	podThere := w.get(pod, resources.PodName(w.name, ordinal)) == nil
	claimThere := w.get(claim, resources.ClaimName(w.name, ordinal)) == nil
	if !podThere || !claimThere {
		delete(w.nodes.up, w.url(ordinal))
	}
	if podThere {
		podThere = w.tickPod(set, pod, there, there && ordinal < *set.Spec.Replicas)
	}
	if claimThere && claim.DeletionTimestamp != nil && !podThere {
		claim.Finalizers = nil // pvc-protection lets go
		w.must(client.IgnoreNotFound(w.admin.Update(w.t.Context(), claim)))
		w.tracef("volume %s of %s is gone", idOn(claim), pod.Name)
		return
	}
	if there && set.DeletionTimestamp == nil && ordinal < *set.Spec.Replicas && !podThere {
		if !claimThere {
			w.makeClaim(set, ordinal)
		}
		w.makeWalkPod(set, ordinal)
		return
	}
	if there && podThere && claimThere {
		w.ownClaim(set, claim)
	}
	if podThere && claimThere {
		w.runNode(w.url(ordinal), pod, claim)
	}
}

// ownClaim makes a claim the StatefulSet's own if that says so, or no longer its own, as
// its controller does.
func (w *walk) ownClaim(set *appsv1.StatefulSet, claim *corev1.PersistentVolumeClaim) {
	owners := slices.DeleteFunc(slices.Clone(claim.OwnerReferences), isStatefulSet)
	if set.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted == appsv1.DeletePersistentVolumeClaimRetentionPolicyType {
		owners = append(owners, *metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")))
	}
	if len(owners) != len(claim.OwnerReferences) {
		claim.OwnerReferences = owners
		w.must(w.admin.Update(w.t.Context(), claim))
	}
}

// disown does to a claim what the garbage collector does when its StatefulSet is deleted.
func (w *walk) disown(claim *corev1.PersistentVolumeClaim, orphan bool) {
	owners := slices.DeleteFunc(slices.Clone(claim.OwnerReferences), isStatefulSet)
	switch {
	case len(owners) == len(claim.OwnerReferences):
	case len(owners) == 0 && !orphan:
		w.tracef("        %s goes, too", claim.Name)
		w.must(w.admin.Delete(w.t.Context(), claim))
	default:
		claim.OwnerReferences = owners
		w.must(w.admin.Update(w.t.Context(), claim))
	}
}

func isStatefulSet(owner metav1.OwnerReference) bool { return owner.Kind == "StatefulSet" }

// tickPod goes on with a pod's end, and begins it where there is no StatefulSet
// any more that wants it. It reports whether the pod is still there.
func (w *walk) tickPod(set *appsv1.StatefulSet, pod *corev1.Pod, there, wanted bool) bool {
	owner := metav1.GetControllerOf(pod)
	if wanted && owner == nil && pod.DeletionTimestamp == nil { // an orphan is adopted
		w.must(controllerutil.SetControllerReference(set, pod, w.admin.Scheme()))
		w.must(w.admin.Update(w.t.Context(), pod))
		return true
	}
	unwanted := (there && !wanted) || (owner != nil && (!there || owner.UID != set.UID))
	if pod.DeletionTimestamp == nil && unwanted {
		w.must(w.admin.Delete(w.t.Context(), pod))
		return true
	}
	if pod.DeletionTimestamp == nil {
		return true
	}
	left, known := w.stopping[pod.UID]
	if !known {
		left = w.random.IntN(3)
	}
	w.stopping[pod.UID] = left - 1
	if left > 0 {
		return true
	}
	delete(w.nodes.up, w.urlOf(pod.Name))
	controllerutil.RemoveFinalizer(pod, kubeletFinalizer)
	w.must(client.IgnoreNotFound(w.admin.Update(w.t.Context(), pod)))
	return false
}

func (w *walk) urlOf(pod string) string { return resources.OpsURL(w.name, w.namespace, pod, true) }

// makeWalkPod makes a pod from the template. It takes a tick until it runs.
func (w *walk) makeWalkPod(set *appsv1.StatefulSet, ordinal int32) {
	pod := &corev1.Pod{ObjectMeta: *set.Spec.Template.ObjectMeta.DeepCopy(), Spec: *set.Spec.Template.Spec.DeepCopy()}
	pod.Name, pod.Namespace = resources.PodName(w.name, ordinal), w.namespace
	pod.Finalizers = []string{kubeletFinalizer}
	pod.Labels[appsv1.ControllerRevisionHashLabelKey] = set.Status.UpdateRevision
	pod.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: resources.ClaimName(w.name, ordinal)},
	}})
	pod.Spec.TerminationGracePeriodSeconds = new(int64)
	w.must(w.admin.Create(w.t.Context(), pod))
}

// runNode lets a pod's node run if its image is there, and tells the pod so.
func (w *walk) runNode(url string, pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) {
	if strings.Contains(podImage(pod), badImage) {
		delete(w.nodes.up, url)
		if len(pod.Status.ContainerStatuses) == 0 {
			w.setPod(pod.Name, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
				corev1.ConditionFalse)
		}
		return
	}
	w.nodes.up[url] = walkNode{pod.Name, idOn(claim)}
	status, err := w.nodes.Status(w.t.Context(), url, Access{})
	w.must(err)
	ready := corev1.ConditionFalse
	if status.Ready {
		ready = corev1.ConditionTrue
	}
	if len(pod.Status.Conditions) == 0 || pod.Status.Conditions[0].Status != ready {
		w.setPod(pod.Name, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, ready)
	}
}

// newWalk makes a cluster of three, without an operator as yet.
func newWalk(
	t *testing.T, e *environment, cluster *v1.RaftCluster, seed uint64, operator func(*walk) *Reconciler,
) *walk {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 7))
	w := &walk{
		fakeCluster: &fakeCluster{t: t, environment: e, namespace: cluster.Namespace, name: cluster.Name},
		random:      random,
		nodes:       newWalkNodes(random),
		stopping:    map[types.UID]int{},
		faults:      &faults{random: random, seen: map[string]client.Object{}},
	}
	w.operator = func() *Reconciler { return operator(w) }
	w.reconciler = w.operator()
	return w
}

// inMemory is an operator over an API server in memory, with faults.
func inMemory(api client.WithWatch) func(*walk) *Reconciler {
	return func(w *walk) *Reconciler {
		return &Reconciler{
			Client: w.faults.client(api, true), Live: w.faults.client(api, false), Members: w.nodes,
			Events: &events.FakeRecorder{}, DefaultImage: fixture.Image,
			signingKeys: keySource{last: publishedKeys()},
		}
	}
}
