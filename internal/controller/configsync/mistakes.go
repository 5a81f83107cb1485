package configsync

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A mistake is a failure that only another resource, or a person, can end, such as a name that matches nothing. The
// rest of the same commit may still end it, so the resource is stalled only after a grace time.

// MistakeGrace lets the resources of one commit arrive 30 s apart, and still fails a deploy within a minute.
const MistakeGrace = 40 * time.Second

// StallAfterGrace sets the condition Stalled for a mistake. The condition is False until the mistake has lasted for
// MistakeGrace in one generation, and its time records the beginning. The result is the rest of the grace, or 0.
func StallAfterGrace(
	conditions *[]metav1.Condition, generation int64, mistake ConditionReason, now time.Time,
) time.Duration {
	next := metav1.Condition{
		Type: v1.ConditionStalled, Status: metav1.ConditionFalse, Reason: mistake.Reason, Message: mistake.Message,
		ObservedGeneration: generation, LastTransitionTime: metav1.NewTime(now).Rfc3339Copy(),
	}
	last := meta.FindStatusCondition(*conditions, v1.ConditionStalled)
	if last == nil {
		*conditions = append(*conditions, next)
		return MistakeGrace
	}
	if last.Reason != next.Reason || last.ObservedGeneration != generation {
		*last = next
	}
	left := last.LastTransitionTime.Add(MistakeGrace).Sub(now)
	if last.Status == metav1.ConditionTrue || left <= 0 {
		next.Status = metav1.ConditionTrue
		left = 0
	}
	meta.SetStatusCondition(conditions, next) // It keeps the time while the status stays.
	return left
}

// ReadyReason returns the reason of the condition Ready, or "".
func ReadyReason(status *v1.SyncStatus) string {
	return cmp.Or(meta.FindStatusCondition(status.Conditions, v1.ConditionReady), new(metav1.Condition)).Reason
}

// restingReasons are the Ready reasons of a ConfigChannel whose stable release stays as it is.
var restingReasons = []string{
	v1.ReasonSynced, v1.ReasonReadersFailing, v1.ReasonOverridden, v1.ReasonForbidden, v1.ReasonNamespaceNotAllowed,
	v1.ReasonChannelTaken,
}

// stoppedReasons are the Ready reasons of a ConfigChannel whose new keys get a rollout only after a person acts, or
// at a retry.
var stoppedReasons = []string{
	v1.ReasonWithdrawn, v1.ReasonUndone, v1.ReasonNoKeys, v1.ReasonLayerEmptied, v1.ReasonRolloutRefused,
	v1.ReasonAfterWithdrawn, v1.ReasonAfterInvalid, v1.ReasonSyncPaused,
}

// AwaitsRelease reports whether a channel's ConfigChannel has keys that aren't released yet. A file that the stable
// release lacks may then still come, although its rollout may take hours. isUnderWay is set if no person has to act for
// that. After a failed read, both results are true.
func AwaitsRelease(
	ctx context.Context, cache client.Reader, cluster client.ObjectKey, namespace, name string,
) (hasNewKeys, isUnderWay bool) {
	var all v1.ConfigChannelList
	if err := cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return true, true
	}
	for i := range all.Items {
		c := &all.Items[i]
		isNamed := c.Name == name && cmp.Or(c.Spec.Namespace, c.Namespace) == namespace &&
			ClusterKey(c, c.Spec.Cluster) == cluster
		if reason := ReadyReason(&c.Status.SyncStatus); isNamed && !slices.Contains(restingReasons, reason) {
			return true, !slices.Contains(stoppedReasons, reason)
		}
	}
	return false, false
}
