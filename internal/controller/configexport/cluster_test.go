package configexport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// cluster models one namespace of Kubernetes: the API server, the workloads' controllers,
// the garbage collector, and a kubelet whose program behaves as the key "mode" says.
type cluster struct {
	client.Client
	now time.Time
	// objects are keyed by "Kind/name".
	objects map[string]client.Object
	created int
	// runs is the mode with which each pod has started.
	runs map[types.UID]string
	// full keeps trial pods from getting a node.
	full bool
	// revoked is a mode with which no pod is ready any more.
	revoked string
	// denied is a kind of list that the operator may not read.
	denied string
	// admit sees each write of the operator before it happens. old is nil for a creation, and object for a deletion.
	admit func(old, object client.Object) error
}

var errKilled = errors.New("the operator was killed")

func kindOf(object runtime.Object) string {
	if partial, ok := object.(*metav1.PartialObjectMetadata); ok {
		return partial.Kind
	}
	if partial, ok := object.(*metav1.PartialObjectMetadataList); ok {
		return partial.Kind
	}
	return reflect.TypeOf(object).Elem().Name()
}

func keyOf(object client.Object) string { return kindOf(object) + "/" + object.GetName() }

func clone(object client.Object) client.Object { return object.DeepCopyObject().(client.Object) }

func all[T client.Object](c *cluster) (found []T) {
	for _, object := range c.objects {
		if typed, ok := object.(T); ok {
			found = append(found, typed)
		}
	}
	slices.SortFunc(found, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
	return found
}

func (c *cluster) add(object client.Object) {
	c.created++
	object.SetUID(types.UID(fmt.Sprint("uid-", c.created)))
	object.SetResourceVersion(fmt.Sprint(c.created))
	object.SetCreationTimestamp(metav1.NewTime(c.now))
	c.objects[keyOf(object)] = object
}

func (c *cluster) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	object := c.objects[kindOf(into)+"/"+key.Name]
	if object == nil {
		return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
	}
	if _, partial := into.(*metav1.PartialObjectMetadata); partial {
		into.SetOwnerReferences(object.GetOwnerReferences())
	} else {
		reflect.ValueOf(into).Elem().Set(reflect.ValueOf(clone(object)).Elem())
	}
	return nil
}

func (c *cluster) List(_ context.Context, list client.ObjectList, options ...client.ListOption) error {
	if kindOf(list) == c.denied {
		return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no rule allows it"))
	}
	selector := (&client.ListOptions{LabelSelector: labels.Everything()}).ApplyOptions(options).LabelSelector
	var items []runtime.Object
	for _, object := range all[client.Object](c) {
		if kindOf(object)+"List" == kindOf(list) && selector.Matches(labels.Set(object.GetLabels())) {
			items = append(items, clone(object))
		}
	}
	if _, partial := list.(*metav1.PartialObjectMetadataList); partial {
		for i, item := range items {
			items[i] = meta.AsPartialObjectMetadata(item.(client.Object))
		}
	}
	return meta.SetList(list, items)
}

func (c *cluster) Create(_ context.Context, object client.Object, _ ...client.CreateOption) error {
	if c.objects[keyOf(object)] != nil {
		return apierrors.NewAlreadyExists(schema.GroupResource{}, object.GetName())
	}
	if err := c.admit(nil, object); err != nil {
		return err
	}
	c.add(object)
	c.objects[keyOf(object)] = clone(object)
	return nil
}

func (c *cluster) Patch(_ context.Context, object client.Object, patch client.Patch, _ ...client.PatchOption) error {
	old, next := c.objects[keyOf(object)], clone(object)
	if kind := kindOf(object); kind == "Deployment" || kind == "StatefulSet" {
		data, err := patch.Data(object)
		next = clone(old)
		if err := errors.Join(err, json.Unmarshal(data, next)); err != nil {
			return err
		}
		next.SetGeneration(next.GetGeneration() + 1)
	}
	if err := c.admit(old, next); err != nil {
		return err
	}
	c.objects[keyOf(object)] = next
	return nil
}

func (c *cluster) Delete(_ context.Context, object client.Object, _ ...client.DeleteOption) error {
	if err := c.admit(c.objects[keyOf(object)], nil); err != nil {
		return err
	}
	delete(c.objects, keyOf(object))
	return nil
}

