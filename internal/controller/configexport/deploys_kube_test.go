package configexport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// deployCluster is the Kubernetes of TestRandomDeploys. It adds to cluster what a series of deploys depends on:
// resource versions, revision histories, pods that wait for their ConfigMap, and containers that read it again
// after a crash.
type deployCluster struct {
	*cluster
	// revisions lists each workload's ReplicaSets or ControllerRevisions, from the oldest to the current one.
	revisions map[string][]client.Object
	// firstStarts says when a container first ran each image.
	firstStarts map[string]time.Time
}

const (
	// lateCrashTime is how long a program runs with a value that starts with "late".
	lateCrashTime = 25 * time.Second
	crashBackoff  = 10 * time.Second
	keptRevisions = 3
)

// save stores an object under a new resource version.
func (c *deployCluster) save(object client.Object) {
	c.created++
	object.SetResourceVersion(strconv.Itoa(c.created))
	c.objects[keyOf(object)] = object
}

// saveSpec is like save, after a change of the spec.
func (c *deployCluster) saveSpec(object client.Object) {
	object.SetGeneration(object.GetGeneration() + 1)
	c.save(object)
}

func (c *deployCluster) List(_ context.Context, list client.ObjectList, options ...client.ListOption) error {
	selector := (&client.ListOptions{LabelSelector: labels.Everything()}).ApplyOptions(options).LabelSelector
	prefix := strings.TrimSuffix(kindOf(list), "List") + "/"
	var keys []string
	for key, object := range c.objects {
		if strings.HasPrefix(key, prefix) && selector.Matches(labels.Set(object.GetLabels())) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	_, isPartial := list.(*metav1.PartialObjectMetadataList)
	var items []runtime.Object
	for _, key := range keys {
		item := clone(c.objects[key])
		if isPartial {
			item = meta.AsPartialObjectMetadata(item)
		}
		items = append(items, item)
	}
	return meta.SetList(list, items)
}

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
func revisionName(workload client.Object) string {
	template := templateOf(workload)
	image := template.Spec.Containers[0].Image
	return workload.GetName() + "-" + shortHash(image, configMapIn(&template.Spec), template.Annotations)
}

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

// regularPods returns a workload's pods, without those of trials.
func (c *deployCluster) regularPods(workload client.Object) []*corev1.Pod {
	return slices.DeleteFunc(all[*corev1.Pod](c.cluster), func(pod *corev1.Pod) bool {
		return pod.Labels["app"] != workload.GetName() || onTrial(pod)
	})
}

// runControllers runs the garbage collector, the workloads' controllers and the kubelet once.
func (c *deployCluster) runControllers() {
	c.collectGarbage()
	for _, pod := range all[*corev1.Pod](c.cluster) {
		c.runPod(pod)
	}
	for _, deployment := range all[*appsv1.Deployment](c.cluster) {
		c.scaleReplicaSets(deployment)
	}
	for _, set := range all[*appsv1.ReplicaSet](c.cluster) {
		c.runReplicaSet(set)
	}
	for _, deployment := range all[*appsv1.Deployment](c.cluster) {
		c.updateDeploymentStatus(deployment)
	}
	for _, set := range all[*appsv1.StatefulSet](c.cluster) {
		c.runStatefulSet(set)
	}
}

func (c *deployCluster) collectGarbage() {
	exists := make(map[types.UID]bool, len(c.objects))
	for _, object := range c.objects {
		exists[object.GetUID()] = true
	}
	maps.DeleteFunc(c.objects, func(_ string, object client.Object) bool {
		owners := object.GetOwnerReferences()
		hasOwner := slices.ContainsFunc(owners, func(owner metav1.OwnerReference) bool { return exists[owner.UID] })
		return len(owners) > 0 && !hasOwner
	})
}

// recordRevision makes a workload's template its current revision, and deletes the oldest unused revision.
func (c *deployCluster) recordRevision(workload client.Object) {
	name := revisionName(workload)
	history := c.revisions[workload.GetName()]
	index := slices.IndexFunc(history, func(revision client.Object) bool { return revision.GetName() == name })
	if index < 0 {
		history = append(history, c.addRevision(workload))
	} else {
		current := history[index]
		history = append(slices.Delete(history, index, index+1), current)
	}
	hasOldest := func(pod *corev1.Pod) bool { return revisionOfPod(pod) == history[0].GetName() }
	if len(history) > keptRevisions && !slices.ContainsFunc(c.regularPods(workload), hasOldest) {
		delete(c.objects, keyOf(history[0]))
		history = history[1:]
	}
	c.revisions[workload.GetName()] = history
}

func (c *deployCluster) addRevision(workload client.Object) client.Object {
	template := templateOf(workload).DeepCopy()
	var revision client.Object = &appsv1.ReplicaSet{
		Spec: appsv1.ReplicaSetSpec{Replicas: new(int32(0)), Template: *template},
	}
	if kindOf(workload) == "StatefulSet" {
		data, _ := json.Marshal(workload)
		revision = &appsv1.ControllerRevision{Data: runtime.RawExtension{Raw: data}}
	}
	revision.SetName(revisionName(workload))
	revision.SetLabels(template.Labels)
	revision.SetAnnotations(maps.Clone(workload.GetAnnotations()))
	revision.SetOwnerReferences(ownedBy(workload, appsv1.SchemeGroupVersion.WithKind(kindOf(workload))))
	c.add(revision)
	return revision
}

func revisionOfPod(pod *corev1.Pod) string { return pod.Labels[appsv1.ControllerRevisionHashLabelKey] }

func (c *deployCluster) startPod(owner client.Object, template *corev1.PodTemplateSpec, suffix, revision string) {
	pod := c.addPod(owner, template, suffix)
	pod.Labels[appsv1.ControllerRevisionHashLabelKey] = revision
	c.runPod(pod)
}

func countReadyPods(pods []*corev1.Pod) (ready int32) {
	for _, pod := range pods {
		if isReady(pod) {
			ready++
		}
	}
	return ready
}

// scaleReplicaSets makes one step of a rolling update with maxSurge 1 and maxUnavailable 0.
func (c *deployCluster) scaleReplicaSets(d *appsv1.Deployment) {
	if !d.Spec.Paused {
		c.recordRevision(d)
	}
	history := c.revisions[d.Name]
	if len(history) == 0 {
		return
	}
	wanted := *d.Spec.Replicas
	surplus := max(countReadyPods(c.regularPods(d))-wanted, 0)
	oldPods := int32(0)
	for _, revision := range history[:len(history)-1] {
		size := revision.(*appsv1.ReplicaSet).Spec.Replicas
		if *size > 0 && (!d.Spec.Paused || wanted == 0) {
			ready := countReadyPods(c.podsOf(revision))
			removed := min(ready, surplus)
			surplus -= removed
			*size = ready - removed
		}
		oldPods += *size
	}
	if !d.Spec.Paused || oldPods == 0 {
		size := history[len(history)-1].(*appsv1.ReplicaSet).Spec.Replicas
		*size = min(wanted, max(*size, wanted+1-oldPods))
	}
}

func (c *deployCluster) runReplicaSet(set *appsv1.ReplicaSet) {
	pods := c.podsOf(set)
	for range int(*set.Spec.Replicas) - len(pods) {
		c.startPod(set, &set.Spec.Template, strconv.Itoa(c.created), set.Name)
	}
	for len(pods) > int(*set.Spec.Replicas) {
		firstUnready := slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return !isReady(pod) })
		victim := max(firstUnready, 0)
		delete(c.objects, keyOf(pods[victim]))
		pods = slices.Delete(pods, victim, victim+1)
	}
}

