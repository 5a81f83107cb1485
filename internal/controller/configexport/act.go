package configexport

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// act carries out a decision. The status comes before the verdict and the trials, so an operator
// that dies in between finds its plan again. It returns the reason of Ready, and the time until the next pass.
func (p *pass) act(ctx context.Context, o *observed, next decision) (reason string, wait time.Duration, _ error) {
	if next.rollout.leave {
		p.readers.leave(ctx, o.key())
	}
	done, err := p.deliver(ctx, o, next.delivery)
	if err != nil {
		return "", never, err
	}

	report := conclude(o, &done, &next.rollout)
	after := o.export.DeepCopy()
	after.Status = report.status
	if err := p.driver.Report(ctx, o.export, after, &after.Status.SyncStatus, report.why); err != nil {
		return "", never, err
	}

	wait = min(report.wait, next.rollout.wait)
	if next.rollout.mode != on {
		return report.why.Reason, wait, p.removeTrials(ctx, next.rollout.remove)
	}
	hurry, err := p.followPlan(ctx, o, &next.rollout)
	if hurry {
		wait = min(wait, settleTime)
	}
	return report.why.Reason, wait, err
}

// deliver writes the object and the workloads, and returns the delivery as it turned out.
// A failed restart stays pending.
func (p *pass) deliver(ctx context.Context, o *observed, d delivery) (delivery, error) {
	err := p.writeObject(ctx, o.object, d.object)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return delivery{}, err // Somebody else wrote it. The next pass sees how.
	}
	if err != nil {
		return keepObject(o, configsync.Because(o.target().refused, "%v", err)), nil
	}

	label := fmt.Sprintf(`"metadata":{"labels":{%q:%q}}`, v1.LabelDigestPrefix+o.export.Name, digestLabel(&d.status))
	restart := fmt.Sprintf(`"spec":{"template":{"metadata":{"annotations":{%q:%q}}}}`, stamp.Key(o.export), stamp.Value(o.export, &d.status))
	for _, name := range d.label {
		if err := o.workloads[name].patch(ctx, p.driver.Client, "{"+label+"}"); err != nil {
			d.why = o.restartFailed(name, err)
		}
	}
	for _, name := range d.restart {
		w := o.workloads[name]
		if err := w.patch(ctx, p.driver.Client, "{"+label+","+restart+"}"); err != nil {
			d.status.PendingRestarts = append(d.status.PendingRestarts, name)
			d.why = o.restartFailed(name, err)
			continue
		}
		d.status.RestartedTime = &metav1.Time{Time: o.now}
		p.driver.Record(o.export, w.object, corev1.EventTypeNormal,
			configsync.Because("Restarted", "Restarted %s %s for revision %d.", name.Kind, name.Name, d.status.Revision))
	}
	return d, nil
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
