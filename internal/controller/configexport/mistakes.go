package configexport

import (
	"cmp"
	"context"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// An export whose failure lasts until a person acts, as after a misspelled name, gets the condition Stalled. Deploy
// tools and the ConfigSet's verdict then fail, instead of waiting for a timeout.

// stallOnMistake sets or removes the condition Stalled in a report.
func (r *reconciler) stallOnMistake(ctx context.Context, o *observed, report *statusReport) {
	conditions := &report.status.Conditions
	if !r.isMistake(ctx, o, report) {
		meta.RemoveStatusCondition(conditions, v1.ConditionStalled)
		return
	}
	graceLeft := configsync.StallAfterGrace(conditions, o.export.Generation, report.ready, o.now)
	report.wait = min(report.wait, cmp.Or(graceLeft, never))
}

// isMistake reports whether the reason of a report lasts until a person acts.
func (r *reconciler) isMistake(ctx context.Context, o *observed, report *statusReport) bool {
	switch report.ready.Reason {
	case v1.ReasonClusterMissing, v1.ReasonForbidden, v1.ReasonStoreRefused, v1.ReasonSensitiveKeys:
		return true
	case v1.ReasonRestartFailed:
		return !o.mayRestart && len(report.status.PendingRestarts) > 0
	case o.target().refusedReason:
		return o.replacesImmutable
	case o.target().takenReason:
		return o.objectIsTaken() || !r.mayGetOtherContent(ctx, o)
	case v1.ReasonSourceEmpty, v1.ReasonRenderFailed, v1.ReasonTooLarge:
		return !r.mayGetOtherContent(ctx, o)
	}
	return false
}

// mayGetOtherContent reports whether a release or an original may still end a problem of the export's content.
func (r *reconciler) mayGetOtherContent(ctx context.Context, o *observed) bool {
	spec := &o.export.Spec
	if spec.CopyOf != "" || o.released.awaitsFirstRelease {
		return true
	}
	cluster := configsync.ClusterKey(o.export, spec.Cluster)
	namespace := cmp.Or(spec.Source.Namespace, o.export.Namespace)
	// After a withdrawal, the ConfigSet fails the deploy. A stalled export would fail the correction too, which doesn't
	// change the export's generation.
	hasNewKeys, _ := configsync.AwaitsRelease(ctx, r.driver.Cache, cluster, namespace, spec.Source.Channel)
	return hasNewKeys
}