// countPods returns the numbers in a workload's status.
func (c *deployCluster) countPods(workload client.Object) (total, ready, updated int32) {
	pods := c.regularPods(workload)
	current := revisionName(workload)
	for _, pod := range pods {
		if revisionOfPod(pod) == current {
			updated++
		}
	}
	return int32(len(pods)), countReadyPods(pods), updated
}

func (c *deployCluster) updateDeploymentStatus(d *appsv1.Deployment) {
	status := appsv1.DeploymentStatus{ObservedGeneration: d.Generation}
	status.Replicas, status.ReadyReplicas, status.UpdatedReplicas = c.countPods(d)
	status.AvailableReplicas = status.ReadyReplicas
	if !reflect.DeepEqual(status, d.Status) {
		d.Status = status
		c.save(d)
	}
}

func (c *deployCluster) runStatefulSet(s *appsv1.StatefulSet) {
	c.recordRevision(s)
	status := appsv1.StatefulSetStatus{ObservedGeneration: s.Generation, UpdateRevision: revisionName(s)}
	c.replaceOnePod(s, status.UpdateRevision)
	status.Replicas, status.ReadyReplicas, status.UpdatedReplicas = c.countPods(s)
	status.AvailableReplicas = status.ReadyReplicas
	if !reflect.DeepEqual(status, s.Status) {
		s.Status = status
		c.save(s)
	}
}

