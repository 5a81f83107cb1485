package raftcluster

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

func defaultClass(name, provisioner string) *storagev1.StorageClass {
	annotations := map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}
	metadata := metav1.ObjectMeta{Name: name, Annotations: annotations}
	return &storagev1.StorageClass{ObjectMeta: metadata, Provisioner: provisioner}
}

// localVolume returns an unbound volume of the class "disks".
func localVolume(name, node string) *corev1.PersistentVolume {
	volume := volumeInRack(node)
	volume.Name = name
	volume.Spec.StorageClassName = "disks"
	volume.Spec.Capacity[corev1.ResourceStorage] = resource.MustParse("1Ti")
	volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Key = corev1.LabelHostname
	volume.Status.Phase = corev1.VolumeAvailable
	return volume
}

// staticDisks has three members with local volumes, of which cfg-2 is Pending because node2 is down. node3 is cordoned.
type staticDisks struct {
	o       *plan.Observed
	class   *storagev1.StorageClass
	spares  []*corev1.PersistentVolume
	layout  string
	pending map[string]string
	// forbidden is the type of the list that the operator may not read, or nil.
	forbidden reflect.Type
}

func (s *staticDisks) addSpare(node string) *corev1.PersistentVolume {
	s.spares = append(s.spares, localVolume("spare-"+node, node))
	return s.spares[len(s.spares)-1]
}

func (s *staticDisks) requestClass(name string) {
	s.o.StatefulSet().Spec.VolumeClaimTemplates[0].Spec.StorageClassName = &name
}

// observe returns the description of cfg-2's volume.
func (s *staticDisks) observe(t *testing.T) plan.PendingVolume {
	objects := []client.Object{s.class}
	nodes, _ := parseNodes(s.layout)
	for i := range nodes {
		objects = append(objects, &nodes[i])
	}
	for _, spare := range s.spares {
		objects = append(objects, spare)
	}
	for member, pod := range s.o.Pods {
		objects = append(objects, pod)
		pod.Spec.NodeName = "node0"
		pod.Status.Conditions = nil
		if node := s.pending[member]; node != "" {
			volume := localVolume(member, node)
			volume.Status.Phase = corev1.VolumeBound
			objects = append(objects, volume)
			s.o.Claims["data-"+member].Spec.VolumeName = volume.Name
			pod.Spec.NodeName = ""
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
		}
	}
	list := func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
		if reflect.TypeOf(list) == s.forbidden {
			return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no rule allows it"))
		}
		return c.List(ctx, list, options...)
	}
	r := &Reconciler{Live: interceptor.NewClient(apiInMemory(t, objects...), interceptor.Funcs{List: list})}
	r.observeStrandedVolumes(t.Context(), s.o)
	return s.o.PendingVolumes["cfg-2"]
}

// newStaticDisks changes o, but a later call can reuse it.
func newStaticDisks(o *plan.Observed) *staticDisks {
	s := &staticDisks{
		o:       o,
		class:   defaultClass("disks", "kubernetes.io/no-provisioner"),
		layout:  "a b c:down d:cordoned",
		pending: map[string]string{"cfg-2": "node2"},
	}
	s.requestClass("disks")
	return s
}

