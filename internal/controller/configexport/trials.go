package configexport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

func (r *rollout) readTrials(ctx context.Context) error {
	var sets appsv1.ReplicaSetList
	err := r.Live.List(ctx, &sets, client.InNamespace(r.export.Namespace), client.MatchingLabels{v1.LabelTrial: r.export.Name})
	r.sets = slices.DeleteFunc(sets.Items, func(set appsv1.ReplicaSet) bool { return !r.owns(&set) || set.DeletionTimestamp != nil })
	return err
}

// readPods observes the workloads and trials. A workload that it can't read must not look absent.
func (r *rollout) readPods(ctx context.Context) error {
	r.in.Trials = map[string]trial.Trial{}
	for _, name := range r.export.Spec.Restart {
		w := r.workloads[name]
		if w.missing || w.err != nil && w.object.GetUID() != "" { // Ready names both.
			continue
		} else if w.err != nil {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		var sets appsv1.ReplicaSetList
		var pods corev1.PodList
		if labels, _, _ := w.describe(); labels != nil {
			selector, err := metav1.LabelSelectorAsSelector(labels)
			own := &client.ListOptions{Namespace: r.export.Namespace, LabelSelector: selector}
			if err == nil && name.Kind == "Deployment" {
				err = r.Live.List(ctx, &sets, own)
			}
			if err == nil {
				err = r.Live.List(ctx, &pods, own)
			}
			if err != nil {
				return fmt.Errorf("list the pods of %s %s: %w", name.Kind, name.Name, err)
			}
		}
		r.in.Workloads = append(r.in.Workloads, trial.Observe(r.export, w.object, sets.Items, pods.Items))
		for _, pod := range pods.Items { // Selectors may overlap.
			if len(r.in.Workloads) == 1 || !slices.ContainsFunc(r.pods, func(known corev1.Pod) bool { return known.UID == pod.UID }) {
				r.pods = append(r.pods, pod)
			}
		}
	}
	for i := range r.sets {
		r.in.Trials[r.sets[i].Name] = trial.ObserveTrial(&r.sets[i], r.pods)
	}
	return nil
}

// removeTrials deletes the trials that the plan lacks. Kubernetes then deletes their pods and copies.
func (r *rollout) removeTrials(ctx context.Context) (err error) {
	for i := range r.sets {
		if set := &r.sets[i]; r.plan.Trials[set.Name] == "" {
			err = errors.Join(err, client.IgnoreNotFound(r.Client.Delete(ctx, set, client.PropagationPolicy(metav1.DeletePropagationBackground))))
		}
	}
	return err
}

// deleteStuck deletes only the version that was seen unready.
func (r *rollout) deleteStuck(ctx context.Context) error {
	for i := range r.pods {
		pod := &r.pods[i]
		if !slices.Contains(r.plan.Stuck, pod.Name) {
			continue
		}
		if err := r.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID, ResourceVersion: &pod.ResourceVersion}); err != nil {
			return client.IgnoreNotFound(err)
		}
		r.Record(r.export, pod, corev1.EventTypeNormal, configsync.Because("PodDeleted", "Deleted the unready pod %s, which its StatefulSet would not replace.", pod.Name))
	}
	return nil
}

// runTrials creates what the plan's trials lack. The next pass reports a refusal, and tries again.
func (r *rollout) runTrials(ctx context.Context) {
	refusals := map[string]string{}
	for name, deployment := range r.plan.Trials {
		if err := r.runTrial(ctx, name, deployment); err != nil && !apierrors.IsConflict(err) {
			refusals[name] = fmt.Sprintf("%.400v", err)
		}
	}
	if r.reader != nil {
		r.reader.refusals = refusals
	}
}

// runTrial creates the ReplicaSet, then the copy that it owns, and only then its pods.
// A pod with an optional reference would otherwise start without the candidate.
func (r *rollout) runTrial(ctx context.Context, name, of string) error {
	var set *appsv1.ReplicaSet
	if i := slices.IndexFunc(r.sets, func(set appsv1.ReplicaSet) bool { return set.Name == name }); i >= 0 {
		set = &r.sets[i]
	} else {
		deployment, _ := r.workloads[v1.Workload{Kind: "Deployment", Name: of}].object.(*appsv1.Deployment)
		set = trial.ReplicaSet(r.export, deployment, name)
		set.OwnerReferences = ownedBy(r.export, v1.GroupVersion.WithKind(v1.KindConfigExport))
		if err := r.Client.Create(ctx, set); err != nil {
			return err
		}
	}
	kind := r.target().kind
	known := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: string(kind)}}
	err := r.Live.Get(ctx, client.ObjectKeyFromObject(set), known)
	if apierrors.IsNotFound(err) {
		object := r.target().empty()
		object.SetName(name)
		object.SetNamespace(set.Namespace)
		object.SetLabels(set.Labels)
		object.SetOwnerReferences(ownedBy(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")))
		r.candidate.files.fill(object, true)
		err = r.Client.Create(ctx, object)
	} else if err == nil && !metav1.IsControlledBy(known, set) {
		err = fmt.Errorf("%s %s doesn't belong to the trial", kind, name)
	}
	pods := int32(r.in.TrialPods) //nolint:gosec // at most 10
	if err != nil || ptr.Deref(set.Spec.Replicas, 0) == pods {
		return err
	}
	before := set.DeepCopy()
	set.Spec.Replicas = &pods
	if err := r.Client.Patch(ctx, set, client.MergeFrom(before)); err != nil {
		return err
	}
	r.Record(r.export, set, corev1.EventTypeNormal,
		configsync.Because("TrialStarted", "ReplicaSet %s tries release %s for Deployment %s.", name, r.plan.Memory.Release, of))
	return nil
}
