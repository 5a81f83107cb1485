package configsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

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
	message := fmt.Sprintf(format, args...)
	if len(message) > maxMessageBytes {
		message = message[:maxMessageBytes] + "..."
	}
	return ConditionReason{reason, strings.ToValidUTF8(message, "")}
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
	var old metav1.Condition
	if found := meta.FindStatusCondition(status.Conditions, v1.ConditionReady); found != nil {
		old = *found
	}
	if strings.HasPrefix(old.Message, unreachableAdvice) && strings.HasPrefix(condition.Message, unreachableAdvice) {
		// The texts of network errors differ in their port numbers. Keep the old text, or each reconcile during
		// an outage would write the status.
		condition.Message = old.Message
	}
	status.ObservedGeneration = after.GetGeneration()
	ready := metav1.Condition{
		Type:               v1.ConditionReady,
		Status:             metav1.ConditionFalse,
		Reason:             condition.Reason,
		Message:            condition.Message,
		ObservedGeneration: status.ObservedGeneration,
	}
	if condition.Reason == v1.ReasonSynced {
		ready.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&status.Conditions, ready)
	if equality.Semantic.DeepEqual(before, after) {
		return nil
	}
	if err := d.Client.Status().Patch(ctx, after, OptimisticPatch(before)); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	d.wroteStatus = true
	if d.tracker != nil {
		d.tracker.recordWrite(after)
	}
	// Record no event for an unchanged reason, or for normal progress.
	switch condition.Reason {
	case old.Reason, v1.ReasonSynced, v1.ReasonSyncing, v1.ReasonProgressing:
	case v1.ReasonAwaitingApproval:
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