// replaceOnePod follows the policy OrderedReady, under which an unready pod stops the update.
func (c *deployCluster) replaceOnePod(s *appsv1.StatefulSet, revision string) {
	outdated := ""
	for i := range int(*s.Spec.Replicas) {
		ordinal := strconv.Itoa(i)
		pod, exists := c.objects["Pod/"+s.Name+"-"+ordinal].(*corev1.Pod)
		if !exists {
			c.startPod(s, &s.Spec.Template, ordinal, revision)
			return
		}
		if !isReady(pod) {
			return
		}
		if revisionOfPod(pod) != revision {
			outdated = ordinal
		}
	}
	for _, pod := range c.podsOf(s)[*s.Spec.Replicas:] {
		delete(c.objects, keyOf(pod))
	}
	if outdated != "" {
		c.startPod(s, &s.Spec.Template, outdated, revision)
	}
}

// runPod is the kubelet. The first word of the value that a container has read says how its program behaves.
func (c *deployCluster) runPod(pod *corev1.Pod) {
	status := &pod.Status
	now := metav1.NewTime(c.now)
	if status.Phase == "" {
		status.Phase = corev1.PodPending
		status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady}}
		status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app"}}
	}
	app := &status.ContainerStatuses[0]
	app.Ready = false
	kind := kindOfValue(c.runs[pod.UID])
	deadline := pod.Spec.ActiveDeadlineSeconds
	switch {
	case deadline != nil && c.now.Unix()-pod.CreationTimestamp.Unix() >= *deadline:
		status.Phase = corev1.PodFailed
		status.Reason = "DeadlineExceeded"
	case app.State.Running == nil:
		c.startContainer(pod, app)
	case c.imageFails(pod):
		crashContainer(app, exitCodeOf(pod.Spec.Containers[0].Image), now)
	case kind == crashingValue, kind == lateValue && c.now.Sub(app.State.Running.StartedAt.Time) >= lateCrashTime:
		crashContainer(app, exitCodeOf(c.runs[pod.UID]), now)
	default:
		app.Ready = kind != unreadyValue
	}
	ready := corev1.ConditionFalse
	if app.Ready {
		ready = corev1.ConditionTrue
	}
	if status.Conditions[0].Status != ready {
		status.Conditions[0].Status = ready
		status.Conditions[0].LastTransitionTime = now
	}
}

// imageFails reports whether a pod's running container crashes, whatever its value is.
func (c *deployCluster) imageFails(pod *corev1.Pod) bool {
	image := pod.Spec.Containers[0].Image
	started := pod.Status.ContainerStatuses[0].State.Running.StartedAt
	isMigrating := kindOfValue(image) == migratingImage && started.Sub(c.firstStarts[image]) < migrationTime
	return kindOfValue(image) == brokenImage || isMigrating
}

func crashContainer(app *corev1.ContainerStatus, code int32, now metav1.Time) {
	app.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
		ExitCode: code, Reason: "Error", StartedAt: app.State.Running.StartedAt, FinishedAt: now,
	}
	app.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
}

// startContainer starts a container once its backoff has passed, and its ConfigMap exists.
func (c *deployCluster) startContainer(pod *corev1.Pod, app *corev1.ContainerStatus) {
	lastExit := app.LastTerminationState.Terminated
	if lastExit != nil && c.now.Sub(lastExit.FinishedAt.Time) < crashBackoff<<min(app.RestartCount, 5) {
		return
	}
	name := configMapIn(&pod.Spec)
	if c.objects["ConfigMap/"+name] == nil {
		app.State.Waiting = &corev1.ContainerStateWaiting{
			Reason: "CreateContainerConfigError", Message: fmt.Sprintf("configmap %q not found", name),
		}
		return
	}
	if lastExit != nil {
		app.RestartCount++
	}
	c.runs[pod.UID] = c.valueIn(name)
	image := pod.Spec.Containers[0].Image
	c.firstStarts[image] = cmp.Or(c.firstStarts[image], c.now)
	pod.Status.Phase = corev1.PodRunning
	app.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(c.now)}}
}
