package configexport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/harness/kubesim"
)

// deployCluster is the Kubernetes of TestRandomDeploys. Unlike cluster, it refuses a patch of an outdated object.
type deployCluster struct{ *cluster }

func (c *deployCluster) Patch(
	_ context.Context, object client.Object, patch client.Patch, _ ...client.PatchOption,
) error {
	old := c.objects[keyOf(object)]
	if old == nil {
		return apierrors.NewNotFound(schema.GroupResource{}, object.GetName())
	}
	next := clone(object)
	switch object.(type) {
	case *appsv1.Deployment, *appsv1.StatefulSet:
		next = clone(old)
		data, err := patch.Data(object)
		if err := errors.Join(err, json.Unmarshal(data, next)); err != nil {
			return err
		}
		if revisionName(next) != revisionName(old) {
			next.SetGeneration(old.GetGeneration() + 1)
		}
	case *metav1.PartialObjectMetadata:
		next = clone(old)
		next.SetOwnerReferences(object.GetOwnerReferences())
	}
	return c.replace(old, next, object)
}

// replace stores the result of a patch, and copies it into response, as a real client does.
func (c *deployCluster) replace(old, next, response client.Object) error {
	if next.GetResourceVersion() != old.GetResourceVersion() && !onTrial(old) {
		return apierrors.NewConflict(schema.GroupResource{}, old.GetName(), errors.New("the object has changed"))
	}
	if err := c.admit(old, next); err != nil {
		return err
	}
	c.save(next)
	return c.Get(context.Background(), client.ObjectKeyFromObject(next), response)
}

// deployStatusWriter writes only the field Status.
type deployStatusWriter struct {
	client.SubResourceWriter
	cluster *deployCluster
}

func (c *deployCluster) Status() client.SubResourceWriter { return deployStatusWriter{cluster: c} }

func (s deployStatusWriter) Patch(
	_ context.Context, object client.Object, _ client.Patch, _ ...client.SubResourcePatchOption,
) error {
	old := s.cluster.objects[keyOf(object)]
	next := clone(old)
	next.SetResourceVersion(object.GetResourceVersion())
	structField(next, "Status").Set(structField(clone(object), "Status"))
	next.SetManagedFields([]metav1.ManagedFieldsEntry{{Subresource: "status", Time: &metav1.Time{Time: s.cluster.now}}})
	return s.cluster.replace(old, next, object)
}

func structField(object client.Object, name string) reflect.Value {
	return reflect.ValueOf(object).Elem().FieldByName(name)
}

func shortHash(parts ...any) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Appendln(nil, parts...)))
}

// configMapIn returns the name of a pod's only ConfigMap.
func configMapIn(pod *corev1.PodSpec) string { return pod.Containers[0].EnvFrom[0].ConfigMapRef.Name }

// revisionName identifies a workload's pod template.
func revisionName(workload client.Object) string { return kubesim.TemplateHash(templateOf(workload)) }

func replicasField(workload client.Object) *int32 {
	if set, ok := workload.(*appsv1.StatefulSet); ok {
		return set.Spec.Replicas
	}
	return workload.(*appsv1.Deployment).Spec.Replicas
}

// valueIn returns the value in a ConfigMap, or "" if that doesn't exist.
func (c *deployCluster) valueIn(name string) string {
	configMap, exists := c.objects["ConfigMap/"+name].(*corev1.ConfigMap)
	if !exists {
		return ""
	}
	return configMap.Data["mode"]
}

// regularPods returns a workload's pods, without trial pods and terminating pods.
func (c *deployCluster) regularPods(workload client.Object) []*corev1.Pod {
	return slices.DeleteFunc(all[*corev1.Pod](c.cluster), func(pod *corev1.Pod) bool {
		return pod.Labels["app"] != workload.GetName() || onTrial(pod) || pod.DeletionTimestamp != nil
	})
}
