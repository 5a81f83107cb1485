package configsync_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// labelSet names a pod's ReplicaSet.
const labelSet = "set"

// kubelet stands in for the controllers and nodes that envtest lacks. A pod starts at once.
// It is ready, unless its ConfigMap says MODE: crash.
type kubelet struct {
	api client.Client
	// cache is needed only by Reconcile.
	cache client.Reader
}

func (s *fixture) runKubelet() {
	mgr, err := ctrl.NewManager(s.env.Config, ctrl.Options{
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true), MaxConcurrentReconciles: 4},
	})
	must(s.t, err)
	k, edits := kubelet{s.api, mgr.GetCache()}, predicate.GenerationChangedPredicate{}
	trials := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetLabels()[v1.LabelTrial] != "" })
	must(s.t, ctrl.NewControllerManagedBy(mgr).For(&appsv1.Deployment{}).WithEventFilter(edits).
		Complete(reconcile.AsReconciler(mgr.GetClient(), k)))
	must(s.t, ctrl.NewControllerManagedBy(mgr).For(&appsv1.ReplicaSet{}).WithEventFilter(trials).
		Complete(reconcile.Func(k.runTrial)))
	s.run(mgr)
}

// Reconcile replaces all pods of a Deployment, once its ConfigMap exists.
func (k kubelet) Reconcile(ctx context.Context, d *appsv1.Deployment) (reconcile.Result, error) {
	if err := k.cache.Get(ctx, client.ObjectKeyFromObject(d), new(corev1.ConfigMap)); err != nil {
		return reconcile.Result{RequeueAfter: time.Second}, client.IgnoreNotFound(err)
	}
	return reconcile.Result{}, k.replacePods(ctx, d)
}

// startPodsOf starts the pods of a Deployment in pay, in a test without runKubelet.
func (s *fixture) startPodsOf(name string) {
	d := new(appsv1.Deployment)
	must(s.t, s.api.Get(s.t.Context(), client.ObjectKey{Namespace: s.pay, Name: name}, d))
	must(s.t, kubelet{api: s.api}.replacePods(s.t.Context(), d))
}

func (k kubelet) replacePods(ctx context.Context, d *appsv1.Deployment) error {
	set := &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: d.Namespace, Name: fmt.Sprint(d.Name, "-", d.Generation), Labels: d.Spec.Template.Labels,
		},
		Spec: appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
	}
	set.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment")),
	}
	if err := k.api.Create(ctx, set); err != nil {
		return client.IgnoreAlreadyExists(err)
	}
	err := k.startPods(ctx, set)
	if d.Generation > 1 {
		err = errors.Join(err, k.deletePods(ctx, d.Namespace, fmt.Sprint(d.Name, "-", d.Generation-1)))
	}
	return errors.Join(err, k.showReady(ctx, d, *d.Spec.Replicas))
}

func (k kubelet) showReady(ctx context.Context, d *appsv1.Deployment, ready int32) error {
	status := fmt.Appendf(nil, `{"status": {"observedGeneration": %d, "replicas": %d, "updatedReplicas": %[2]d, "readyReplicas": %d, "availableReplicas": %[3]d}}`,
		d.Generation, *d.Spec.Replicas, ready)
	return k.api.Status().Patch(ctx, d, client.RawPatch(types.MergePatchType, status))
}

func (k kubelet) runTrial(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	set := new(appsv1.ReplicaSet)
	err := k.api.Get(ctx, request.NamespacedName, set)
	switch {
	case err == nil:
		err = k.startPods(ctx, set)
	case client.IgnoreNotFound(err) == nil:
		err = k.deletePods(ctx, request.Namespace, request.Name)
	}
	return reconcile.Result{}, err
}

func (k kubelet) deletePods(ctx context.Context, namespace, set string) error {
	return k.api.DeleteAllOf(ctx, new(corev1.Pod), client.InNamespace(namespace), client.MatchingLabels{labelSet: set})
}

func (k kubelet) startPods(ctx context.Context, set *appsv1.ReplicaSet) error {
	content := new(corev1.ConfigMap)
	name := set.Spec.Template.Spec.Containers[0].EnvFrom[0].ConfigMapRef.Name
	if err := k.api.Get(ctx, client.ObjectKey{Namespace: set.Namespace, Name: name},
		content); client.IgnoreNotFound(err) != nil {
		return err
	}
	for i := range *set.Spec.Replicas {
		template := set.Spec.Template.DeepCopy()
		pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
		pod.Namespace = set.Namespace
		pod.Name = fmt.Sprint(set.Name, "-", i)
		pod.Labels[labelSet] = set.Name
		pod.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")),
		}
		if err := k.api.Create(ctx, pod); err != nil {
			return client.IgnoreAlreadyExists(err)
		}
		if err := k.showPod(ctx, pod, content.Data["MODE"] != "crash"); err != nil {
			return err
		}
	}
	return nil
}

func (k kubelet) showPod(ctx context.Context, pod *corev1.Pod, works bool) error {
	now := metav1.NewTime(time.Now())
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: now}
	state := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}
	if !works {
		ready.Status = corev1.ConditionFalse
		// The run is short, so that the exit doesn't count as a baseline exit.
		state = corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", StartedAt: now, FinishedAt: now},
		}
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{ready}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app", Ready: works, State: state}}
	return k.api.Status().Update(ctx, pod)
}
