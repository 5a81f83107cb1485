package fleet

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
)

// This file converts a simulated workload to Kubernetes API objects. They are everything that an export's controller
// sees of its pods.

const claimName = "data"

func metaTimeAt(second int) metav1.Time { return metav1.Time{Time: timeAt(second)} }

// metadata returns an object's metadata, with its name as the UID. owner may be empty.
func metadata(name, owner string, created int) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Name: name, Namespace: "pay", UID: types.UID(name), CreationTimestamp: metaTimeAt(created)}
	if owner != "" {
		meta.OwnerReferences = []metav1.OwnerReference{{Name: owner, UID: types.UID(owner), Controller: new(true)}}
	}
	return meta
}

// object returns the Deployment or StatefulSet.
func (l *workload) object() metav1.Object {
	a := l.app
	meta := metadata(l.name, "", 0)
	replicas := new(int32(a.replicas))
	template := *l.current().template
	if a.strategy == statefulSet {
		return &appsv1.StatefulSet{
			ObjectMeta: meta,
			Spec:       appsv1.StatefulSetSpec{Replicas: replicas, Template: template},
			Status:     appsv1.StatefulSetStatus{UpdateRevision: l.current().name},
		}
	}
	strategy := appsv1.DeploymentStrategy{Type: appsv1.DeploymentStrategyType(a.strategy)}
	if a.strategy == rollingUpdate {
		strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{
			MaxSurge:       new(intstr.FromString("25%")),
			MaxUnavailable: new(intstr.FromInt(a.maxUnavailable)),
		}
	}
	return &appsv1.Deployment{
		ObjectMeta: meta,
		Spec:       appsv1.DeploymentSpec{Replicas: replicas, Template: template, Strategy: strategy},
	}
}

// newTemplate returns the pod template for the app's manifest and its exports' restart annotations.
func (a *app) newTemplate() *corev1.PodTemplateSpec {
	template := new(corev1.PodTemplateSpec)
	// Each edit by the owner changes the template, as kubectl rollout restart does.
	template.Annotations = map[string]string{"kubectl.kubernetes.io/restartedAt": fmt.Sprint(a.templateEdits)}
	imageName := fmt.Sprint("app:", a.image, ".", a.build)
	main := corev1.Container{Name: "main", Image: imageName, ReadinessProbe: new(corev1.Probe)}
	for _, m := range a.exports.members {
		// An export restarts the pods by changing this annotation.
		template.Annotations[stamp.Key(m.resource)] = m.restartAnnotation
		reference := corev1.LocalObjectReference{Name: m.resource.Name}
		if m.resource.Spec.Target == v1.TargetSecret {
			main.EnvFrom = append(main.EnvFrom, corev1.EnvFromSource{
				SecretRef: &corev1.SecretEnvSource{LocalObjectReference: reference},
			})
		} else {
			main.EnvFrom = append(main.EnvFrom, corev1.EnvFromSource{
				ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: reference},
			})
		}
	}
	if a.locksVolume {
		claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName}}
		template.Spec.Volumes = []corev1.Volume{{Name: claimName, VolumeSource: claim}}
		main.VolumeMounts = []corev1.VolumeMount{{Name: claimName, MountPath: "/data"}}
	}
	template.Spec.Containers = []corev1.Container{main}
	if a.exitPattern == helperRestarts {
		template.Spec.Containers = append(template.Spec.Containers, corev1.Container{Name: "helper"})
	}
	if a.initSeconds > 0 {
		template.Spec.InitContainers = []corev1.Container{{Name: "init", EnvFrom: main.EnvFrom}}
	}
	if a.gateSeconds > 0 {
		template.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: gateName}}
	}
	return template
}

// pvcs returns the app's PersistentVolumeClaims. Only a program that locks its volume has one.
func (a *app) pvcs() []corev1.PersistentVolumeClaim {
	if !a.locksVolume {
		return nil
	}
	claim := corev1.PersistentVolumeClaim{ObjectMeta: metadata(claimName, "", 0)}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	return []corev1.PersistentVolumeClaim{claim}
}

// setObjects returns the ReplicaSets of a Deployment.
func (l *workload) setObjects() []appsv1.ReplicaSet {
	sets := make([]appsv1.ReplicaSet, len(l.sets))
	for i, set := range l.sets {
		sets[i] = set.object(l.name)
	}
	return sets
}

