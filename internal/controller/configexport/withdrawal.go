package configexport

import (
	"cmp"
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A candidate is the content of a release that is being rolled out. An export rejects it if its own pods fail,
// and the channel withdraws it by ending the rollout. This file announces both with events on the workloads.

// withdrawal describes a candidate that was just rejected or withdrawn. The zero value means that there is none.
type withdrawal struct{ release, digest, cause string }

// warnOfWithdrawal records one event on each workload whose candidate was just rejected or withdrawn.
func (r *reconciler) warnOfWithdrawal(g *group, next []decision) {
	warned := map[v1.Workload]bool{}
	for i, o := range g.exports {
		withdrawn := next[i].withdrawal
		if withdrawn.cause == "" {
			continue
		}
		event := configsync.Reasonf("ConfigWithdrawn",
			"A configuration change was withdrawn: %s. ConfigExport %s doesn't deliver release %s.",
			strings.TrimSuffix(withdrawn.cause, "."), o.export.Name, withdrawn.release)
		for _, name := range o.existingWorkloads() {
			if !warned[name] {
				warned[name] = true
				r.driver.Record(o.workloads[name].object, o.export, corev1.EventTypeWarning, event)
			}
		}
	}
}

// readWithdrawal returns the candidate that was just rejected or withdrawn, if any.
func (l *storeLink) readWithdrawal(ctx context.Context, o *observed, d *rolloutDecision) withdrawal {
	if d.mode != rolloutOn {
		return withdrawal{}
	}
	before := o.recordedRollout()
	after := &d.exportPlan.Status
	isNewPhase := after.Phase != before.Phase || after.ID != before.ID
	if isNewPhase && after.Phase == v1.ExportRejected && d.exportPlan.Changed {
		return withdrawal{release: after.Release, digest: after.Digest, cause: after.Failure}
	}
	// Otherwise, look for a withdrawal by the channel. There can be one only if all of these hold:
	//   - The export had a candidate that it didn't reject, and that hasn't become the stable content.
	//   - The export has just left that rollout, so the ID has changed.
	//   - The rollout was the channel's, and not the export's own trial of an edit of its spec.
	hadCandidate := before.Phase != "" && before.Phase != v1.ExportRejected && before.Digest != o.stableDigest()
	if !hadCandidate || after.ID == before.ID || trial.IsOwn(&before) {
		return withdrawal{}
	}
	// Only the channel knows whether a check, a person or another reader has ended the rollout.
	last := l.source.lastRollout(ctx)
	if last.ID != uint64(before.ID) || last.State != store.RolloutWithdrawn {
		return withdrawal{}
	}
	return withdrawal{release: last.Release, digest: before.Digest, cause: cmp.Or(last.Reason, "no reason was given")}
}
