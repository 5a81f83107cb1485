package raftcluster

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// reclass asks for volumes of another class.
func (c *fakeCluster) reclass(class *string) {
	c.t.Helper()
	cluster := c.resource()
	before := cluster.DeepCopy()
	cluster.Spec.Storage.StorageClassName = class
	cluster.Generation++ // as an API server would
	c.must(c.admin.Patch(c.t.Context(), cluster, client.MergeFrom(before)))
}

// wait does what happens where no volume can be made: the StatefulSet's controller
// makes claims and pods, which wait, and what belonged to an earlier StatefulSet goes.
func (c *fakeCluster) wait() {
	c.t.Helper()
	set := &appsv1.StatefulSet{}
	missing := c.get(set, c.name) != nil
	for ordinal := range int32(3) {
		pod, claim := &corev1.Pod{}, &corev1.PersistentVolumeClaim{}
		podMissing := c.get(pod, resources.PodName(c.name, ordinal)) != nil
		if !podMissing && (missing || !metav1.IsControlledBy(pod, set)) {
			c.must(c.admin.Delete(c.t.Context(), pod, client.GracePeriodSeconds(0)))
			podMissing = true
		}
		claimMissing := c.get(claim, resources.ClaimName(c.name, ordinal)) != nil
		if !claimMissing && claim.DeletionTimestamp != nil {
			claim.Finalizers = nil // no pod that uses it has a node
			c.must(client.IgnoreNotFound(c.admin.Update(c.t.Context(), claim)))
			continue
		}
		if missing {
			continue
		}
		if claimMissing {
			claim = set.Spec.VolumeClaimTemplates[0].DeepCopy()
			claim.Name, claim.Namespace = resources.ClaimName(c.name, ordinal), c.namespace
			c.must(c.admin.Create(c.t.Context(), claim))
			before := claim.DeepCopy()
			claim.Status.Phase = corev1.ClaimPending
			c.must(c.admin.Status().Patch(c.t.Context(), claim, client.MergeFrom(before)))
		}
		if podMissing {
			pod = &corev1.Pod{ObjectMeta: *set.Spec.Template.ObjectMeta.DeepCopy(), Spec: *set.Spec.Template.Spec.DeepCopy()}
			pod.Name, pod.Namespace = resources.PodName(c.name, ordinal), c.namespace
			pod.OwnerReferences = []metav1.OwnerReference{
				*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
			}
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: resources.ClaimName(c.name, ordinal)},
			}})
			c.must(c.admin.Create(c.t.Context(), pod))
		}
	}
}

// classes are what StatefulSet and claims ask for.
func (c *fakeCluster) classes() string {
	c.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	c.must(c.admin.List(c.t.Context(), &claims, client.InNamespace(c.namespace)))
	set := &appsv1.StatefulSet{}
	if c.get(set, c.name) != nil {
		return "no StatefulSet"
	}
	classes := []string{ptr.Deref(set.Spec.VolumeClaimTemplates[0].Spec.StorageClassName, "default")}
	for _, claim := range claims.Items {
		classes = append(classes, ptr.Deref(claim.Spec.StorageClassName, "default"))
	}
	return strings.Join(classes, " ")
}