type statusWriter struct {
	client.SubResourceWriter
	cluster *cluster
}

func (c *cluster) Status() client.SubResourceWriter { return statusWriter{cluster: c} }

func (s statusWriter) Patch(
	ctx context.Context, object client.Object, patch client.Patch, _ ...client.SubResourcePatchOption,
) error {
	return s.cluster.Patch(ctx, object, patch)
}

func (c *cluster) podsOf(owner client.Object) []*corev1.Pod {
	return slices.DeleteFunc(all[*corev1.Pod](c), func(pod *corev1.Pod) bool { return !metav1.IsControlledBy(pod, owner) })
}

func isReady(pod *corev1.Pod) bool {
	return len(pod.Status.Conditions) > 0 && pod.Status.Conditions[0].Status == corev1.ConditionTrue
}

func onTrial(object client.Object) bool { return object.GetLabels()[v1.LabelTrial] != "" }

func isKept(object client.Object) bool { return object.GetLabels()[v1.LabelFailedTrial] != "" }

func (c *cluster) addPod(owner client.Object, template *corev1.PodTemplateSpec, name string) *corev1.Pod {
	template = template.DeepCopy()
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Name, pod.OwnerReferences = owner.GetName()+"-"+name, ownedBy(owner, schema.GroupVersionKind{})
	c.add(pod)
	return pod
}

// step runs each controller once.
func (c *cluster) step() {
	owners := map[types.UID]bool{}
	for _, object := range c.objects {
		owners[object.GetUID()] = true
	}
	maps.DeleteFunc(c.objects, func(_ string, object client.Object) bool {
		owner := metav1.GetControllerOfNoCopy(object)
		return owner != nil && !owners[owner.UID]
	})
	for _, deployment := range all[*appsv1.Deployment](c) {
		c.stepDeployment(deployment)
	}
	for _, set := range all[*appsv1.StatefulSet](c) {
		c.stepStatefulSet(set)
	}
	for _, set := range all[*appsv1.ReplicaSet](c) {
		pods := c.podsOf(set)
		for range int(*set.Spec.Replicas) - len(pods) {
			c.addPod(set, &set.Spec.Template, fmt.Sprint(c.created))
		}
		for _, pod := range pods[min(len(pods), int(*set.Spec.Replicas)):] {
			delete(c.objects, keyOf(pod))
		}
	}
	for _, pod := range all[*corev1.Pod](c) {
		c.stepPod(pod)
	}
}

// stepDeployment has maxSurge 1 and maxUnavailable 0.
func (c *cluster) stepDeployment(d *appsv1.Deployment) {
	var current *appsv1.ReplicaSet
	var old []*appsv1.ReplicaSet
	ready, total := int32(0), int32(0)
	for _, set := range all[*appsv1.ReplicaSet](c) {
		if !metav1.IsControlledBy(set, d) {
			continue
		}
		up := int32(len(slices.DeleteFunc(c.podsOf(set), func(pod *corev1.Pod) bool { return !isReady(pod) })))
		if ready += up; equality.Semantic.DeepEqual(set.Spec.Template, d.Spec.Template) {
			current = set
		} else if *set.Spec.Replicas = min(up, *set.Spec.Replicas); up > 0 {
			old = append(old, set)
		}
		total += *set.Spec.Replicas
	}
	if current == nil {
		current = &appsv1.ReplicaSet{
			Spec: appsv1.ReplicaSetSpec{Replicas: new(int32(0)), Template: *d.Spec.Template.DeepCopy()},
		}
		current.Name, current.Labels, current.OwnerReferences =
			fmt.Sprint(d.Name, "-", c.created), d.Spec.Template.Labels, ownedBy(d, schema.GroupVersionKind{})
		c.add(current)
	}
	if len(old) > 0 && ready > *d.Spec.Replicas {
		*old[0].Spec.Replicas, total = *old[0].Spec.Replicas-1, total-1
	}
	*current.Spec.Replicas = min(*d.Spec.Replicas, *current.Spec.Replicas+max(0, *d.Spec.Replicas+1-total))
	d.Status = appsv1.DeploymentStatus{
		ObservedGeneration: d.Generation,
		AvailableReplicas:  ready,
		Replicas:           total,
		UpdatedReplicas:    *current.Spec.Replicas,
	}
}

