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

// This file executes the plan of package trial for a group, which is a set of ConfigExports that roll out
// changes together. A trial is a ReplicaSet of extra (canary) pods that read a copy of the candidate, the new
// content. A verdict is an export's report to its channel in the store on whether the pods work.

// sendVerdicts records an event for each active export's new phase, and reports its verdict to the channel.
// outdated is set if a reply differs from the reply on which the plan was based.
func (r *reconciler) sendVerdicts(ctx context.Context, g *group, next []decision) (outdated bool) {
	for i, o := range g.exports {
		d := &next[i].rollout
		if d.mode != rolloutOn {
			continue
		}
		r.recordPhaseEvent(o, new(o.recordedRollout()), &d.exportPlan.Status)
		if !d.leavesChannel {
			differs := r.link(o).reportIfChanged(ctx, o, d)
			outdated = outdated || differs
		}
	}
	return outdated
}

// cleanUp removes the trials that an export no longer needs. It first detaches one pod of a failed trial, so
// that the user can read its log, but deletes the trial even if that fails. It also deletes pods that were
// kept earlier.
func (r *reconciler) cleanUp(ctx context.Context, g *group, o *observed, d *rolloutDecision) error {
	keepErr := r.keepFailedPod(ctx, o, g.pods, &d.plan)
	removeErr := r.removeTrials(ctx, d.obsoleteTrials)
	return errors.Join(keepErr, removeErr, r.deleteRetainedPods(ctx, o, d))
}

// followPlan deletes the pods that block an update, and creates or scales the trials. It leaves the trials alone
// if the plan is outdated (see sendVerdicts). requeueSoon is set if the next reconcile already has work to do.
func (r *reconciler) followPlan(
	ctx context.Context, g *group, next []decision, outdated bool,
) (requeueSoon bool, _ error) {
	// All exports that follow the rollout have the same plan, and the first of them owns the trials.
	first := slices.IndexFunc(next, func(d decision) bool { return d.rollout.mode == rolloutOn })
	if first < 0 {
		return false, nil
	}
	owner := g.exports[first]
	d := &next[first].rollout
	err := r.deleteStuck(ctx, owner, g.pods, d.plan.Stuck)
	if !d.leavesChannel && !outdated {
		r.link(owner).reader.trialErrors = r.runTrials(ctx, g, &d.plan)
	}
	// When the rollout enters a new phase or retries its trials, this reconcile only records that in the status.
	// The next reconcile acts on it, and so should come soon.
	before := owner.recordedRollout()
	after := d.exportPlan.Status
	return outdated || after.Phase != before.Phase || after.Retries != before.Retries, err
}

// recordPhaseEvent records a Kubernetes event if status.rollout has entered a new phase, and counts rejections.
func (r *reconciler) recordPhaseEvent(o *observed, before, after *v1.ExportRolloutStatus) {
	eventType, condition := phaseEvent(before, after)
	if condition.Reason == eventRejected {
		RejectionsMetric.WithLabelValues(o.export.Namespace, o.export.Name).Inc()
	}
	if condition.Reason != "" {
		r.driver.Record(o.export, nil, eventType, condition)
	}
}

// reportIfChanged reports a changed verdict at once, and saves the verdict for the next reconcile to repeat. That
// also retries a failed report. outdated is set if the channel's reply is no longer the one that the plan used.
func (l *storeLink) reportIfChanged(ctx context.Context, o *observed, d *rolloutDecision) (outdated bool) {
	l.reader.remember(d.exportPlan.Verdict, o.now.Add(d.wait))
	// The reconcile began by sending a verdict, to get the channel's reply. Don't send the same one twice.
	if d.exportPlan.Verdict == o.rollout.sentVerdict {
		return false
	}
	reply, err := l.source.report(ctx, d.exportPlan.Verdict)
	if err != nil {
		return false
	}
	planned := &o.rollout.reply
	return reply.ETag != planned.ETag || reply.Candidate != planned.Candidate || reply.Channel != planned.Channel
}

// removeTrials deletes ReplicaSets. Kubernetes then deletes their pods and copies.
func (r *reconciler) removeTrials(ctx context.Context, sets []appsv1.ReplicaSet) error {
	var failures error
	for i := range sets {
		err := r.driver.Client.Delete(ctx, &sets[i], client.PropagationPolicy(metav1.DeletePropagationBackground))
		failures = errors.Join(failures, client.IgnoreNotFound(err))
	}
	return failures
}

// deleteStuck deletes the named pods, which block an update. The preconditions protect a pod that has changed
// since it was seen unready.
func (r *reconciler) deleteStuck(ctx context.Context, o *observed, pods []corev1.Pod, names []string) error {
	for i := range pods {
		pod := &pods[i]
		if !slices.Contains(names, pod.Name) {
			continue
		}
		if err := r.driver.Client.Delete(ctx, pod,
			client.Preconditions{UID: &pod.UID, ResourceVersion: &pod.ResourceVersion}); err != nil {
			return client.IgnoreNotFound(err)
		}
		r.driver.Record(o.export, pod, corev1.EventTypeNormal,
			configsync.Reasonf("PodDeleted", "Deleted the unready pod %s, which held up the update of its workload.", pod.Name))
	}
	return nil
}

