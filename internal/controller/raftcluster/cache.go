package raftcluster

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// CacheOptions restricts the cache to the operator's objects in the given namespaces, or in all if none is
// given. Pods and PVCs are selected by the cluster label alone, as in live lists, because a PVC that a user
// creates may lack the managed-by label.
func CacheOptions(namespaces []string) cache.Options {
	pool := newInternPool()
	managed := cache.ByObject{
		Label:     labels.SelectorFromSet(labels.Set{resources.LabelManagedBy: resources.ManagedBy}),
		Transform: pool.transform,
	}
	ofClusters, err := labels.Parse(v1.LabelCluster)
	if err != nil {
		panic(fmt.Sprintf("controller: label %s: %v", v1.LabelCluster, err))
	}
	options := cache.Options{
		// RaftClusters have their own pool, so that their changing messages don't evict other objects' labels.
		DefaultTransform: newInternPool().transform,
		ByObject: map[client.Object]cache.ByObject{
			&appsv1.StatefulSet{}:           managed,
			&corev1.Service{}:               managed,
			&corev1.ConfigMap{}:             managed,
			&corev1.ServiceAccount{}:        managed,
			&corev1.Pod{}:                   {Label: ofClusters, Transform: trimPod},
			&corev1.PersistentVolumeClaim{}: {Label: ofClusters, Transform: pool.transform},
			&policyv1.PodDisruptionBudget{}: managed,
			&networkingv1.NetworkPolicy{}:   managed,
		},
	}
	if len(namespaces) > 0 {
		options.DefaultNamespaces = map[string]cache.Config{}
		for _, namespace := range namespaces {
			options.DefaultNamespaces[namespace] = cache.Config{}
		}
	}
	return options
}

// CachedKinds returns an empty object of each kind that the controller needs in its cache.
func CachedKinds() []client.Object {
	kinds := []client.Object{&v1.RaftCluster{}}
	for kind := range CacheOptions(nil).ByObject {
		kinds = append(kinds, kind)
	}
	return kinds
}

// trimPod is a cache transform that drops fields that no decision uses. Of the spec it keeps only the node and
// the containers' names and images, about a tenth of its size.
func trimPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}
	pod.ManagedFields = nil
	spec := corev1.PodSpec{NodeName: pod.Spec.NodeName}
	for _, c := range pod.Spec.Containers {
		spec.Containers = append(spec.Containers, corev1.Container{Name: c.Name, Image: c.Image})
	}
	pod.Spec = spec
	return pod, nil
}

// ClientOptions keeps Secrets out of the cache, because the operator may get Secrets by name but not list or
// watch them.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{&corev1.Secret{}}}}
}
