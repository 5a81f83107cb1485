package configexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// This file makes the writes of a reconcile. A group is a set of ConfigExports that roll out
// changes together, and next[i] is the decision for g.exports[i]. A trial runs new content in extra (canary)
// pods, and a verdict reports to the store whether an export's pods work.

// act executes a group's decisions. It writes all statuses before it sends verdicts or changes trials, so an
// operator that dies in between resumes the same plan. It returns the first export's Ready reason, and the time
// until the next reconcile.
func (r *reconciler) act(ctx context.Context, g *group, next []decision) (reason string, wait time.Duration, _ error) {
	for i, o := range g.exports {
		// An export that no longer takes part in rollouts says so to its channel first.
		if next[i].rollout.leavesChannel {
			r.readers.leave(ctx, o.key())
		}
	}
	if err := r.saveOldContents(ctx, g, next); err != nil {
		return "", never, err
	}
	if err := r.writeObjects(ctx, g, next); err != nil {
		return "", never, err
	}
	r.labelWorkloads(ctx, g, next)
	r.restartWorkloads(ctx, g, next)

	wait = never
	for i, o := range g.exports {
		next[i].withdrawal = r.link(o).readWithdrawal(ctx, o, &next[i].rollout)
		report := buildReport(g, o, &next[i])
		r.stallOnMistake(ctx, o, &report)
		next[i].state = deliveryState(&report.status)
		after := o.export.DeepCopy()
		after.Status = report.status
		writeStatus := r.driver.Report
		if o.staysReady(report.ready) && !o.isInSeedRestart(&report.status) && len(o.stuckPodNotes()) == 0 {
			writeStatus = r.driver.ReportOutage
		}
		if err := writeStatus(ctx, o.export, after, &after.Status.SyncStatus, report.ready); err != nil {
			return "", never, err
		}
		if i == 0 {
			reason = report.ready.Reason
		}
		wait = min(wait, report.wait, next[i].rollout.wait)
	}

	outdated := r.sendVerdicts(ctx, g, next)
	var failures error
	for i, o := range g.exports {
		failures = errors.Join(failures, r.cleanUp(ctx, g, o, &next[i].rollout), r.deleteAbandonedPods(ctx, o))
	}
	requeueSoon, err := r.followPlan(ctx, g, next, outdated)
	r.warnOfUnlistedUsers(ctx, g, next)
	if requeueSoon {
		wait = min(wait, settleTime)
	}
	return reason, wait, errors.Join(failures, err)
}

// saveOldContents saves the content that each export had before its spec was edited, or before it took over an
// existing ConfigMap or Secret. A rollback needs that content, and the store may have no release with it.
//
// A conflict is returned, so that the reconcile is repeated. After any other failure, no export's content
// changes, and each reports the error.
func (r *reconciler) saveOldContents(ctx context.Context, g *group, next []decision) error {
	for i, o := range g.exports {
		err := r.savePrevious(ctx, o, &next[i].delivery)
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return err
		}
		if err == nil {
			continue
		}
		condition := configsync.Reasonf(o.target().refusedReason, "The operator can't keep the old content in %s %s: %v",
			o.target().kind, o.previousName(), err)
		for j, other := range g.exports {
			next[j].delivery = blockedDelivery(other, condition)
		}
	}
	return nil
}

// writeObjects writes each export's ConfigMap or Secret, and then drops saved content that is no longer needed.
// If a write fails, it replaces that export's delivery with a delivery that reports the error.
func (r *reconciler) writeObjects(ctx context.Context, g *group, next []decision) error {
	for i, o := range g.exports {
		err := r.createOrPatch(ctx, o.object, next[i].delivery.object)
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return err // Another client wrote the object. The next reconcile reads it again.
		}
		if err != nil {
			next[i].delivery = blockedDelivery(o, configsync.Reasonf(o.target().refusedReason, "%v", err))
		}
		r.releaseEntries(ctx, o, cmp.Or(next[i].delivery.object, o.object))
	}
	for i, o := range g.exports {
		if err := r.clearPrevious(ctx, o, &next[i].delivery); err != nil {
			return fmt.Errorf("empty %s: %w", o.previousName(), err)
		}
	}
	return nil
}

// createOrPatch creates desired if current is nil, and otherwise patches current. It does nothing if desired is
// nil.
func (r *reconciler) createOrPatch(ctx context.Context, current, desired client.Object) error {
	switch {
	case desired == nil:
		return nil
	case current == nil:
		return r.driver.Client.Create(ctx, desired)
	}
	return r.driver.Client.Patch(ctx, desired, configsync.OptimisticPatch(current))
}