// runTrials creates or scales the plan's trials, and returns the errors by trial name. The next reconcile
// reports them, and tries again.
func (r *reconciler) runTrials(ctx context.Context, g *group, plan *trial.Plan) (trialErrors map[string]string) {
	trialErrors = map[string]string{}
	for name := range plan.Trials {
		err := r.createOrScaleTrial(ctx, g, plan, name)
		if err != nil && !apierrors.IsConflict(err) {
			trialErrors[name] = fmt.Sprintf("%.400v", err)
		}
	}
	return trialErrors
}

// createOrScaleTrial creates a trial's ReplicaSet with no replicas, then the ConfigMaps and Secrets with
// its copies of the candidate, and then scales it. The ReplicaSet comes first because it owns the copies.
// The pods come last, because a pod with an optional reference wouldn't wait for its copy.
func (r *reconciler) createOrScaleTrial(ctx context.Context, g *group, plan *trial.Plan, name string) error {
	active := g.active()
	wanted := plan.Trials[name]
	owner := active[0]
	set, err := r.ensureReplicaSet(ctx, g, plan, name)
	if err != nil {
		return err
	}
	for i, o := range active {
		if !plan.Exports[i].Changed {
			continue
		}
		candidate := o.candidateOf(&plan.Exports[i].Status).content.files
		if err := r.ensureCopy(ctx, o, set, trial.CopyName(name, owner.export, o.export), candidate); err != nil {
			return err
		}
	}
	if int(ptr.Deref(set.Spec.Replicas, 0)) == wanted.Pods {
		return nil
	}
	scaled := set.DeepCopy()
	scaled.Spec.Replicas = new(int32(wanted.Pods))
	if err := r.driver.Client.Patch(ctx, scaled, client.MergeFrom(set)); err != nil {
		return err
	}
	event := configsync.Reasonf("TrialStarted", "ReplicaSet %s tries release %s for Deployment %s.",
		name, plan.Exports[0].Status.Release, wanted.Deployment)
	if wanted.Pods == 0 {
		event = configsync.Reasonf("TrialYielded", "ReplicaSet %s was scaled to zero, because the pods of Deployment %s need the capacity.",
			name, wanted.Deployment)
	}
	r.driver.Record(owner.export, scaled, corev1.EventTypeNormal, event)
	return nil
}

// ensureReplicaSet returns a trial's ReplicaSet. It creates a missing one without pods.
func (r *reconciler) ensureReplicaSet(
	ctx context.Context, g *group, plan *trial.Plan, name string,
) (*appsv1.ReplicaSet, error) {
	active := g.active()
	owner := active[0]
	for i := range owner.rollout.trialSets {
		if set := &owner.rollout.trialSets[i]; set.Name == name {
			return set, nil
		}
	}
	var changed []*v1.ConfigExport
	for i, o := range active {
		if plan.Exports[i].Changed {
			changed = append(changed, o.export)
		}
	}
	w := g.workload(v1.Workload{Kind: "Deployment", Name: plan.Trials[name].Deployment})
	deployment, _ := w.object.(*appsv1.Deployment)
	set := trial.ReplicaSet(name, deployment, owner.export, changed)
	// A pod may read an export's Secret without naming it, through the Kubernetes API.
	if !slices.ContainsFunc(g.exports, (*observed).targetIsSecret) {
		trial.ReportCrashLogs(&set.Spec.Template.Spec)
	}
	owner.takeControl(set)
	return set, r.driver.Client.Create(ctx, set)
}

// ensureCopy creates the immutable ConfigMap or Secret that holds an export's candidate for a trial, unless it
// exists.
func (r *reconciler) ensureCopy(
	ctx context.Context, o *observed, set *appsv1.ReplicaSet, name string, candidate files,
) error {
	kind := o.target().kind
	existing := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: string(kind)}}
	err := r.driver.Live.Get(ctx, client.ObjectKey{Namespace: set.Namespace, Name: name}, existing)
	if err == nil && !metav1.IsControlledBy(existing, set) {
		return fmt.Errorf("%s %s doesn't belong to the trial", kind, name)
	}
	if !apierrors.IsNotFound(err) {
		return err
	}
	object := o.target().newObject()
	object.SetName(name)
	object.SetNamespace(set.Namespace)
	object.SetLabels(o.labelsForCopy(v1.LabelTrial, set.Labels[v1.LabelTrial]))
	object.SetOwnerReferences(ownedBy(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")))
	candidate.fill(object, true /* immutable */)
	return r.driver.Client.Create(ctx, object)
}