// stepStatefulSet replaces a pod only while all are ready, as OrderedReady does.
func (c *cluster) stepStatefulSet(s *appsv1.StatefulSet) {
	revision := fmt.Sprint(s.Spec.Template.Annotations, s.Spec.Template.Spec.Containers[0].Image)
	s.Status = appsv1.StatefulSetStatus{ObservedGeneration: s.Generation, UpdateRevision: revision}
	var outdated client.Object
	for i := range *s.Spec.Replicas {
		pod, _ := c.objects[fmt.Sprint("Pod/", s.Name, "-", i)].(*corev1.Pod)
		if pod == nil {
			pod = c.addPod(s, &s.Spec.Template, fmt.Sprint(i))
			pod.Labels[appsv1.ControllerRevisionHashLabelKey] = revision
		}
		if !isReady(pod) {
			return
		}
		if s.Status.AvailableReplicas++; pod.Labels[appsv1.ControllerRevisionHashLabelKey] != revision {
			outdated = pod
		}
	}
	if outdated != nil {
		delete(c.objects, keyOf(outdated))
	}
}

// modeOf returns the mode in a container's sources, or "mixed" if they differ.
func (c *cluster) modeOf(container *corev1.Container) string {
	var modes []string
	for _, source := range container.EnvFrom {
		if source.SecretRef != nil {
			modes = append(modes, filesOf(c.objects["Secret/"+source.SecretRef.Name])["mode"])
		} else {
			modes = append(modes, filesOf(c.objects["ConfigMap/"+source.ConfigMapRef.Name])["mode"])
		}
	}
	if len(slices.Compact(modes)) > 1 {
		return "mixed"
	}
	return modes[0]
}

// stepPod starts the program with the content that the pod refers to. The image "needy" needs
// the mode "cure", "stumbling" exits once, and "broken" never works. A crashed container stays in its back-off.
func (c *cluster) stepPod(pod *corev1.Pod) {
	container, status, now := pod.Spec.Containers[0], &pod.Status, metav1.NewTime(c.now)
	if limit := pod.Spec.ActiveDeadlineSeconds; limit != nil && c.now.Unix()-pod.CreationTimestamp.Unix() >= *limit {
		status.Phase, status.Reason, status.Conditions = corev1.PodFailed, "DeadlineExceeded", nil
		return
	}
	if c.full && onTrial(pod) {
		status.Conditions = []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes are available."},
		}
		return
	}
	if c.runs[pod.UID] == "" {
		c.runs[pod.UID] = c.modeOf(&container)
		*status = corev1.PodStatus{
			Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{
				{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: now},
			},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: "app", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}},
			},
		}
		return
	}
	mode, age, ready := c.runs[pod.UID], c.now.Sub(pod.CreationTimestamp.Time), corev1.ConditionFalse
	app := &status.ContainerStatuses[0]
	exit := corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{
			ExitCode: 3, Reason: "Error", StartedAt: pod.CreationTimestamp, FinishedAt: now,
		},
	}
	switch {
	case app.State.Terminated != nil:
	case container.Image == "stumbling" && app.RestartCount == 0:
		app.RestartCount, app.LastTerminationState, app.State.Running.StartedAt = 1, exit, now
	case mode == "crash" || mode == "mixed" || (mode == "late" && age >= 30*time.Second) ||
		(mode == "outside" && !onTrial(pod)) ||
		container.Image == "broken" || (container.Image == "needy" && mode != "cure"):
		exit.Terminated.StartedAt = app.State.Running.StartedAt
		app.State = exit
	case mode == c.revoked:
	case mode == "unready" || (mode == "stuck" && !onTrial(pod)) || (mode == "fading" && age >= 20*time.Second) ||
		(mode == "slow" && age < 80*time.Second):
	default:
		ready = corev1.ConditionTrue
	}
	if status.Conditions[0].Status != ready {
		status.Conditions[0].Status, status.Conditions[0].LastTransitionTime = ready, now
	}
}
