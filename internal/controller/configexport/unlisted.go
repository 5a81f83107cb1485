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

// maxSearched limits the workloads of each kind among which a pass looks for unlisted users.
const maxSearched = 500

// user is a workload or CronJob that may use an export's object.
type user struct {
	name v1.Workload
	pod  *corev1.PodSpec
}

// warnOfUnlistedUsers names, for each member with a new candidate, the users of its object that nothing tries or restarts.
func (p *pass) warnOfUnlistedUsers(ctx context.Context, g *group, next []decision) {
	var starting []*observed
	for i, o := range g.members {
		own := &next[i].rollout.own
		if own.Changed && own.Memory.ID != 0 && own.Memory.ID != o.recordedRollout().ID {
			starting = append(starting, o)
		}
	}
	if len(starting) == 0 {
		return
	}
	users := p.listUsers(ctx, starting[0].export.Namespace)
	for _, o := range starting {
		var names []string
		for _, u := range users {
			if trial.Uses(u.pod, o.export) && !slices.Contains(o.export.Spec.Restart, u.name) {
				names = append(names, u.name.Kind+"/"+u.name.Name)
			}
		}
		if len(names) > 0 {
			p.driver.Record(o.export, nil, corev1.EventTypeWarning, configsync.Because("UnlistedUsers",
				"The workloads %s use %s %s, but aren't in spec.restart, so they get this change untried. "+
					"Add them there, except CronJobs, which you must check yourself.", configsync.NameSome(names), o.target().kind, o.export.Name))
		}
	}
}

// listUsers skips a kind that it can't list, as with the role of 0.4.0. No rollout depends on the result.
func (p *pass) listUsers(ctx context.Context, namespace string) (users []user) {
	add := func(item runtime.Object) error {
		switch o := item.(type) {
		case *appsv1.Deployment:
			users = append(users, user{v1.Workload{Kind: "Deployment", Name: o.Name}, &o.Spec.Template.Spec})
		case *appsv1.StatefulSet:
			users = append(users, user{v1.Workload{Kind: "StatefulSet", Name: o.Name}, &o.Spec.Template.Spec})
		case *appsv1.DaemonSet:
			users = append(users, user{v1.Workload{Kind: "DaemonSet", Name: o.Name}, &o.Spec.Template.Spec})
		case *batchv1.CronJob:
			users = append(users, user{v1.Workload{Kind: "CronJob", Name: o.Name}, &o.Spec.JobTemplate.Spec.Template.Spec})
		}
		return nil
	}
	for _, list := range []client.ObjectList{new(appsv1.DeploymentList), new(appsv1.StatefulSetList), new(appsv1.DaemonSetList), new(batchv1.CronJobList)} {
		err := p.driver.Live.List(ctx, list, client.InNamespace(namespace), client.Limit(maxSearched))
		if err == nil {
			err = meta.EachListItem(list, add)
		}
		if err != nil {
			log.FromContext(ctx).Info("Not looking for all unlisted users of an export", "cause", err.Error())
		}
	}
	return users
}
