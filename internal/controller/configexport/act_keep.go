package configexport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// When a trial (a ReplicaSet of canary pods for new content) fails, the operator deletes it, but keeps one
// failed pod, so that the user can read its log. This file detaches, stops and deletes such retained pods.

// stopNow is the shortest activeDeadlineSeconds.
const stopNow int64 = 1

// keepFailedPod detaches the plan's failed pod from its trial's ReplicaSet, so that its log outlives the trial.
// One patch removes the pod from its Services, makes the export its owner, and stops it. Without its labels, the pod
// is also outside its NetworkPolicy, so it must not run on.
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
		kept.Spec.ActiveDeadlineSeconds = new(stopNow)
		if plan.CrashLog != "" {
			metav1.SetMetaDataAnnotation(&kept.ObjectMeta, v1.AnnotationCrashLog, plan.CrashLog)
		}
		// The UID is the patch's precondition, because a resource version would conflict with the kubelet's reports.
		// A patch holds only the fields that differ from its base.
		base := pod.DeepCopy()
		base.UID = ""
		if err := r.driver.Client.Patch(ctx, kept, client.MergeFrom(base)); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("keep the failed pod %s: %w", pod.Name, err)
		}
	}
	return nil
}

// deleteRetainedPods deletes the retained pods that the decision discards.
func (r *reconciler) deleteRetainedPods(ctx context.Context, o *observed, d *rolloutDecision) (failures error) {
	for i := range o.rollout.keptPods {
		pod := &o.rollout.keptPods[i]
		if d.mode == rolloutOff || slices.Contains(d.plan.Discard, pod.Name) {
			err := r.driver.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID})
			failures = errors.Join(failures, client.IgnoreNotFound(err))
		}
	}
	return failures
}
