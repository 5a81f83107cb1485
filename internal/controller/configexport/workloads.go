package configexport

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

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
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// workload is the observed state of one entry of spec.restart.
type workload struct {
	object client.Object
	// digest is the workload's record of the content that it runs, if it has one. The
	// record is a label, because a Deployment copies annotations to its ReplicaSets.
	digest  string
	missing bool
	// err is why the operator can't restart the workload.
	err error
}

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

func hasWorkloadRef(object client.Object) bool {
	rollout, ok := object.(*unstructured.Unstructured)
	if ok {
		_, ok, _ = unstructured.NestedFieldNoCopy(rollout.Object, "spec", "workloadRef")
	}
	return ok
}

// describe returns a workload's selector and template, and whether its controller says
// that pods are missing or outdated. It returns nil for Argo's Rollout.
func (w workload) describe() (_ *metav1.LabelSelector, _ *corev1.PodTemplateSpec, short bool) {
	switch o := w.object.(type) {
	case *appsv1.Deployment:
		s := &o.Status
		short = s.ObservedGeneration == o.Generation && (s.AvailableReplicas < ptr.Deref(o.Spec.Replicas, 1) || s.UpdatedReplicas < s.Replicas)
		return o.Spec.Selector, &o.Spec.Template, short
	case *appsv1.StatefulSet:
		return o.Spec.Selector, &o.Spec.Template, o.Status.ObservedGeneration == o.Generation && o.Status.AvailableReplicas < ptr.Deref(o.Spec.Replicas, 1)
	case *appsv1.DaemonSet:
		return o.Spec.Selector, &o.Spec.Template, o.Status.ObservedGeneration == o.Generation && o.Status.NumberUnavailable > 0
	}
	return nil, nil, false
}

// startTime is how long a restarted workload may take before Ready names it.
const startTime = 30 * time.Second

// unavailable returns a sentence about the first restarted workload that lacks available pods.
// soon is set while that can change without an event that the operator watches.
func (o *observed) unavailable(status *v1.ConfigExportStatus) (note string, soon bool) {
	if status.RestartedTime == nil {
		return "", false
	}
	if o.now.Sub(status.RestartedTime.Time) < startTime {
		return "", true
	}
	for _, name := range o.export.Spec.Restart {
		if _, template, short := o.workloads[name].describe(); short && template.Annotations[v1.AnnotationExportPrefix+o.export.Name] != "" {
			return fmt.Sprintf("Warning: %s %s is not fully available after its restart. Run: kubectl -n %s rollout status %s/%[2]s",
				name.Kind, name.Name, o.export.Namespace, strings.ToLower(name.Kind)), true
		}
	}
	return "", false
}

func readWorkloads(ctx context.Context, live client.Reader, export *v1.ConfigExport) map[v1.Workload]workload {
	all := map[v1.Workload]workload{}
	for _, name := range export.Spec.Restart {
		w := workload{object: emptyWorkload(name.Kind)}
		switch err := live.Get(ctx, client.ObjectKey{Namespace: export.Namespace, Name: name.Name}, w.object); {
		case apierrors.IsNotFound(err) || meta.IsNoMatchError(err):
			w.missing = true
		case err != nil:
			w.err = err
		case w.object.GetLabels()[v1.LabelCluster] != "":
			w.err = errors.New("it belongs to a RaftCluster; remove it from spec.restart")
		case hasWorkloadRef(w.object):
			w.err = errors.New("its pod template is in the Deployment of spec.workloadRef; name that in spec.restart")
		default:
			w.digest = w.object.GetLabels()[v1.LabelDigestPrefix+export.Name]
		}
		all[name] = w
	}
	return all
}

// updateWorkloads writes the records and restarts of a decision. A failed restart stays pending.
func updateWorkloads(ctx context.Context, d *configsync.Driver, o *observed, next *decision) {
	export := o.export
	record := fmt.Sprintf(`"metadata":{"labels":{%q:%q}}`, v1.LabelDigestPrefix+export.Name, digestLabel(&next.status))
	// The UID makes the stamps of a re-created export differ from earlier ones.
	restart := fmt.Sprintf(`"spec":{"template":{"metadata":{"annotations":{%q:"%s-%.8s"}}}}`,
		v1.AnnotationExportPrefix+export.Name, stamp(&next.status), export.UID)
	for _, name := range next.record {
		if err := o.workloads[name].patch(ctx, d.Client, "{"+record+"}"); err != nil {
			next.why = o.restartFailed(name, err)
		}
	}
	for _, name := range next.restart {
		w := o.workloads[name]
		if err := w.patch(ctx, d.Client, "{"+record+","+restart+"}"); err != nil {
			next.status.PendingRestarts, next.why = append(next.status.PendingRestarts, name), o.restartFailed(name, err)
			continue
		}
		next.status.RestartedTime = &metav1.Time{Time: o.now}
		d.Record(export, w.object, corev1.EventTypeNormal,
			configsync.Because("Restarted", "Restarted %s %s for revision %d.", name.Kind, name.Name, next.status.Revision))
	}
}

// patch writes under the operator's field manager, so other managers' applies keep
// the fields. Unlike an apply, a merge patch never creates the workload.
func (w workload) patch(ctx context.Context, c client.Client, patch string) error {
	if w.err != nil {
		return w.err
	}
	return c.Patch(ctx, w.object, client.RawPatch(types.MergePatchType, []byte(patch)))
}

func (o *observed) restartFailed(name v1.Workload, err error) configsync.Why {
	return configsync.Because(v1.ReasonRestartFailed, "The %s is current, but the operator can't restart %s %s: %v", o.target().kind, name.Kind, name.Name, err)
}
