package trial

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
)

// Observe describes a Deployment, StatefulSet or DaemonSet. sets and pods are those that its selector matches.
func Observe(export *v1.ConfigExport, object metav1.Object, sets []appsv1.ReplicaSet, pods []corev1.Pod) (w Workload) {
	var template *corev1.PodTemplateSpec
	switch o := object.(type) {
	case *appsv1.Deployment:
		w, template = observeDeployment(o, sets, pods), &o.Spec.Template
		if r := export.Status.Rollout; r != nil && r.SharedTime != nil && w.has(func(p *Pod) bool { return p.Current }) {
			w.NoVerdict = "" // People pause an update that fails, so its pods must still count.
		}
		if swapReferences(&template.DeepCopy().Spec, export, "") == 0 {
			w.NoTrial = fmt.Sprintf("its pods don't refer to %s %s", cmp.Or(export.Spec.Target, v1.TargetConfigMap), export.Name)
		}
	case *appsv1.StatefulSet:
		template = &o.Spec.Template
		w = Workload{Kind: "StatefulSet", Replicas: int(ptr.Deref(o.Spec.Replicas, 1)), Stale: o.Status.ObservedGeneration < o.Generation}
		w.Pods = podsOf(o, pods, func(p *corev1.Pod) bool {
			return !w.Stale && p.Labels[appsv1.ControllerRevisionHashLabelKey] == o.Status.UpdateRevision
		})
		if update := o.Spec.UpdateStrategy; update.Type == appsv1.OnDeleteStatefulSetStrategyType {
			w.NoVerdict = "its strategy is OnDelete"
		} else if update.RollingUpdate != nil && ptr.Deref(update.RollingUpdate.Partition, 0) > 0 {
			w.NoVerdict = "its update has a partition"
		}
	case *appsv1.DaemonSet:
		template = &o.Spec.Template
		w = Workload{Kind: "DaemonSet", Replicas: int(o.Status.DesiredNumberScheduled)}
		key := stamp.Key(export)
		w.Pods = podsOf(o, pods, func(p *corev1.Pod) bool { return p.Annotations[key] == template.Annotations[key] })
		if o.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
			w.NoVerdict = "its strategy is OnDelete"
		}
	default:
		return Workload{Kind: "Rollout", Name: object.GetName(), NoVerdict: "Argo Rollouts judges its update"}
	}
	if w.Kind != "Deployment" {
		w.NoTrial = "it allows no extra pod"
	}
	w.Name, w.Template, w.Unstamped = object.GetName(), templateHash(template), !stamp.IsCurrent(export, template)
	w.NoProbe = !slices.ContainsFunc(slices.Concat(template.Spec.Containers, template.Spec.InitContainers), func(c corev1.Container) bool { return c.ReadinessProbe != nil })
	return w
}

func observeDeployment(o *appsv1.Deployment, sets []appsv1.ReplicaSet, pods []corev1.Pod) Workload {
	w := Workload{Kind: "Deployment", Replicas: int(ptr.Deref(o.Spec.Replicas, 1))}
	for i := range sets {
		set := &sets[i]
		if !metav1.IsControlledBy(set, o) {
			continue
		}
		template := set.Spec.Template.DeepCopy()
		delete(template.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
		current := equality.Semantic.DeepEqual(template, &o.Spec.Template)
		w.Pods = append(w.Pods, podsOf(set, pods, func(*corev1.Pod) bool { return current })...)
		if current {
			w.Blocked = refusal(set)
		}
	}
	switch update := o.Spec.Strategy.RollingUpdate; {
	case o.Spec.Paused:
		w.NoVerdict = "it is paused"
	case o.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType:
		w.NoTrial = "its strategy is Recreate"
	case update != nil && update.MaxSurge != nil && strings.Trim(update.MaxSurge.String(), "0%") == "":
		w.NoTrial = "its maxSurge is 0"
	}
	return w
}

// ObserveTrial describes a trial's ReplicaSet. pods may include those of others.
func ObserveTrial(set *appsv1.ReplicaSet, pods []corev1.Pod) Trial {
	return Trial{Blocked: refusal(set), Pods: podsOf(set, pods, func(*corev1.Pod) bool { return true })}
}

// refusal returns why the API server refuses a ReplicaSet's pods, such as a quota.
func refusal(set *appsv1.ReplicaSet) string {
	for _, c := range set.Status.Conditions {
		if c.Type == appsv1.ReplicaSetReplicaFailure && c.Status == corev1.ConditionTrue {
			return fmt.Sprintf("%.300s", c.Message)
		}
	}
	return ""
}

// templateHash ignores restart annotations, or two exports of one Deployment would restart each other's trials.
func templateHash(template *corev1.PodTemplateSpec) string {
	template = template.DeepCopy()
	maps.DeleteFunc(template.Annotations, func(name, _ string) bool { return strings.HasPrefix(name, v1.AnnotationExportPrefix) })
	encoded, _ := json.Marshal(template) // It came from JSON.
	return hash(string(encoded))
}

func podsOf(owner metav1.Object, pods []corev1.Pod, current func(*corev1.Pod) bool) (own []Pod) {
	for i := range pods {
		pod := &pods[i]
		// The kubelet gives a reason when it evicts or refuses a pod.
		ended := pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
		evicted := ended && (pod.Status.Reason != "" || condition(pod, corev1.DisruptionTarget).Status == corev1.ConditionTrue)
		if metav1.IsControlledBy(pod, owner) && pod.DeletionTimestamp == nil && !evicted {
			own = append(own, observePod(pod, current(pod)))
		}
	}
	return own
}

func condition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	if i := slices.IndexFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind }); i >= 0 {
		return pod.Status.Conditions[i]
	}
	return corev1.PodCondition{}
}

