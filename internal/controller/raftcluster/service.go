package raftcluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/silence"
)

// exclusionRecheck is the delay between reconciles while a pod is excluded. Excluded pods return once no leader
// has responded for silence.LeaderTimeout, and for each restoration. No event announces those moments.
const exclusionRecheck = time.Second

// serviceReconciler takes the pods of silent members, which the leader doesn't hear from, out of the client
// Service, and puts them back. It has its own queue and calls no member, so an unreachable member can't delay
// it.
type serviceReconciler struct{ *Reconciler }

// setUpService registers the serviceReconciler, and the watchers that trigger it.
func (r *Reconciler) setUpService(mgr ctrl.Manager, options Options) error {
	r.watchers.poller = r.Contacts
	if err := mgr.Add(&r.watchers); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named("clientservice").
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(clusterOf)).
		WatchesRawSource(&r.watchers.serviceQueue).
		WithOptions(options.controllerOptions()).
		Complete(serviceReconciler{r})
}

// Reconcile applies silence.Decide to one cluster's pods.
func (r serviceReconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	cluster := &v1.RaftCluster{}
	if err := r.Client.Get(ctx, request.NamespacedName, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	watcher := r.watchers.find(request.NamespacedName)
	if watcher == nil || cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return ctrl.Result{}, nil
	}
	pods, err := listPods(ctx, r.Client, cluster)
	if err != nil {
		return ctrl.Result{}, err
	}
	if len(serviceChanges(cluster, watcher.Report(), pods, r.now())) > 0 {
		err := r.changeService(ctx, cluster, watcher)
		return requeueResult(plan.Plan{RequeueAfter: plan.RequeueAfterStep}, err)
	}
	for _, pod := range pods {
		if plan.IsExcluded(pod) {
			return ctrl.Result{RequeueAfter: exclusionRecheck}, nil
		}
	}
	return ctrl.Result{}, nil
}

// changeService decides again from live pods, and labels them. The cache may lack the previous
// change, and more than a minority could then be out of the Service.
func (r serviceReconciler) changeService(ctx context.Context, cluster *v1.RaftCluster, watcher *clusterWatcher) error {
	pods, err := listPods(ctx, r.Live, cluster)
	if err != nil {
		return err
	}
	now := r.now()
	for _, change := range serviceChanges(cluster, watcher.Report(), pods, now) {
		if err := r.applyChange(ctx, cluster, change, now); err != nil {
			return err
		}
	}
	return nil
}

// serviceAction is a change to a pod's exclusion. Actions are applied in the order of these constants, so that a
// pod returns to the Service before another leaves it.
type serviceAction int

const (
	endExclusion serviceAction = iota
	beginRestoration
	endRestoration
	beginExclusion
)

type serviceChange struct {
	action serviceAction
	pod    *corev1.Pod
}

// applyChange labels one pod, and reports that.
func (r serviceReconciler) applyChange(
	ctx context.Context, cluster *v1.RaftCluster, change serviceChange, now time.Time,
) error {
	pod := change.pod
	var err error
	var message string
	var events []plan.Event
	switch change.action {
	case endExclusion:
		err = r.setServiceAnnotation(ctx, pod, v1.AnnotationSilentSince, time.Time{})
		message = "Ended a pod's exclusion from the client Service"
		events = append(events, plan.ExclusionEndedEvent(pod))
	case beginRestoration:
		err = r.restoreLabel(ctx, pod, now)
		message = "Restored an excluded pod's label for a while"
		events = append(events, plan.RestorationEvent(pod))
	case endRestoration:
		changed := pod.DeepCopy()
		changed.Labels[resources.LabelComponent] = resources.ComponentSilent
		err = r.patchPod(ctx, pod, changed)
		message = "Excluded a pod again, because its member stayed silent"
	case beginExclusion:
		err = r.setServiceAnnotation(ctx, pod, v1.AnnotationSilentSince, now)
		message = "Excluded a silent member from the client Service"
		events = append(events, plan.ExclusionEvent(pod))
	}
	if err != nil {
		return err
	}
	ctrl.LoggerFrom(ctx).Info(message, "pod", pod.Name)
	r.recordEvents(cluster, events...)
	return nil
}

