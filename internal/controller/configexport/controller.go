package configexport

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
)

// settleTime lets a burst of writes end, or a ConfigSet revert a manual change,
// before the export reads. Either would otherwise cause extra restarts.
const settleTime = 250 * time.Millisecond

// Setup adds the ConfigExport controller to a manager. mayRestart enables spec.restart.
func Setup(mgr manager.Manager, options configsync.Options, mayRestart bool) error {
	exported, err := labels.Parse(v1.LabelExport)
	if err != nil {
		return err
	}
	configMaps := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}}
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigExports, Object: &v1.ConfigExport{}, Pass: controller{mayRestart}.pass, Delay: settleTime,
		NewList: func() client.ObjectList { return new(v1.ConfigExportList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigExport).Spec.Cluster },
		Cached:  map[client.Object]cache.ByObject{configMaps: {Label: exported}},
	})
}

type controller struct{ mayRestart bool }

func (c controller) pass(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	export := new(v1.ConfigExport)
	if err := d.Live.Get(ctx, key, export); err != nil || export.DeletionTimestamp != nil {
		return "", client.IgnoreNotFound(err)
	}
	o := &observed{export: export, configMap: new(corev1.ConfigMap), now: time.Now(), mayRestart: c.mayRestart, restartPeriod: d.Period}
	if err := d.Live.Get(ctx, key, o.configMap); apierrors.IsNotFound(err) {
		o.configMap = nil
	} else if err != nil {
		return "", err
	}
	var followed []string
	if export.Spec.Source.Release == "" {
		followed = layersOf(&export.Spec.Source)
	}
	s, err := d.Open(ctx, export, export.Spec.Source.Namespace, followed...)
	if err == nil {
		o.content, err = read(ctx, s, &export.Spec)
	}
	o.failure = configsync.Explain(err)
	next := decide(o)
	switch err := writeConfigMap(ctx, d.Client, o.configMap, next.configMap); {
	case apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err):
		return "", err
	case err != nil:
		o.failure = configsync.Because(v1.ReasonConfigMapRefused, "%v", err)
		next = decide(o)
	}
	restartAll(ctx, d, export, &next)
	after := export.DeepCopy()
	after.Status = next.status
	if err := d.Report(ctx, export, after, &after.Status.SyncStatus, next.why); err != nil {
		return "", err
	}
	if next.why.Reason == v1.ReasonSyncing {
		d.Enqueue(key, next.wait)
	}
	return next.why.Reason, nil
}

func writeConfigMap(ctx context.Context, c client.Client, current, desired *corev1.ConfigMap) error {
	switch {
	case desired == nil:
		return nil
	case current == nil:
		return c.Create(ctx, desired)
	}
	return c.Patch(ctx, desired, configsync.Locked(current))
}

// restartAll keeps the workloads pending whose restart fails.
func restartAll(ctx context.Context, d *configsync.Driver, export *v1.ConfigExport, next *decision) {
	for _, w := range next.restart {
		switch err := restart(ctx, d, export, w); {
		case apierrors.IsNotFound(err):
			d.Record(export, corev1.EventTypeWarning, configsync.Because("WorkloadMissing", "%s %s doesn't exist. Check spec.restart.", w.Kind, w.Name))
		case err != nil:
			next.status.PendingRestarts = append(next.status.PendingRestarts, w)
			next.why = configsync.Because(v1.ReasonRestartFailed, "The ConfigMap is current, but restarting %s %s failed: %v", w.Kind, w.Name, err)
		default:
			next.status.RestartedTime = new(metav1.Now())
			d.Record(export, corev1.EventTypeNormal, configsync.Because("Restarted", "Restarted %s %s for revision %d.", w.Kind, w.Name, next.status.Revision))
		}
	}
}

// restart sets one annotation under the operator's field manager, so other managers'
// applies keep it. Unlike an apply, a merge patch never creates the workload.
func restart(ctx context.Context, d *configsync.Driver, export *v1.ConfigExport, w v1.Workload) error {
	workload := new(metav1.PartialObjectMetadata)
	workload.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind(w.Kind))
	if err := d.Live.Get(ctx, client.ObjectKey{Namespace: export.Namespace, Name: w.Name}, workload); err != nil {
		return err
	}
	if workload.Labels[v1.LabelCluster] != "" {
		return errors.New("it belongs to a RaftCluster; remove it from spec.restart")
	}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%q:%q}}}}}`, v1.AnnotationExportPrefix+export.Name, stamp(&export.Status))
	return d.Client.Patch(ctx, workload, client.RawPatch(types.MergePatchType, patch))
}
