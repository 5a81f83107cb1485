package raftcluster

import (
	"crypto/sha256"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/lru"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// maxInternedValues limits an internPool. A cluster adds about five values. An eviction only costs memory:
// objects that arrive later share a second copy.
const maxInternedValues = 8192

// internPool saves memory by letting cached objects share equal maps, slices and strings. For example, a
// cluster's objects have the same labels, and most clusters have the same resource requests.
//
// Get and List return deep copies by default. Event handlers and reads with UnsafeDisableDeepCopy get the cached
// object itself. They must not modify it, because the change could reach other clusters' objects.
//
// An internPool is safe for concurrent use.
type internPool struct {
	// values holds each value under the SHA-256 of its JSON.
	values *lru.Cache
}

func newInternPool() internPool {
	return internPool{values: lru.New(maxInternedValues)}
}

// intern returns the pool's copy of value. If the pool has no copy, intern adds value and returns it.
func intern[T any](pool internPool, value T) T {
	encoded, err := json.Marshal(value)
	if err != nil {
		return value // The object keeps its own copy.
	}
	key := sha256.Sum256(encoded)
	stored, _ := pool.values.Get(key)
	if shared, ok := stored.(T); ok {
		return shared
	}
	pool.values.Add(key, value)
	return value
}

// transform is a cache transform. It drops the managed fields, and interns the fields that many objects repeat.
func (p internPool) transform(item any) (any, error) {
	object, ok := item.(client.Object)
	if !ok {
		return item, nil
	}
	object.SetManagedFields(nil)
	object.SetLabels(intern(p, object.GetLabels()))
	object.SetOwnerReferences(intern(p, object.GetOwnerReferences()))

	switch object := object.(type) {
	case *v1.RaftCluster:
		p.internConditions(object.Status.Conditions)
	case *appsv1.StatefulSet:
		p.internStatefulSet(&object.Spec)
	case *corev1.PersistentVolumeClaim:
		object.Spec.Resources = intern(p, object.Spec.Resources)
		object.Status.Capacity = intern(p, object.Status.Capacity)
	case *corev1.Service:
		object.Spec.Selector = intern(p, object.Spec.Selector)
		object.Spec.Ports = intern(p, object.Spec.Ports)
	case *policyv1.PodDisruptionBudget:
		object.Spec.Selector = intern(p, object.Spec.Selector)
	case *networkingv1.NetworkPolicy:
		p.internNetworkPolicy(&object.Spec)
	}
	return object, nil
}

func (p internPool) internStatefulSet(spec *appsv1.StatefulSetSpec) {
	spec.Selector = intern(p, spec.Selector)
	spec.Template.Labels = intern(p, spec.Template.Labels)
	spec.Template.Spec.Containers = intern(p, spec.Template.Spec.Containers)
	p.internPlacement(&spec.Template.Spec)
	for i := range spec.VolumeClaimTemplates {
		claim := &spec.VolumeClaimTemplates[i]
		claim.Labels = intern(p, claim.Labels)
		claim.Spec.Resources = intern(p, claim.Spec.Resources)
	}
}

// internPlacement interns the selectors of the rules that spread the members. Each repeats the StatefulSet's selector.
func (p internPool) internPlacement(spec *corev1.PodSpec) {
	for i := range spec.TopologySpreadConstraints {
		constraint := &spec.TopologySpreadConstraints[i]
		constraint.LabelSelector = intern(p, constraint.LabelSelector)
	}
	if spec.Affinity == nil || spec.Affinity.PodAntiAffinity == nil {
		return
	}
	antiAffinity := spec.Affinity.PodAntiAffinity
	for i := range antiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		term := &antiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[i]
		term.LabelSelector = intern(p, term.LabelSelector)
	}
	for i := range antiAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		term := &antiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[i].PodAffinityTerm
		term.LabelSelector = intern(p, term.LabelSelector)
	}
}

func (p internPool) internNetworkPolicy(spec *networkingv1.NetworkPolicySpec) {
	spec.PodSelector.MatchLabels = intern(p, spec.PodSelector.MatchLabels)
	for i := range spec.Ingress {
		rule := &spec.Ingress[i]
		rule.Ports = intern(p, rule.Ports)
		for j := range rule.From {
			peer := &rule.From[j]
			peer.PodSelector = intern(p, peer.PodSelector)
			peer.NamespaceSelector = intern(p, peer.NamespaceSelector)
		}
	}
}

// internConditions interns the texts one by one, because healthy clusters differ in their transition times.
func (p internPool) internConditions(conditions []metav1.Condition) {
	for i := range conditions {
		condition := &conditions[i]
		condition.Type = intern(p, condition.Type)
		condition.Status = intern(p, condition.Status)
		condition.Reason = intern(p, condition.Reason)
		condition.Message = intern(p, condition.Message)
	}
}
