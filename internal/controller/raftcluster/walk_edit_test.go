package raftcluster

import (
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// badImage is in the name of an image that nobody has.
const badImage = "no-such-image"

// walkEdit is something that a person does.
type walkEdit struct {
	name string
	do   func(*walk)
}

// walkEdits are drawn from with equal chances.
var walkEdits = []walkEdit{
	{"ask for another size", func(w *walk) { w.editSpec(w.editSize) }},
	{"ask for another size, twice", func(w *walk) {
		w.editSpec(w.editSize)
		w.run(w.random.IntN(8))
		w.editSpec(w.editSize)
	}},
	{"ask for an orderly restart", func(w *walk) {
		at := metav1.NewTime(time.Unix(1_800_000_000+w.nodes.now, 0).UTC())
		w.editSpec(func(spec *v1.RaftClusterSpec) { spec.RestartedTime = &at })
	}},
	{"pause or go on", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			if spec.ReconcilePolicy == v1.ReconcilePaused {
				spec.ReconcilePolicy = v1.ReconcileManaged
			} else {
				spec.ReconcilePolicy = v1.ReconcilePaused
			}
		})
	}},
	{"another image", func(w *walk) { w.editImage(fmt.Sprint("example.test/conclave:", w.random.IntN(3))) }},
	{"an image that nobody has", func(w *walk) { w.editImage("example.test/" + badImage + ":1") }},
	{"an image that nobody has, and back", func(w *walk) {
		before := w.resource().Spec.Image.Reference
		w.editImage("example.test/" + badImage + ":2")
		w.run(w.random.IntN(20))
		w.editImage(before)
	}},
	{"other timings", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			spec.Raft.HeartbeatIntervalMilliseconds = 50 + w.random.Int32N(50)
		})
	}},
	{"timings that can't work", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) { spec.Raft.HeartbeatIntervalMilliseconds = 400 })
	}},
	{"an even size", func(w *walk) { w.editSpec(func(spec *v1.RaftClusterSpec) { spec.Replicas = 4 }) }},
	{"keep or delete volumes of removed members", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			spec.Storage.Retention.WhenScaled = []v1.RetentionPolicy{v1.RetentionDelete, v1.RetentionRetain}[w.random.IntN(2)]
		})
	}},
	{"keep or delete volumes with the RaftCluster", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			spec.Storage.Retention.WhenDeleted = []v1.RetentionPolicy{v1.RetentionDelete, v1.RetentionRetain}[w.random.IntN(2)]
		})
	}},
	{"settings of the pods", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			spec.Pod.Annotations = map[string]string{"test/walk": fmt.Sprint(w.nodes.now)}
		})
	}},
	{"a patience with silent members", func(w *walk) {
		w.editSpec(func(spec *v1.RaftClusterSpec) {
			spec.Recovery.MemberReplacement.AfterSeconds = []int32{60, 600}[w.random.IntN(2)]
		})
	}},
	{"kubectl scale statefulset", (*walk).scaleSet},
	{"kubectl apply of the StatefulSet as a backup has it", (*walk).bringBackSet},
	{"a port of their own, first in the Service", func(w *walk) {
		service := &corev1.Service{}
		if w.get(service, w.name) == nil && service.Spec.Ports[0].Name != "theirs" {
			service.Spec.Ports = append([]corev1.ServicePort{{Name: "theirs", Port: 9000, Protocol: corev1.ProtocolTCP}},
				service.Spec.Ports...)
			w.must(w.admin.Update(w.t.Context(), service))
		}
	}},
	{"kubectl set image statefulset", (*walk).editSet},
	{"kubectl delete statefulset", (*walk).deleteSet},
	{"delete a pod", func(w *walk) { w.deletePod(w.random.Int32N(v1.MaxReplicas)) }},
	{"delete the leader's pod", func(w *walk) {
		if at := w.nodes.at(w.nodes.leader); at >= 0 {
			ordinal, _ := resources.PodOrdinal(w.name, w.nodes.members[at].Name)
			w.deletePod(ordinal)
		}
	}},
	{"delete two pods", func(w *walk) { w.deletePod(0); w.deletePod(w.random.Int32N(v1.MaxReplicas)) }},
	{"delete a volume claim and its pod", func(w *walk) {
		if ordinal, ok := w.deleteClaim(); ok {
			w.deletePod(ordinal)
		}
	}},
	{"delete a volume claim", func(w *walk) { w.deleteClaim() }},
	{"delete a Service", func(w *walk) {
		w.deleteObject(&corev1.Service{}, []string{w.name, resources.PeersServiceName(w.name)}[w.random.IntN(2)])
	}},
	{"delete the ConfigMap", func(w *walk) { w.deleteObject(&corev1.ConfigMap{}, resources.ConfigMapName(w.name)) }},
	{"write into the ConfigMap", func(w *walk) {
		config := &corev1.ConfigMap{}
		if w.get(config, resources.ConfigMapName(w.name)) == nil && w.nodes.index > 0 {
			config.Data["node.yaml"] = strings.ReplaceAll(config.Data["node.yaml"],
				"initial-state: existing", "initial-state: new")
			w.must(w.admin.Update(w.t.Context(), config))
		}
	}},
	{"delete a Secret", func(w *walk) { w.deleteObject(&corev1.Secret{}, plan.TokenSecrets(w.name)[w.random.IntN(2)]) }},
	{"delete the disruption budget", func(w *walk) { w.deleteObject(&policyv1.PodDisruptionBudget{}, w.name) }},
	{"restart the operator", func(w *walk) { w.reconciler = w.operator() }},
}

