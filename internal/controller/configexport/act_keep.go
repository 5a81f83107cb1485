package configexport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// When a trial (a ReplicaSet of canary pods for new content) fails, the operator deletes it, but keeps one
// failed pod, so that the user can read its log. This file detaches, stops and deletes such kept pods.

// keepFailedPod detaches the plan's failed pod from its trial's ReplicaSet, so that its log outlives the trial.
// One patch removes the pod from its Services, makes the export its owner, and sets a deadline, so the pod stops
// even if the operator dies.
func (r *reconciler) keepFailedPod(ctx context.Context, o *observed, pods []corev1.Pod, plan *trial.Plan) error {
	for i := range pods {
		pod := &pods[i]
		controls := func(set appsv1.ReplicaSet) bool { return metav1.IsControlledBy(pod, &set) }
		if pod.Name != plan.Keep || !slices.ContainsFunc(o.rollout.trialSets, controls) {
			continue
		}
		kept := pod.DeepCopy()
		kept.Labels = map[string]string{v1.LabelFailedTrial: o.export.Name}
		o.takeControl(kept)
		kept.Spec.ActiveDeadlineSeconds = new(deadlineSeconds(pod, o.now, plan.KeepRunning))
		return r.patchPod(ctx, pod, kept)
	}
	return nil
}

// stopNow is the shortest activeDeadlineSeconds.
const stopNow int64 = 1

// deadlineSeconds returns the activeDeadlineSeconds that let a pod keep running for the duration more.
// Kubernetes counts from the pod's start: for a pod that started 60 s ago and may run 30 s more, it returns 90.
func deadlineSeconds(pod *corev1.Pod, now time.Time, more time.Duration) int64 {
	if more == 0 {
		return stopNow
	}
	start := ptr.Deref(pod.Status.StartTime, pod.CreationTimestamp)
	return max(int64(now.Add(more).Sub(start.Time).Seconds()), stopNow)
}

// endKeptPods stops and deletes an export's kept pods, as the decision says.
func (r *reconciler) endKeptPods(ctx context.Context, o *observed, d *rolloutDecision) (failures error) {
	for i := range o.rollout.keptPods {
		pod := &o.rollout.keptPods[i]
		switch {
		case d.mode == rolloutOff || slices.Contains(d.plan.Discard, pod.Name):
			err := r.driver.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID})
			failures = errors.Join(failures, client.IgnoreNotFound(err))
		case pod.Name == d.plan.Stop && ptr.Deref(pod.Spec.ActiveDeadlineSeconds, 0) != stopNow:
			stopped := pod.DeepCopy()
			stopped.Spec.ActiveDeadlineSeconds = new(stopNow)
			failures = errors.Join(failures, r.patchPod(ctx, pod, stopped))
		}
	}
	return failures
}

// patchPod patches a pod with its UID as the precondition, so it can't change another pod of the same name. A
// resource version would conflict with the kubelet's reports of the crash.
func (r *reconciler) patchPod(ctx context.Context, before, after *corev1.Pod) error {
	base := before.DeepCopy()
	// The patch holds only the fields that differ from base, so this puts the UID into it.
	base.UID = ""
	if err := r.driver.Client.Patch(ctx, after, client.MergeFrom(base)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("keep the failed pod %s: %w", before.Name, err)
	}
	return nil
}
