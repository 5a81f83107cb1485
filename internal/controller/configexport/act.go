package configexport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// act carries out a group's decisions. All statuses come before the verdicts and the trials, so an operator that
// dies in between finds its plan again. It returns the first member's reason of Ready, and the time until the next pass.
func (p *pass) act(ctx context.Context, g *group, next []decision) (reason string, wait time.Duration, _ error) {
	for i, o := range g.members {
		if next[i].rollout.leave {
			p.readers.leave(ctx, o.key())
		}
	}
	if err := p.saveOldContents(ctx, g, next); err != nil {
		return "", never, err
	}
	if err := p.writeObjects(ctx, g, next); err != nil {
		return "", never, err
	}
	p.labelWorkloads(ctx, g, next)
	p.restartWorkloads(ctx, g, next)

	wait = never
	for i, o := range g.members {
		report := conclude(g, o, &next[i].delivery, &next[i].rollout)
		after := o.export.DeepCopy()
		after.Status = report.status
		if err := p.driver.Report(ctx, o.export, after, &after.Status.SyncStatus, report.why); err != nil {
			return "", never, err
		}
		if i == 0 {
			reason = report.why.Reason
		}
		wait = min(wait, report.wait, next[i].rollout.wait)
	}

	outdated := p.sendVerdicts(ctx, g, next)
	var failures error
	for i, o := range g.members {
		failures = errors.Join(failures, p.cleanUp(ctx, g, o, &next[i].rollout))
	}
	hurry, err := p.followPlan(ctx, g, next, outdated)
	p.warnOfUnlistedUsers(ctx, g, next)
	if hurry {
		wait = min(wait, settleTime)
	}
	return reason, wait, errors.Join(failures, err)
}

// saveOldContents secures each member's way back. After a refusal, no member's content changes.
func (p *pass) saveOldContents(ctx context.Context, g *group, next []decision) error {
	for i, o := range g.members {
		err := p.savePrevious(ctx, o, &next[i].delivery)
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return err
		}
		if err == nil {
			continue
		}
		why := configsync.Because(o.target().refused, "The operator can't keep the old content in %s %s: %v", o.target().kind, o.previousName(), err)
		for j, member := range g.members {
			next[j].delivery = keepObject(member, why)
		}
	}
	return nil
}

// writeObjects writes each member's object, and then drops needless old content. A refusal replaces that member's delivery.
func (p *pass) writeObjects(ctx context.Context, g *group, next []decision) error {
	for i, o := range g.members {
		err := p.writeObject(ctx, o.object, next[i].delivery.object)
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return err // Somebody else wrote it. The next pass sees how.
		}
		if err != nil {
			next[i].delivery = keepObject(o, configsync.Because(o.target().refused, "%v", err))
		}
	}
	for i, o := range g.members {
		if err := p.emptyPrevious(ctx, o, &next[i].delivery); err != nil {
			return fmt.Errorf("empty %s: %w", o.previousName(), err)
		}
	}
	return nil
}

// watchedField is a member of a JSON object: the label by which the operator watches a workload.
const watchedField = `"` + v1.LabelWatched + `":"true"`

// labelField is a member of a JSON object: the label that records an export's content on a workload.
func labelField(o *observed, d *delivery) string {
	return fmt.Sprintf("%q:%q", v1.LabelDigestPrefix+o.export.Name, digestLabel(&d.status))
}

func (p *pass) labelWorkloads(ctx context.Context, g *group, next []decision) {
	for i, o := range g.members {
		d := &next[i].delivery
		for _, name := range d.label {
			if err := o.workloads[name].patch(ctx, p.driver.Client, `{"metadata":{"labels":{`+watchedField+`,`+labelField(o, d)+`}}}`); err != nil {
				d.why = o.restartFailed(name, err)
			}
		}
	}
}

// restartWorkloads restarts each workload once for all members. A failed restart stays pending.
func (p *pass) restartWorkloads(ctx context.Context, g *group, next []decision) {
	results := map[v1.Workload]error{}
	for i, o := range g.members {
		d := &next[i].delivery
		for _, name := range d.restart {
			w := o.workloads[name]
			if _, done := results[name]; !done {
				results[name] = w.patch(ctx, p.driver.Client, restartPatch(g, next, name))
			}
			if err := results[name]; err != nil {
				d.status.PendingRestarts = append(d.status.PendingRestarts, name)
				d.why = o.restartFailed(name, err)
				continue
			}
			d.status.RestartedTime = &metav1.Time{Time: o.now}
			p.driver.Record(o.export, w.object, corev1.EventTypeNormal,
				configsync.Because("Restarted", "Restarted %s %s for revision %d.", name.Kind, name.Name, d.status.Revision))
		}
	}
}

// restartPatch has the label and the stamp of each member that restarts a workload.
func restartPatch(g *group, next []decision, name v1.Workload) string {
	labels := []string{watchedField}
	var stamps []string
	for i, o := range g.members {
		if d := &next[i].delivery; slices.Contains(d.restart, name) {
			labels = append(labels, labelField(o, d))
			stamps = append(stamps, fmt.Sprintf("%q:%q", stamp.Key(o.export), stamp.Value(o.export, &d.status)))
		}
	}
	return fmt.Sprintf(`{"metadata":{"labels":{%s}},"spec":{"template":{"metadata":{"annotations":{%s}}}}}`, strings.Join(labels, ","), strings.Join(stamps, ","))
}

func (p *pass) writeObject(ctx context.Context, current, desired client.Object) error {
	switch {
	case desired == nil:
		return nil
	case current == nil:
		return p.driver.Client.Create(ctx, desired)
	}
	return p.driver.Client.Patch(ctx, desired, configsync.Locked(current))
}
