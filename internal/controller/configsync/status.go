package configsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// maxMessageBytes fits an event's note.
	maxMessageBytes   = 1000
	maxNamed          = 5
	unreachableAdvice = "Check the RaftCluster, and that the operator can reach its client Service"
)

// ConditionReason is the reason and message of a condition or an event. It can be returned as an error.
type ConditionReason struct{ Reason, Message string } // it also describes success

func (c ConditionReason) Error() string { return c.Message }

// Reasonf returns a ConditionReason with a formatted message of bounded length.
func Reasonf(reason, format string, args ...any) ConditionReason {
	return ConditionReason{reason, Truncate(fmt.Sprintf(format, args...))}
}

// Truncate shortens a message to the limit of a status.
func Truncate(message string) string {
	if len(message) > maxMessageBytes {
		message = message[:maxMessageBytes] + "..."
	}
	return strings.ToValidUTF8(message, "")
}

// TooLarge returns the Ready reason for a resource beyond v1.MaxConfigBytes.
func TooLarge() ConditionReason {
	return Reasonf(v1.ReasonTooLarge, "The keys and values exceed 1 MiB. Split the prefix among several resources.")
}

// Paused returns the Ready reason for a resource with reconcilePolicy Paused.
func Paused() ConditionReason {
	return Reasonf(v1.ReasonSyncPaused, "Set spec.reconcilePolicy to Managed to resume.")
}

// QuoteSome quotes the first few keys, for a message.
func QuoteSome(keys []string) string {
	if len(keys) > maxNamed {
		return fmt.Sprintf("%.80q and more", keys[:maxNamed])
	}
	return fmt.Sprintf("%.80q", keys)
}

// Explain converts an error of Open or of a Store into a Ready reason. It returns the zero value for nil.
func Explain(err error) ConditionReason {
	if err == nil {
		return ConditionReason{}
	}
	if condition, ok := errors.AsType[ConditionReason](err); ok {
		return condition
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok || errors.Is(err, store.CodeReplyTooLarge) {
		return TooLarge()
	}
	storeErr, ok := errors.AsType[*store.Error](err)
	switch {
	case !ok:
	case storeErr.Code == store.CodeForbidden || storeErr.Cause == "revoked":
		return Reasonf(v1.ReasonForbidden, "%s", storeErr.Detail)
	case storeErr.Code == store.CodeNotReady || storeErr.Code == store.CodeChannelHeld:
		return Reasonf(v1.ReasonStoreUnavailable, "%s", cmp.Or(storeErr.Detail, storeErr.Title))
	case storeErr.Code == store.CodeSchema:
		return Reasonf(v1.ReasonSchemaViolation, "%s", storeErr.Detail)
	case storeErr.Code == store.CodeHarmful:
		return Reasonf(v1.ReasonHarmfulChange, "%s", describeHarms(storeErr))
	case storeErr.Code == store.CodeRenderConflict:
		return Reasonf(v1.ReasonRenderFailed, "%s", storeErr.Detail)
	case storeErr.Code != "" && !storeErr.Retryable && storeErr.Outcome == store.Rejected:
		return Reasonf(v1.ReasonStoreRefused, "%s", cmp.Or(storeErr.Detail, storeErr.Title))
	}
	return Reasonf(v1.ReasonStoreUnavailable, "%s: %v", unreachableAdvice, err)
}

// Report sets Ready in status, which is part of after. It patches the status if it
// differs from before's, and records a new failure as an event.
func (d *Driver) Report(
	ctx context.Context, before, after client.Object, status *v1.SyncStatus, condition ConditionReason,
) error {
	status.ObservedGeneration = after.GetGeneration()
	meta.RemoveStatusCondition(&status.Conditions, v1.ConditionStoreUnavailable)
	oldReason := setCondition(status, v1.ConditionReady, condition.Reason == v1.ReasonSynced, condition)
	stallIfRefused(status, d.Period, time.Now())
	return d.writeStatus(ctx, before, after, oldReason, condition)
}

// ReportOutage is like Report, for a resource that stays Ready although its store is unavailable. A deploy that
// changes no configuration needs no store, and must not wait for it. failure's message goes into the
// condition StoreUnavailable. The reconcile should still return failure's reason, for the metrics.
func (d *Driver) ReportOutage(
	ctx context.Context, before, after client.Object, status *v1.SyncStatus, failure ConditionReason,
) error {
	status.ObservedGeneration = after.GetGeneration()
	setCondition(status, v1.ConditionReady, true,
		Reasonf(v1.ReasonSynced, "The last change was delivered. The store is unavailable, so the next change will wait."))
	stallIfRefused(status, d.Period, time.Now())
	outage := ConditionReason{v1.ReasonNoResponse, failure.Message}
	oldReason := setCondition(status, v1.ConditionStoreUnavailable, true, outage)
	return d.writeStatus(ctx, before, after, oldReason, outage)
}

// WasDelivered reports whether the last verdict on a ConfigSet's keys was Delivered. That stays so while a newer
// change waits for an unavailable store, which the ConfigSet's own conditions report.
func WasDelivered(set *v1.ConfigSet) bool { return set.Status.DeliveredDigest != "" }

// setCondition sets a condition for status.ObservedGeneration, and returns its earlier reason, or "".
func setCondition(status *v1.SyncStatus, name string, isTrue bool, reason ConditionReason) (oldReason string) {
	var old metav1.Condition
	if found := meta.FindStatusCondition(status.Conditions, name); found != nil {
		old = *found
	}
	if strings.HasPrefix(old.Message, unreachableAdvice) && strings.HasPrefix(reason.Message, unreachableAdvice) {
		// The texts of network errors differ in their port numbers. Keep the old text, or each reconcile during
		// an outage would write the status.
		reason.Message = old.Message
	}
	condition := metav1.Condition{
		Type:               name,
		Status:             metav1.ConditionFalse,
		Reason:             reason.Reason,
		Message:            reason.Message,
		ObservedGeneration: status.ObservedGeneration,
	}
	if isTrue {
		condition.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&status.Conditions, condition)
	return old.Reason
}

// writeStatus patches the status if after's differs from before's. It then records condition as an event, if condition
// is a new failure.
func (d *Driver) writeStatus(
	ctx context.Context, before, after client.Object, oldReason string, condition ConditionReason,
) error {
	if equality.Semantic.DeepEqual(before, after) {
		return nil
	}
	if err := d.Client.Status().Patch(ctx, after, OptimisticPatch(before)); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	// The patch changes nothing if it has only fields that an older CRD lacks.
	d.wroteStatus = d.wroteStatus || after.GetResourceVersion() != before.GetResourceVersion()
	if d.tracker != nil {
		d.tracker.recordWrite(after)
	}
	// Record no event for an unchanged reason, or for normal progress.
	switch condition.Reason {
	case oldReason, v1.ReasonSynced, v1.ReasonSyncing, v1.ReasonProgressing:
	case v1.ReasonAwaitingApproval, v1.ReasonAwaitingChannel:
		d.Record(after, nil, corev1.EventTypeNormal, condition)
	default:
		d.Record(after, nil, corev1.EventTypeWarning, condition)
	}
	return nil
}

// Record emits an event about a resource. client-go merges events that differ only
// in their message, so an event about another object must name it as related.
func (d *Driver) Record(resource, related client.Object, eventType string, condition ConditionReason) {
	d.Events.Eventf(resource, related, eventType, condition.Reason, "Sync", "%s", condition.Message)
}

// OptimisticPatch returns a merge patch that fails if the object has changed since before was read.
func OptimisticPatch(before client.Object) client.Patch {
	return client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
}
