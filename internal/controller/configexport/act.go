package configexport

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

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

func (p *pass) writeObject(ctx context.Context, current, desired client.Object) error {
	switch {
	case desired == nil:
		return nil
	case current == nil:
		return p.driver.Client.Create(ctx, desired)
	}
	return p.driver.Client.Patch(ctx, desired, configsync.Locked(current))
}
