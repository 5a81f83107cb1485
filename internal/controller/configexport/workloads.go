package configexport

import (
	"context"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/podread"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// workload is the observed state of one entry of spec.restart.
type workload struct {
	object client.Object
	// digest is the workload's record of the content that it runs, if it has one. The
	// record is a label, because a Deployment copies annotations to its ReplicaSets. "kubectl rollout undo" would
	// bring an old annotation back.
	digest  string
	missing bool
	// stalePod names a pod that missed the last restart, because the workload wasn't listed then.
	stalePod string
	// unwatched is set if it lacks v1.LabelWatched.
	unwatched bool
	// err is why the operator can't restart the workload.
	err error
	// readFailed is set if err comes from a failed read.
	readFailed bool
}

// canRestart reports whether the workload was read, exists, and has no error that prevents a restart.
func (w workload) canRestart() bool { return w.object != nil && !w.missing && w.err == nil }

// isUnlabeled reports whether the workload exists, and has no record of the content that it runs.
func (w workload) isUnlabeled() bool { return w.canRestart() && w.digest == "" }

// emptyWorkload returns an object to read a workload into. Any kind outside apps/v1 is taken as Argo's Rollout.
func emptyWorkload(kind string) client.Object {
	switch kind {
	case "Deployment":
		return new(appsv1.Deployment)
	case "StatefulSet":
		return new(appsv1.StatefulSet)
	case "DaemonSet":
		return new(appsv1.DaemonSet)
	}
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "argoproj.io/v1alpha1", "kind": kind}}
}

// hasWorkloadRef reports whether object is an Argo Rollout that takes its pod template from another workload.
func hasWorkloadRef(object client.Object) bool {
	rollout, ok := object.(*unstructured.Unstructured)
	if !ok {
		return false
	}
	_, found, _ := unstructured.NestedFieldNoCopy(rollout.Object, "spec", "workloadRef")
	return found
}

// selectorAndTemplate returns a workload's selector and template. It returns nil for Argo's Rollout.
func (w workload) selectorAndTemplate() (*metav1.LabelSelector, *corev1.PodTemplateSpec) {
	switch o := w.object.(type) {
	case *appsv1.Deployment:
		return o.Spec.Selector, &o.Spec.Template
	case *appsv1.StatefulSet:
		return o.Spec.Selector, &o.Spec.Template
	case *appsv1.DaemonSet:
		return o.Spec.Selector, &o.Spec.Template
	}
	return nil, nil
}

// hasMissingOrOutdatedPods reports whether a workload's status shows unavailable pods or, for a Deployment, pods
// of an old template. It is false until the workload's controller has seen the current spec.
func (w workload) hasMissingOrOutdatedPods() bool {
	switch o := w.object.(type) {
	case *appsv1.Deployment:
		missing := o.Status.AvailableReplicas < ptr.Deref(o.Spec.Replicas, 1)
		outdated := o.Status.UpdatedReplicas < o.Status.Replicas
		return o.Status.ObservedGeneration == o.Generation && (missing || outdated)
	case *appsv1.StatefulSet:
		// A broken pod also stops a scale-down, so surplus pods must not make up for it.
		wanted := max(ptr.Deref(o.Spec.Replicas, 1), o.Status.Replicas)
		return o.Status.ObservedGeneration == o.Generation && o.Status.AvailableReplicas < wanted
	case *appsv1.DaemonSet:
		return o.Status.ObservedGeneration == o.Generation && o.Status.NumberUnavailable > 0
	}
	return false
}

// workloadReader reads the workloads of a group, each only once. The exports share the objects.
type workloadReader struct {
	live client.Reader
	// byName has the workloads that were read, without the fields that depend on an export.
	byName map[v1.Workload]workload
}

// readFor returns each entry of an export's spec.restart. It records errors in the entries.
func (r workloadReader) readFor(ctx context.Context, export *v1.ConfigExport) map[v1.Workload]workload {
	all := map[v1.Workload]workload{}
	for _, name := range export.Spec.Restart {
		w, known := r.byName[name]
		if !known {
			w = readWorkload(ctx, r.live, export.Namespace, name)
			r.byName[name] = w
		}
		if w.canRestart() {
			w.digest = w.object.GetLabels()[v1.LabelDigestPrefix+export.Name]
			w.unwatched = w.object.GetLabels()[v1.LabelWatched] == ""
			w.stalePod, w.err = w.findStalePod(ctx, r.live, export)
			w.readFailed = w.err != nil
		}
		all[name] = w
	}
	return all
}

// readWorkload reads a workload, and records whether it is missing or why it can't be restarted.
func readWorkload(ctx context.Context, live client.Reader, namespace string, name v1.Workload) workload {
	w := workload{object: emptyWorkload(name.Kind)}
	switch err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name.Name}, w.object); {
	case apierrors.IsNotFound(err) || meta.IsNoMatchError(err):
		w.missing = true
	case err != nil:
		w.err = err
		w.readFailed = true
	case w.object.GetLabels()[v1.LabelCluster] != "":
		w.err = errors.New("it belongs to a RaftCluster; remove it from spec.restart")
	case hasWorkloadRef(w.object):
		w.err = errors.New("its pod template is in the Deployment of spec.workloadRef; name that in spec.restart")
	}
	return w
}

// findStalePod returns a pod of an unlabeled workload that has run since before the export's last restart, or
// "". A workload without the export's digest label joined spec.restart after that restart, so such a pod may run
// old content.
func (w workload) findStalePod(ctx context.Context, live client.Reader, export *v1.ConfigExport) (string, error) {
	labels, _ := w.selectorAndTemplate()
	if w.digest != "" || labels == nil || export.Status.RestartedTime == nil {
		return "", nil
	}
	selector, err := metav1.LabelSelectorAsSelector(labels)
	if err != nil {
		return "", err
	}
	var pods corev1.PodList
	err = live.List(ctx, &pods, &client.ListOptions{Namespace: export.Namespace, LabelSelector: selector})
	if err != nil && !apierrors.IsForbidden(err) { // A role that is only for restarts may not list pods.
		return "", err
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if pod.DeletionTimestamp == nil && trial.Uses(&pod.Spec, export) && podread.BeforeRestart(pod, export) {
			return pod.Name, nil
		}
	}
	return "", nil
}

// patch writes under the operator's field manager, so other managers' applies keep
// the fields. Unlike an apply, a merge patch never creates the workload.
func (w workload) patch(ctx context.Context, c client.Client, patch string) error {
	if w.err != nil {
		return w.err
	}
	return c.Patch(ctx, w.object, client.RawPatch(types.MergePatchType, []byte(patch)))
}