func observePod(pod *corev1.Pod, current bool) Pod {
	ready, scheduled := condition(pod, corev1.PodReady), condition(pod, corev1.PodScheduled)
	p := Pod{Name: pod.Name, Current: current, Started: pod.CreationTimestamp.Time, Ready: ready.Status == corev1.ConditionTrue}
	p.Since = cmp.Or(ready.LastTransitionTime, scheduled.LastTransitionTime, pod.CreationTimestamp).Time
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		p.Crash = cmp.Or(p.Crash, crashOf(&c, slices.ContainsFunc(pod.Spec.InitContainers, func(i corev1.Container) bool { return i.Name == c.Name })))
		if running := c.State.Running; running != nil && running.StartedAt.After(p.Started) {
			p.Started = running.StartedAt.Time
		}
		if waiting := c.State.Waiting; waiting != nil && strings.Contains(waiting.Reason, "Image") {
			p.Blocked = "can't get the image of container " + c.Name
		}
	}
	// Ready is False from before the first container's start. A later change to False follows a True.
	p.WasReady = !p.Ready && pod.Status.Phase == corev1.PodRunning && p.Since.After(p.Started)
	switch {
	case scheduled.Status == corev1.ConditionFalse:
		p.Blocked = fmt.Sprintf("finds no node: %.300s", strings.TrimSuffix(cmp.Or(scheduled.Message, scheduled.Reason), "."))
	case !p.Ready && condition(pod, corev1.ContainersReady).Status == corev1.ConditionTrue && len(pod.Spec.ReadinessGates) == 0:
		p.Blocked = "is on a node that doesn't answer"
	case pod.Status.Phase == corev1.PodFailed:
		p.Crash = cmp.Or(p.Crash, "failed")
	}
	return p
}

// crashOf leaves out the termination message, which may quote a sensitive value.
func crashOf(c *corev1.ContainerStatus, init bool) string {
	if waiting := c.State.Waiting; waiting != nil && waiting.Reason == "CreateContainerConfigError" && strings.HasPrefix(waiting.Message, "couldn't find key") {
		return fmt.Sprintf("can't start container %s: %.300s", c.Name, waiting.Message)
	}
	end := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	// A container ends as Unknown when its node restarts.
	if end == nil || init && end.ExitCode == 0 || strings.HasSuffix(end.Reason, "Unknown") {
		return ""
	}
	return fmt.Sprintf("failed: container %s exited with code %d (%s)", c.Name, end.ExitCode, cmp.Or(end.Reason, "no reason"))
}

// ReplicaSet returns a trial without pods. Its template is the Deployment's, with one more label,
// and with references to the copy of the same name in place of the export's object.
// It takes none of the Deployment's own labels and annotations, by which GitOps tools prune.
func ReplicaSet(export *v1.ConfigExport, deployment *appsv1.Deployment, name string) *appsv1.ReplicaSet {
	template, selector := deployment.Spec.Template.DeepCopy(), deployment.Spec.Selector.DeepCopy()
	swapReferences(&template.Spec, export, name)
	metav1.SetMetaDataLabel(&template.ObjectMeta, v1.LabelTrial, export.Name)
	return &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: export.Namespace, Labels: map[string]string{v1.LabelTrial: export.Name}},
		Spec: appsv1.ReplicaSetSpec{
			Replicas: new(int32(0)), Selector: metav1.AddLabelToSelector(selector, v1.LabelTrial, export.Name), Template: *template,
		},
	}
}

// swapReferences renames the pod's references to the export's ConfigMap or Secret, and counts them.
func swapReferences(pod *corev1.PodSpec, export *v1.ConfigExport, name string) (count int) {
	swap := func(kind v1.ExportTarget, reference *string) {
		if kind == cmp.Or(export.Spec.Target, v1.TargetConfigMap) && *reference == export.Name {
			*reference, count = name, count+1
		}
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, from := range c.EnvFrom {
			if from.ConfigMapRef != nil {
				swap(v1.TargetConfigMap, &from.ConfigMapRef.Name)
			} else if from.SecretRef != nil {
				swap(v1.TargetSecret, &from.SecretRef.Name)
			}
		}
		for _, variable := range c.Env {
			if from := variable.ValueFrom; from != nil && from.ConfigMapKeyRef != nil {
				swap(v1.TargetConfigMap, &from.ConfigMapKeyRef.Name)
			} else if from != nil && from.SecretKeyRef != nil {
				swap(v1.TargetSecret, &from.SecretKeyRef.Name)
			}
		}
	}
	for _, volume := range pod.Volumes {
		switch {
		case volume.ConfigMap != nil:
			swap(v1.TargetConfigMap, &volume.ConfigMap.Name)
		case volume.Secret != nil:
			swap(v1.TargetSecret, &volume.Secret.SecretName)
		case volume.Projected != nil:
			for _, source := range volume.Projected.Sources {
				if source.ConfigMap != nil {
					swap(v1.TargetConfigMap, &source.ConfigMap.Name)
				} else if source.Secret != nil {
					swap(v1.TargetSecret, &source.Secret.Name)
				}
			}
		}
	}
	return count
}
