package configexport

import (
	"cmp"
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

// followPlan carries out the rest of a plan, once the status holds it. hurry is set if the next
// pass already has something to do.
func (p *pass) followPlan(ctx context.Context, o *observed, d *rolloutDecision) (hurry bool, _ error) {
	before, now := o.recordedRollout(), d.plan.Memory
	p.announce(o, &before, &now)

	outdated := false
	if o.givesVerdict() {
		outdated = p.sendVerdict(ctx, o, d)
	}
	removeErr := p.removeTrials(ctx, d.remove)
	deleteErr := p.deleteStuck(ctx, o, d.plan.Stuck)
	if o.givesVerdict() && !outdated {
		p.reader.refusals = p.runTrials(ctx, o, &d.plan)
	}
	hurry = outdated || now.Phase != before.Phase || now.Retries != before.Retries
	return hurry, cmp.Or(removeErr, deleteErr)
}

func (p *pass) announce(o *observed, before, now *v1.ExportRolloutStatus) {
	eventType, why := phaseEvent(before, now)
	if why.Reason == eventRejected {
		RejectionsMetric.WithLabelValues(o.export.Namespace, o.export.Name).Inc()
	}
	if why.Reason != "" {
		p.driver.Record(o.export, nil, eventType, why)
	}
}

// sendVerdict reports a new verdict at once, and leaves it for the next pass to repeat.
// outdated is set if the channel's answer differs from the one on which the plan rests.
func (p *pass) sendVerdict(ctx context.Context, o *observed, d *rolloutDecision) (outdated bool) {
	p.reader.remember(d.plan.Verdict, o.now.Add(d.wait))
	if d.plan.Verdict == o.rollout.sent {
		return false
	}
	reply, err := p.source.report(ctx, d.plan.Verdict)
	if err != nil {
		return false
	}
	planned := &o.rollout.reply
	return reply.ETag != planned.ETag || reply.Candidate != planned.Candidate || reply.Channel != planned.Channel
}

// removeTrials deletes ReplicaSets. Kubernetes then deletes their pods and copies.
func (p *pass) removeTrials(ctx context.Context, sets []appsv1.ReplicaSet) error {
	var failures error
	for i := range sets {
		err := p.driver.Client.Delete(ctx, &sets[i], client.PropagationPolicy(metav1.DeletePropagationBackground))
		failures = errors.Join(failures, client.IgnoreNotFound(err))
	}
	return failures
}

// deleteStuck deletes only the version of each pod that was seen unready.
func (p *pass) deleteStuck(ctx context.Context, o *observed, names []string) error {
	for i := range o.rollout.pods {
		pod := &o.rollout.pods[i]
		if !slices.Contains(names, pod.Name) {
			continue
		}
		if err := p.driver.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID, ResourceVersion: &pod.ResourceVersion}); err != nil {
			return client.IgnoreNotFound(err)
		}
		p.driver.Record(o.export, pod, corev1.EventTypeNormal,
			configsync.Because("PodDeleted", "Deleted the unready pod %s, which its StatefulSet would not replace.", pod.Name))
	}
	return nil
}

// runTrials creates what the plan's trials lack. The next pass reports the refusals, and tries again.
func (p *pass) runTrials(ctx context.Context, o *observed, plan *trial.Plan) (refusals map[string]string) {
	refusals = map[string]string{}
	for name, deployment := range plan.Trials {
		err := p.runTrial(ctx, o, name, deployment, plan.Memory.Release)
		if err != nil && !apierrors.IsConflict(err) {
			refusals[name] = fmt.Sprintf("%.400v", err)
		}
	}
	return refusals
}

// runTrial creates the ReplicaSet, then the copy that it owns, and only then its pods.
// A pod with an optional reference would otherwise start without the candidate.
func (p *pass) runTrial(ctx context.Context, o *observed, name, deployment, release string) error {
	set, err := p.ensureSet(ctx, o, name, deployment)
	if err != nil {
		return err
	}
	if err := p.ensureCopy(ctx, o, set); err != nil {
		return err
	}
	if ptr.Deref(set.Spec.Replicas, 0) == o.trialPods() {
		return nil
	}
	scaled := set.DeepCopy()
	scaled.Spec.Replicas = new(o.trialPods())
	if err := p.driver.Client.Patch(ctx, scaled, client.MergeFrom(set)); err != nil {
		return err
	}
	p.driver.Record(o.export, scaled, corev1.EventTypeNormal,
		configsync.Because("TrialStarted", "ReplicaSet %s tries release %s for Deployment %s.", name, release, deployment))
	return nil
}

// ensureSet returns a trial's ReplicaSet. It creates a missing one without pods.
func (p *pass) ensureSet(ctx context.Context, o *observed, name, deployment string) (*appsv1.ReplicaSet, error) {
	for i := range o.rollout.sets {
		if set := &o.rollout.sets[i]; set.Name == name {
			return set, nil
		}
	}
	original, _ := o.workloads[v1.Workload{Kind: "Deployment", Name: deployment}].object.(*appsv1.Deployment)
	set := trial.ReplicaSet(o.export, original, name)
	set.OwnerReferences = ownedBy(o.export, v1.GroupVersion.WithKind(v1.KindConfigExport))
	return set, p.driver.Client.Create(ctx, set)
}

// ensureCopy creates the ConfigMap or Secret that holds the candidate for a trial, unless it exists.
func (p *pass) ensureCopy(ctx context.Context, o *observed, set *appsv1.ReplicaSet) error {
	kind := o.target().kind
	existing := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: string(kind)}}
	err := p.driver.Live.Get(ctx, client.ObjectKeyFromObject(set), existing)
	if err == nil && !metav1.IsControlledBy(existing, set) {
		return fmt.Errorf("%s %s doesn't belong to the trial", kind, set.Name)
	}
	if !apierrors.IsNotFound(err) {
		return err
	}
	object := o.target().empty()
	object.SetName(set.Name)
	object.SetNamespace(set.Namespace)
	object.SetLabels(set.Labels)
	object.SetOwnerReferences(ownedBy(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")))
	o.rollout.candidate.content.files.fill(object, true)
	return p.driver.Client.Create(ctx, object)
}