// editSpec changes what the resource asks for. An API server may well refuse that.
func (w *walk) editSpec(edit func(*v1.RaftClusterSpec)) {
	cluster := w.resource()
	before := cluster.DeepCopy()
	edit(&cluster.Spec)
	cluster.Generation++ // an API server takes no notice, and does it itself
	err := w.admin.Patch(w.t.Context(), cluster, client.MergeFrom(before))
	if err != nil && !apierrors.IsInvalid(err) {
		w.fail("edit the spec: %v", err)
	}
	w.tracef("        asked for %d members with image %q, %s",
		cluster.Spec.Replicas, cluster.Spec.Image.Reference, cluster.Spec.ReconcilePolicy)
}

func (w *walk) editSize(spec *v1.RaftClusterSpec) {
	spec.Replicas = walkSizes[w.random.IntN(len(walkSizes))]
}

func (w *walk) editImage(reference string) {
	w.editSpec(func(spec *v1.RaftClusterSpec) { spec.Image.Reference = reference })
}

// changeSet changes the StatefulSet behind the operator's back.
func (w *walk) changeSet(edit func(*appsv1.StatefulSet)) {
	set := &appsv1.StatefulSet{}
	if w.get(set, w.name) != nil {
		return
	}
	edit(set)
	w.must(w.admin.Update(w.t.Context(), set))
}

func (w *walk) scaleSet() {
	w.changeSet(func(set *appsv1.StatefulSet) {
		*set.Spec.Replicas = w.random.Int32N(v1.MaxReplicas + 1)
		w.tracef("        statefulset: %d", *set.Spec.Replicas)
	})
}

// bringBackSet makes the StatefulSet say that it is of another size.
func (w *walk) bringBackSet() {
	w.changeSet(func(set *appsv1.StatefulSet) {
		*set.Spec.Replicas = 1 + w.random.Int32N(v1.MaxReplicas)
		set.Annotations[v1.AnnotationMembers] = fmt.Sprint(*set.Spec.Replicas)
		w.tracef("        statefulset: %d, by its own record", *set.Spec.Replicas)
	})
}

func (w *walk) editSet() {
	w.changeSet(func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.Containers[0].Image = "example.test/" + badImage + ":3"
	})
}

// deleteSet deletes the StatefulSet, with its pods or without.
func (w *walk) deleteSet() {
	set := &appsv1.StatefulSet{}
	if w.get(set, w.name) != nil {
		return
	}
	w.deleteThisSet(set, w.random.IntN(2) == 0)
}

func (w *walk) deleteThisSet(set *appsv1.StatefulSet, orphan bool) {
	w.tracef("        orphan %v", orphan)
	w.must(w.admin.Delete(w.t.Context(), set, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	for ordinal := range int32(v1.MaxReplicas) {
		pod := &corev1.Pod{}
		if orphan && w.get(pod, resources.PodName(w.name, ordinal)) == nil {
			pod.OwnerReferences = nil
			w.must(w.admin.Update(w.t.Context(), pod))
		}
		claim := &corev1.PersistentVolumeClaim{}
		if w.get(claim, resources.ClaimName(w.name, ordinal)) == nil {
			w.disown(claim, orphan)
		}
	}
}

func (w *walk) deletePod(ordinal int32) {
	w.deleteObject(&corev1.Pod{}, resources.PodName(w.name, ordinal))
}

// deleteClaim deletes the volume claim of one member, unless some voter has lost
// its volume already: whoever deletes those of most voters deletes the cluster.
func (w *walk) deleteClaim() (int32, bool) {
	state := w.voterState()
	if len(state.voters) < 3 || len(state.claims) < len(state.voters) {
		return 0, false
	}
	set := &appsv1.StatefulSet{}
	if w.get(set, w.name) != nil {
		return 0, false
	}
	ordinal := w.random.Int32N(max(1, *set.Spec.Replicas))
	w.deleteObject(&corev1.PersistentVolumeClaim{}, resources.ClaimName(w.name, ordinal))
	return ordinal, true
}

func (w *walk) deleteObject(object client.Object, name string) {
	object.SetName(name)
	object.SetNamespace(w.namespace)
	w.tracef("        delete %s", plan.Describe(object))
	if err := w.admin.Delete(w.t.Context(), object); client.IgnoreNotFound(err) != nil {
		w.fail("delete %s: %v", name, err)
	}
}

// makeFeasible sets a spec that the operator can reach, and deletes the retained volumes of removed members.
func (w *walk) makeFeasible(replicas int32) {
	w.editSpec(func(spec *v1.RaftClusterSpec) {
		spec.ReconcilePolicy, spec.Replicas = v1.ReconcileManaged, replicas
		spec.Image.Reference = "example.test/conclave:9"
		spec.Raft.HeartbeatIntervalMilliseconds = 100
		spec.Storage.Retention.WhenScaled = v1.RetentionDelete
	})
	var claims corev1.PersistentVolumeClaimList
	w.must(w.admin.List(w.t.Context(), &claims, client.InNamespace(w.namespace)))
	for i := range claims.Items {
		if isLeftOver(&claims.Items[i]) {
			w.deleteObject(&claims.Items[i], claims.Items[i].Name)
		}
	}
}
