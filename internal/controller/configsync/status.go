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
	maxMessageBytes = 1000
	maxNamed        = 5
	unreachable     = "Check the RaftCluster, and that the operator can reach its client Service"
)

// Why is a reason and message of the condition Ready. It can travel as an error.
type Why struct{ Reason, Message string } // it also describes success

func (w Why) Error() string { return w.Message }

// Because formats a Why of bounded length.
func Because(reason, format string, args ...any) Why {
	message := fmt.Sprintf(format, args...)
	if len(message) > maxMessageBytes {
		message = message[:maxMessageBytes] + "..."
	}
	return Why{reason, strings.ToValidUTF8(message, "")}
}

// TooLarge is the failure of a resource beyond v1.MaxConfigBytes.
func TooLarge() Why {
	return Because(v1.ReasonTooLarge, "The keys and values exceed 1 MiB. Split the prefix among several resources.")
}

// Paused is the state of a resource with reconcilePolicy Paused.
func Paused() Why {
	return Because(v1.ReasonSyncPaused, "Set spec.reconcilePolicy to Managed to resume.")
}

// NameSome lists the first few keys.
func NameSome(keys []string) string {
	if len(keys) > maxNamed {
		return fmt.Sprintf("%.80q and more", keys[:maxNamed])
	}
	return fmt.Sprintf("%.80q", keys)
}

// Explain classifies an error of Open or of a Store. Nil gives the zero value.
func Explain(err error) Why {
	if why, ok := errors.AsType[Why](err); ok || err == nil {
		return why
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok || errors.Is(err, store.CodeReplyTooLarge) {
		return TooLarge()
	}
	refusal, ok := errors.AsType[*store.Error](err)
	switch {
	case !ok:
	case refusal.Code == store.CodeForbidden || refusal.Cause == "revoked":
		return Because(v1.ReasonForbidden, "%s", refusal.Detail)
	case refusal.Code == store.CodeNotReady || refusal.Code == store.CodeChannelHeld:
		return Because(v1.ReasonStoreUnavailable, "%s", cmp.Or(refusal.Detail, refusal.Title))
	case refusal.Code == store.CodeSchema:
		return Because(v1.ReasonSchemaViolation, "%s", refusal.Detail)
	case refusal.Code == store.CodeRenderConflict:
		return Because(v1.ReasonRenderFailed, "%s", refusal.Detail)
	case refusal.Code != "" && !refusal.Retryable && refusal.Outcome == store.Rejected:
		return Because(v1.ReasonStoreRefused, "%s", cmp.Or(refusal.Detail, refusal.Title))
	}
	return Because(v1.ReasonStoreUnavailable, "%s: %v", unreachable, err)
}

// Report sets Ready in status, which is part of after. It patches the status if it
// differs from before's, and records a new failure as an event.
func (d *Driver) Report(ctx context.Context, before, after client.Object, status *v1.SyncStatus, why Why) error {
	old := *cmp.Or(meta.FindStatusCondition(status.Conditions, v1.ConditionReady), &metav1.Condition{})
	if strings.HasPrefix(old.Message, unreachable) && strings.HasPrefix(why.Message, unreachable) {
		why.Message = old.Message // Network errors differ in their ports, which is no reason to write.
	}
	status.ObservedGeneration = after.GetGeneration()
	ready := metav1.Condition{
		Type: v1.ConditionReady, Status: metav1.ConditionFalse, Reason: why.Reason, Message: why.Message, ObservedGeneration: status.ObservedGeneration,
	}
	if why.Reason == v1.ReasonSynced {
		ready.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&status.Conditions, ready)
	if equality.Semantic.DeepEqual(before, after) {
		return nil
	}
	if err := d.Client.Status().Patch(ctx, after, Locked(before)); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	d.wroteStatus = true
	if d.trace != nil {
		d.trace.wrote(after)
	}
	switch why.Reason {
	case old.Reason, v1.ReasonSynced, v1.ReasonSyncing, v1.ReasonProgressing:
	case v1.ReasonAwaitingApproval:
		d.Record(after, nil, corev1.EventTypeNormal, why)
	default:
		d.Record(after, nil, corev1.EventTypeWarning, why)
	}
	return nil
}

// Record emits an event about a resource. client-go merges events that differ only
// in their message, so an event about another object must name it as related.
func (d *Driver) Record(resource, related client.Object, eventType string, why Why) {
	d.Events.Eventf(resource, related, eventType, why.Reason, "Sync", "%s", why.Message)
}

// Locked is a merge patch that fails if the object has changed since before was read.
func Locked(before client.Object) client.Patch {
	return client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
}