// serviceChanges returns the changes that a cluster's pods need now, in the order in which to apply them.
func serviceChanges(
	cluster *v1.RaftCluster, report silence.Report, pods map[string]*corev1.Pod, now time.Time,
) (changes []serviceChange) {
	var states []silence.Pod
	for _, pod := range pods {
		states = append(states, silence.Pod{
			Name:        pod.Name,
			Ready:       plan.PodReady(pod),
			Terminating: pod.DeletionTimestamp != nil,
			Leaving:     pod.Annotations[v1.AnnotationLeftService] != "",
			Excluded:    plan.IsExcluded(pod),
		})
	}
	excluded := silence.Decide(report, states)
	for _, state := range states {
		pod := pods[state.Name]
		wanted := slices.Contains(excluded, state.Name)
		switch {
		case wanted && !state.Excluded:
			changes = append(changes, serviceChange{beginExclusion, pod})
		case wanted:
			exclusion := exclusionOf(cluster, pod)
			restore := exclusion.WantsRestoration(now, state.Ready)
			if restore && !exclusion.Restored {
				changes = append(changes, serviceChange{beginRestoration, pod})
			} else if !restore && exclusion.Restored {
				changes = append(changes, serviceChange{endRestoration, pod})
			}
		case state.Excluded && !state.Terminating:
			changes = append(changes, serviceChange{endExclusion, pod})
		}
	}
	slices.SortFunc(changes, func(a, b serviceChange) int { return cmp.Compare(a.action, b.action) })
	return changes
}

// exclusionOf reads an excluded pod's history from its metadata, so another replica can continue it.
func exclusionOf(cluster *v1.RaftCluster, pod *corev1.Pod) silence.Exclusion {
	return silence.Exclusion{
		Since:             plan.AnnotatedTime(pod, v1.AnnotationSilentSince),
		RestoredAt:        plan.AnnotatedTime(pod, resources.AnnotationLabelRestored),
		Restored:          plan.HasNormalLabel(pod),
		AwaitsReplacement: plan.AwaitsReplacement(cluster, pod),
	}
}

// setServiceAnnotation sets the named annotation to since, or removes it if since is zero. The name is
// AnnotationLeftService for a scale-in, or AnnotationSilentSince for a silent member. It also updates the label
// by which the client Service selects the pod, so that the pod is selected only if it has neither annotation.
func (r *Reconciler) setServiceAnnotation(ctx context.Context, pod *corev1.Pod, name string, since time.Time) error {
	changed := pod.DeepCopy()
	// A restoration belongs to one exclusion or one scale-in. Only a continuing exclusion keeps its backoff.
	exclusionGoesOn := name != v1.AnnotationSilentSince && plan.IsExcluded(pod)
	if !exclusionGoesOn {
		delete(changed.Annotations, resources.AnnotationLabelRestored)
	}
	if since.IsZero() {
		delete(changed.Annotations, name)
	} else {
		metav1.SetMetaDataAnnotation(&changed.ObjectMeta, name, since.UTC().Format(time.RFC3339Nano))
	}
	component := resources.ComponentNode
	switch {
	case changed.Annotations[v1.AnnotationLeftService] != "":
		component = resources.ComponentLeaving
	case changed.Annotations[v1.AnnotationSilentSince] != "":
		component = resources.ComponentSilent
	}
	metav1.SetMetaDataLabel(&changed.ObjectMeta, resources.LabelComponent, component)
	return r.patchPod(ctx, pod, changed)
}

// restoreLabel gives a silent or departing member's pod its normal label, and records when. A silent member's
// exclusion continues.
func (r *Reconciler) restoreLabel(ctx context.Context, pod *corev1.Pod, now time.Time) error {
	changed := pod.DeepCopy()
	delete(changed.Annotations, v1.AnnotationLeftService)
	since := now.UTC().Format(time.RFC3339Nano)
	metav1.SetMetaDataAnnotation(&changed.ObjectMeta, resources.AnnotationLabelRestored, since)
	metav1.SetMetaDataLabel(&changed.ObjectMeta, resources.LabelComponent, resources.ComponentNode)
	return r.patchPod(ctx, pod, changed)
}

// patchPod writes a pod's changed metadata. Its lock keeps the label right if an annotation has changed meanwhile.
func (r *Reconciler) patchPod(ctx context.Context, pod, changed *corev1.Pod) error {
	patch := client.MergeFromWithOptions(pod, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Patch(ctx, changed, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("label pod %s: %w", pod.Name, err)
	}
	return nil
}