func TestWrongStorageClassIsCorrectedBeforeThereIsAVolume(t *testing.T) {
	tier.Long(t)
	rates := []int{0, 8}
	if testing.Short() {
		rates = rates[1:]
	}
	for _, oneIn := range rates {
		for from, to := range map[*string]*string{
			ptr.To("nosuch"): ptr.To("fast"), nil: ptr.To("fast"), ptr.To("slow"): nil,
		} {
			t.Run(fmt.Sprint(ptr.Deref(from, "default"), " to ", ptr.Deref(to, "default"), ", one call fails in ", oneIn),
				func(t *testing.T) {
					cluster := fixture.Cluster(3)
					cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
					cluster.Spec.Storage.StorageClassName = from
					api := apiInMemory(t, cluster)
					f := &faults{random: rand.New(rand.NewPCG(1, 3)), seen: map[string]client.Object{}}
					members := &fakeMembers{}
					c := &fakeCluster{
						t:           t,
						environment: &environment{admin: api, members: members},
						namespace:   cluster.Namespace,
						name:        cluster.Name,
					}
					r := &Reconciler{
						Client: f.client(api, true), Live: f.client(api, false), Members: faultyMembers{members, f},
						Events: &events.FakeRecorder{}, DefaultImage: fixture.Image,
						signingKeys: keySource{last: publishedKeys()},
					}
					passes := func(oneIn int, then func()) {
						f.oneIn = oneIn
						for range 60 {
							_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
							if err != nil && f.oneIn == 0 {
								t.Fatal(err)
							}
							then()
						}
					}
					passes(0, c.wait)
					config := &corev1.ConfigMap{}
					c.must(c.get(config, "cfg-config"))
					c.reclass(to)
					passes(oneIn, c.wait)
					passes(0, c.wait)
					if got, want :=
						c.classes(), strings.TrimSuffix(strings.Repeat(ptr.Deref(to, "default")+" ", 4), " "); got != want {
						t.Fatalf("StatefulSet and claims ask for %s, want %s", got, want)
					}
					after := &corev1.ConfigMap{}
					c.must(c.get(after, "cfg-config"))
					if after.UID != config.UID ||
						after.Annotations[v1.AnnotationClusterID] != config.Annotations[v1.AnnotationClusterID] {
						t.Error("it has become another cluster")
					}
					// play makes them with a volume
					c.must(api.DeleteAllOf(t.Context(), &corev1.PersistentVolumeClaim{}, client.InNamespace(c.namespace)))
					c.must(api.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace(c.namespace)))
					g := &group{}
					passes(0, func() { c.simulate(g) })
					c.isSettled(g, 3)
				})
		}
	}
}

// On a real API server, with the operator's own rights.
func TestWrongStorageClassIsCorrectedOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Storage: v1.StorageSpec{StorageClassName: ptr.To("nosuch")}})
	awaitObject(c, &appsv1.StatefulSet{}, "cfg", nil)
	c.wait()
	c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionFalse, v1.ReasonVolumePending)
	c.reclass(ptr.To("fast"))
	eventually(t, func() string {
		c.wait()
		if got := c.classes(); got != "fast fast fast fast" {
			return "StatefulSet and claims ask for " + got
		}
		return ""
	})
	if refused := e.refused.Load(); refused != nil {
		t.Error(*refused)
	}
}

// growingClass makes a StorageClass, which other tests may have made before.
func (e *environment) growingClass(t *testing.T, name string, growing bool) {
	t.Helper()
	class := &storagev1.StorageClass{
		ObjectMeta:           metav1.ObjectMeta{Name: name},
		Provisioner:          "example.test/none",
		AllowVolumeExpansion: &growing,
	}
	if err := e.admin.Create(t.Context(), class); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.admin.Delete(t.Context(), class) })
}

func TestVolumesGrowOnAnAPIServerIfTheirClassAllowsIt(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	e.growingClass(t, "grows", true)
	e.growingClass(t, "stays", false)
	for class, want := range map[string]string{
		"grows": v1.ReasonAllVolumesBound, "stays": v1.ReasonVolumeExpansionRefused,
	} {
		t.Run(class, func(t *testing.T) {
			c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Storage: v1.StorageSpec{StorageClassName: ptr.To(class)}})
			c.start()
			c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
			c.volumes()
			c.enlarge("2Gi")
			eventually(t, func() string {
				c.volumes()
				for _, now := range c.resource().Status.Conditions {
					if now.Type == v1.ConditionVolumesReady && now.Reason == want &&
						now.ObservedGeneration == c.resource().Generation {
						return ""
					}
				}
				return "the volumes have " + c.sizes()
			})
			told := c.awaitCondition(v1.ConditionVolumesReady,
				map[string]metav1.ConditionStatus{"grows": "True", "stays": "False"}[class], want)
			if (class == "grows" && c.sizes() != "2Gi 2Gi 2Gi") ||
				(class == "stays" && !strings.Contains(told.Message, "must support resize")) {
				t.Errorf("the volumes have %s, and %+v is told", c.sizes(), told)
			}
			c.awaitCondition(v1.ConditionStalled, metav1.ConditionFalse, v1.ReasonNotStalled)
			if class == "stays" { // and so the size can be taken back
				c.enlarge("1Gi")
				c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionTrue, v1.ReasonAllVolumesBound)
			}
		})
	}
}