func (set *replicaSet) object(owner string) appsv1.ReplicaSet {
	object := appsv1.ReplicaSet{
		ObjectMeta: metadata(set.name, owner, set.created),
		Spec:       appsv1.ReplicaSetSpec{Replicas: new(int32(set.wanted)), Template: *set.template},
	}
	if set.lacksQuota {
		object.Status.Conditions = []appsv1.ReplicaSetCondition{{
			Type: appsv1.ReplicaSetReplicaFailure, Status: corev1.ConditionTrue,
			LastTransitionTime: metaTimeAt(set.lacksQuotaSince),
			Reason:             "FailedCreate", Message: "pods is forbidden: exceeded quota: pods",
		}}
	}
	return object
}

func (l *workload) podObjects() []corev1.Pod {
	pods := make([]corev1.Pod, len(l.pods))
	for i, p := range l.pods {
		pods[i].ObjectMeta = p.metadata()
		pods[i].Spec = p.set.template.Spec
		pods[i].Status = p.status()
	}
	return pods
}

func (p *pod) metadata() metav1.ObjectMeta {
	meta := metadata(p.name, p.set.name, p.created)
	if p.app.strategy == statefulSet {
		meta = metadata(p.name, p.workload.name, p.created)
		// A StatefulSet reuses its pods' names, so the name alone wouldn't be unique.
		meta.UID = types.UID(fmt.Sprint(p.created, "-", p.name))
		meta.Labels = map[string]string{appsv1.ControllerRevisionHashLabelKey: p.set.name}
	}
	meta.Annotations = p.set.template.Annotations
	if p.removed {
		meta.DeletionTimestamp = new(metaTimeAt(p.stopsAt))
	}
	return meta
}

func (p *pod) status() corev1.PodStatus {
	if !p.scheduled {
		pending := condition(corev1.PodScheduled, false, p.created)
		pending.Reason = corev1.PodReasonUnschedulable
		return corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{pending}}
	}
	status := corev1.PodStatus{Phase: corev1.PodRunning, StartTime: new(metaTimeAt(p.scheduledAt))}
	// A pod stays Pending until its main container has started once.
	if !p.main.up && p.main.exits == 0 {
		status.Phase = corev1.PodPending
	}
	status.Conditions = []corev1.PodCondition{
		condition(corev1.PodScheduled, true, p.scheduledAt),
		condition(corev1.PodReadyToStartContainers, true, p.scheduledAt),
		condition(corev1.ContainersReady, p.containersAreReady(), p.readyChanged),
		condition(corev1.PodReady, p.ready, p.readyChanged),
	}
	if p.app.gateSeconds > 0 && p.gateIsOpen() {
		status.Conditions = append(status.Conditions, condition(gateName, true, p.gateOpensAt))
	}
	if p.app.initSeconds > 0 {
		status.InitContainerStatuses = []corev1.ContainerStatus{p.initStatus()}
	}
	status.ContainerStatuses = []corev1.ContainerStatus{p.main.status("main", p.passesProbe)}
	if p.app.exitPattern == helperRestarts {
		status.ContainerStatuses = append(status.ContainerStatuses, p.helper.status("helper", true))
	}
	return status
}

func condition(kind corev1.PodConditionType, isTrue bool, since int) corev1.PodCondition {
	c := corev1.PodCondition{Type: kind, Status: corev1.ConditionFalse, LastTransitionTime: metaTimeAt(since)}
	if isTrue {
		c.Status = corev1.ConditionTrue
	}
	return c
}

func (c *container) status(name string, passesProbe bool) corev1.ContainerStatus {
	status := corev1.ContainerStatus{Name: name, Ready: c.up && passesProbe}
	switch {
	case c.up:
		status.State.Running = &corev1.ContainerStateRunning{StartedAt: metaTimeAt(c.started)}
		status.RestartCount = int32(c.exits)
	case c.exits == 0:
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	default:
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		status.RestartCount = int32(c.exits - 1) // The kubelet counts a restart when it happens.
	}
	if c.exits > 0 {
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			ExitCode: int32(c.last.code), StartedAt: metaTimeAt(c.last.started), FinishedAt: metaTimeAt(c.last.finished),
		}
	}
	return status
}
