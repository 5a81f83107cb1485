package configexport

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// maxSearched limits the workloads of each kind among which a reconcile looks for unlisted users.
const maxSearched = 500

// objectUser is a workload or CronJob that may use an export's object.
type objectUser struct {
	name v1.Workload
	pod  *corev1.PodSpec
}

// warnOfUnlistedUsers records a warning for each export of a group that has just joined a rollout, if workloads
// outside its spec.restart use its ConfigMap or Secret. Those get the change without a trial or a restart.
func (r *reconciler) warnOfUnlistedUsers(ctx context.Context, g *group, next []decision) {
	var starting []*observed
	for i, o := range g.exports {
		plan := &next[i].rollout.exportPlan
		// Memory is the next status.rollout, so a new ID there means a new rollout. Changed is set if that
		// rollout changes this export's content.
		if plan.Changed && plan.Status.ID != 0 && plan.Status.ID != o.recordedRollout().ID {
			starting = append(starting, o)
		}
	}
	if len(starting) == 0 {
		return
	}
	users := r.listUsers(ctx, starting[0].export.Namespace)
	for _, o := range starting {
		var names []string
		for _, u := range users {
			if trial.Uses(u.pod, o.export) && !slices.Contains(o.export.Spec.Restart, u.name) {
				names = append(names, u.name.Kind+"/"+u.name.Name)
			}
		}
		if len(names) > 0 {
			r.driver.Record(o.export, nil, corev1.EventTypeWarning, configsync.Reasonf("UnlistedUsers",
				"The workloads %s use %s %s, but aren't in spec.restart, so they get this change untried. "+
					"Add them there, except CronJobs, which you must check yourself.",
				configsync.QuoteSome(names), o.target().kind, o.objectName()))
		}
	}
}

// listUsers returns a namespace's workloads and CronJobs. The result only feeds a warning, so it skips a kind that
// it can't list. For example, hand-written RBAC rules may not let the operator list CronJobs.
func (r *reconciler) listUsers(ctx context.Context, namespace string) (users []objectUser) {
	add := func(item runtime.Object) error {
		switch o := item.(type) {
		case *appsv1.Deployment:
			users = append(users, objectUser{v1.Workload{Kind: "Deployment", Name: o.Name}, &o.Spec.Template.Spec})
		case *appsv1.StatefulSet:
			users = append(users, objectUser{v1.Workload{Kind: "StatefulSet", Name: o.Name}, &o.Spec.Template.Spec})
		case *appsv1.DaemonSet:
			users = append(users, objectUser{v1.Workload{Kind: "DaemonSet", Name: o.Name}, &o.Spec.Template.Spec})
		case *batchv1.CronJob:
			users = append(users, objectUser{v1.Workload{Kind: "CronJob", Name: o.Name}, &o.Spec.JobTemplate.Spec.Template.Spec})
		}
		return nil
	}
	for _, list := range []client.ObjectList{
		new(appsv1.DeploymentList), new(appsv1.StatefulSetList), new(appsv1.DaemonSetList), new(batchv1.CronJobList),
	} {
		err := r.driver.Live.List(ctx, list, client.InNamespace(namespace), client.Limit(maxSearched))
		if err == nil {
			err = meta.EachListItem(list, add)
		}
		if err != nil {
			log.FromContext(ctx).Info("Could not list workloads to check spec.restart", "cause", err.Error())
		}
	}
	return users
}