func TestStrandedVolumeNeedsStorageForSuccessor(t *testing.T) {
	reserveFor := func(claim string) func(*staticDisks) {
		return func(s *staticDisks) {
			s.addSpare("node1").Spec.ClaimRef = &corev1.ObjectReference{Namespace: s.o.Cluster.Namespace, Name: claim}
		}
	}
	useDefault := func(s *staticDisks) { s.o.StatefulSet().Spec.VolumeClaimTemplates[0].Spec.StorageClassName = nil }
	o := observeSettled(t)
	for _, test := range []struct {
		name      string
		mayGiveUp bool
		edit      func(*staticDisks)
	}{
		{"no spare", false, func(*staticDisks) {}},
		{"no spare in the default class", false, useDefault},
		{"no spare, and no such class", false, func(s *staticDisks) { s.class = defaultClass("other", "csi.example.test") }},
		{"a spare on the lost node", false, func(s *staticDisks) { s.addSpare("node2") }},
		{"a spare on a cordoned node", false, func(s *staticDisks) { s.addSpare("node3") }},
		{"a spare of another class", false, func(s *staticDisks) { s.addSpare("node1").Spec.StorageClassName = "other" }},
		{"a released spare", false, func(s *staticDisks) { s.addSpare("node1").Status.Phase = corev1.VolumeReleased }},
		{"a spare for another PVC", false, reserveFor("data-cfg-1")},
		{"a small spare", false, func(s *staticDisks) {
			s.addSpare("node1").Spec.Capacity[corev1.ResourceStorage] = resource.MustParse("1Mi")
		}},
		{"a spare block device", false, func(s *staticDisks) {
			s.addSpare("node1").Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
		}},
		{"a spare with a VolumeAttributesClass", false, func(s *staticDisks) {
			s.addSpare("node1").Spec.VolumeAttributesClassName = new("fast")
		}},
		{"a read-only spare", false, func(s *staticDisks) { s.addSpare("node1").Spec.AccessModes[0] = corev1.ReadOnlyMany }},
		{"a spare, and one for this PVC on the lost node", false, func(s *staticDisks) {
			s.addSpare("node1")
			s.addSpare("node2").Spec.ClaimRef = &corev1.ObjectReference{Namespace: s.o.Cluster.Namespace, Name: "data-cfg-2"}
		}},
		{"one spare for two members", false, func(s *staticDisks) {
			s.pending["cfg-1"] = "node2"
			s.addSpare("node1")
		}},

		{"a spare", true, func(s *staticDisks) { s.addSpare("node1") }},
		{"a spare for all nodes", true, func(s *staticDisks) { s.addSpare("node2").Spec.NodeAffinity = nil }},
		{"a spare for this PVC", true, reserveFor("data-cfg-2")},
		{"two spares for two members", true, func(s *staticDisks) {
			s.pending["cfg-1"] = "node2"
			s.addSpare("node0")
			s.addSpare("node1")
		}},
		{"a provisioner", true, func(s *staticDisks) { s.class.Provisioner = "csi.example.test" }},
		{"a provisioner in the default class", true, func(s *staticDisks) {
			s.class = defaultClass("other", "csi.example.test")
			useDefault(s)
		}},
		{"a deleted Node", true, func(s *staticDisks) { s.layout = "a b" }},
		{"a spare of another class for this PVC", true, func(s *staticDisks) {
			reserveFor("data-cfg-2")(s)
			s.spares[0].Spec.StorageClassName = "other"
		}},
		{"a spare for this PVC, beside another stranded member", true, func(s *staticDisks) {
			s.pending["cfg-1"] = "node2"
			reserveFor("data-cfg-2")(s)
		}},
		{"a spare whose annotation names the class", true, func(s *staticDisks) {
			spare := s.addSpare("node1")
			spare.Spec.StorageClassName = ""
			spare.Annotations = map[string]string{corev1.BetaStorageClassAnnotation: "disks"}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newStaticDisks(o)
			test.edit(s)
			got := s.observe(t)
			if !got.Stranded || (got.SuccessorFits || got.NodeDeleted) != test.mayGiveUp {
				t.Errorf("got %+v, want a stranded volume that its member may give up: %t", got, test.mayGiveUp)
			}
		})
	}
}

func TestStrandedVolumeWithoutStoragePermissions(t *testing.T) {
	o := observeSettled(t)
	for _, list := range []client.ObjectList{&storagev1.StorageClassList{}, &corev1.PersistentVolumeList{}} {
		s := newStaticDisks(o)
		s.forbidden = reflect.TypeOf(list)
		want := plan.PendingVolume{Stranded: true, StorageUnknown: true, SuccessorFits: true}
		if got := s.observe(t); got != want {
			t.Errorf("without the permission for a %T: got %+v, want %+v", list, got, want)
		}
	}
}

func TestRequestedClassOfSeveralDefaults(t *testing.T) {
	class := func(name, annotation string, createdAt int64) storagev1.StorageClass {
		return storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{
			Name:              name,
			Annotations:       map[string]string{annotation: "true"},
			CreationTimestamp: metav1.NewTime(time.Unix(createdAt, 0)),
		}}
	}
	classes := []storagev1.StorageClass{
		class("a", defaultClassAnnotation, 1),
		class("b", betaDefaultClassAnnotation, 2),
		class("c", defaultClassAnnotation, 2),
		class("d", "other", 3),
	}
	if got := requestedClass(&corev1.PersistentVolumeClaim{}, classes); got != "b" {
		t.Errorf("requestedClass() = %q, want b, the first of the newest defaults", got)
	}
}

// If the spare's node is full, the scheduler's message must not make another node look usable.
func TestNodeWithoutSpareVolumeIsExcluded(t *testing.T) {
	s := newStaticDisks(observeSettled(t))
	s.addSpare("node1")
	if got := s.observe(t); got.ExcludedNodes != 1 {
		t.Errorf("got %+v, want 1 excluded node", got)
	}
}

func TestVolumeOfCordonedOrReadyNodeIsNotStranded(t *testing.T) {
	o := observeSettled(t)
	for _, node := range []string{"node1", "node3"} {
		s := newStaticDisks(o)
		s.pending["cfg-2"] = node
		if got := s.observe(t); got.Stranded {
			t.Errorf("the volume of %s: got %+v, want no stranded volume", node, got)
		}
	}
}
