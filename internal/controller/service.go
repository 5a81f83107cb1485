package controller

import (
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
	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/internal/controller/resources"
	"github.com/conclave-dev/conclave/internal/controller/silence"
)

// exclusionRecheck is the delay between reconciles while a pod is excluded. Excluded pods return once no leader
// has responded for silence.LeaderTimeout, and no event announces that moment.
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
	if readmit, exclude := serviceChanges(watcher.Report(), pods); len(readmit)+len(exclude) > 0 {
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
	readmit, exclude := serviceChanges(watcher.Report(), pods)
	for _, pod := range readmit {
		if err := r.setServiceAnnotation(ctx, pod, v1.AnnotationSilentSince, time.Time{}); err != nil {
			return err
		}
		ctrl.LoggerFrom(ctx).Info("Ended a pod's exclusion from the client Service", "pod", pod.Name)
		r.recordEvents(cluster, plan.ExclusionEndedEvent(pod))
	}
	for _, pod := range exclude {
		if err := r.setServiceAnnotation(ctx, pod, v1.AnnotationSilentSince, time.Now()); err != nil {
			return err
		}
		ctrl.LoggerFrom(ctx).Info("Excluded a silent member from the client Service", "pod", pod.Name)
		r.recordEvents(cluster, plan.ExclusionEvent(pod))
	}
	return nil
}

// serviceChanges returns the pods to put back into the Service, and those to exclude from it.
func serviceChanges(report silence.Report, pods map[string]*corev1.Pod) (readmit, exclude []*corev1.Pod) {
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
		wanted := slices.Contains(excluded, state.Name)
		switch {
		case wanted && !state.Excluded:
			exclude = append(exclude, pods[state.Name])
		case !wanted && state.Excluded && !state.Terminating:
			readmit = append(readmit, pods[state.Name])
		}
	}
	return readmit, exclude
}

// setServiceAnnotation sets the named annotation to since, or removes it if since is zero. The name is
// AnnotationLeftService for a scale-in, or AnnotationSilentSince for a silent member. It also updates the label
// by which the client Service selects the pod, so that the pod is selected only while it has neither annotation.
func (r *Reconciler) setServiceAnnotation(ctx context.Context, pod *corev1.Pod, name string, since time.Time) error {
	changed := pod.DeepCopy()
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
	// The lock keeps the label right if the other annotation has changed meanwhile.
	patch := client.MergeFromWithOptions(pod, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Patch(ctx, changed, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("label pod %s: %w", pod.Name, err)
	}
	return nil
}
