package decision

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A withdrawn rollout may have failed by chance, so the operator tries it again: on a schedule, after a workload
// gets a new pod template, or in an outage, when readers fail on the stable release and the change may be the
// fix. Package retry has that policy, and this file gathers its input. The record is status.rollout, a copy of
// the last rollout. A document is the API's name for a group of readers that request the same keys.

func causeOf(record *v1.ChannelRollout) store.WithdrawalCause {
	return store.WithdrawalCause(record.Cause)
}

// allowsRetry reports whether the recorded rollout was withdrawn by a reader or a check, and the store's current
// keys still hold its change.
func (o *Observed) allowsRetry(record *v1.ChannelRollout) bool {
	// MatchesLastRollout compares the keys with the withdrawn release. If a restore has lost that release, it is
	// enough that the keys have the record's digest, which the callers have checked.
	hasKeys := !record.Overrides && (o.MatchesLastRollout || o.storeLacksRollout())
	return stateOf(record) == store.RolloutWithdrawn && retry.Allows(causeOf(record)) && hasKeys
}

// describeOrRetry is the step for keys that the recorded rollout has already tried or overridden. It sets Ready,
// and retries a withdrawal if the policy allows that.
func (o *Observed) describeOrRetry(n *Next) {
	record := n.Status.Rollout
	record.NextRetryTime = nil
	n.Ready = o.describeRecord(record)
	if !o.allowsRetry(record) || o.isPaused() {
		return
	}
	if o.outageMayBeStarting() {
		n.Wait = min(n.Wait, o.Quiet/5) // The workload may be down until the retry, so poll more often.
	}
	w := o.lastWithdrawal(&n.Status)
	switch w.Next() {
	case retry.Outage:
		o.chooseRetry(n, store.RetryOutage)
	case retry.NewTemplate:
		o.chooseRetry(n, store.RetryScheduled)
	case retry.Schedule:
		o.retryOnSchedule(n, w)
	case retry.None:
		n.Ready = o.describeWithdrawn(record,
			"The operator tries it again only if readers begin to fail on the stable release, "+
				"or a workload that rejected it gets a new pod template.")
	}
}

// lastWithdrawal describes the recorded withdrawal for the retry policy.
func (o *Observed) lastWithdrawal(status *v1.ConfigChannelStatus) *retry.Withdrawal {
	record := status.Rollout
	// status.Outages lists the outages in which the change has already been tried.
	isNew := func(document string) bool { return !slices.Contains(status.Outages, document) }
	exportFails := func(document store.DocumentReaders) bool { return document.FailingExports > 0 }
	return &retry.Withdrawal{
		Cause:         causeOf(record),
		Time:          ptr.Deref(record.WithdrawnTime, metav1.Time{}).Time,
		Retries:       record.ScheduledRetries,
		Limit:         o.maxRetries(),
		NewOutage:     slices.ContainsFunc(o.groupsWithOutage(), isNew),
		WorkloadFails: slices.ContainsFunc(o.Readers.Documents, exportFails),
		OutageRetries: status.OutageRetries,
		NewTemplate:   o.hasNewTemplate(record),
	}
}

// hasNewTemplate reports whether an export that rejected the rollout now has a different pod template or
// spec.rollout (SetupChanged), such as a new image that understands the change. The retry has a new ID, so a
// stale status can't cause a second retry.
func (o *Observed) hasNewTemplate(record *v1.ChannelRollout) bool {
	return slices.ContainsFunc(o.Exports, func(export v1.ConfigExport) bool {
		exportStatus := export.Status.Rollout
		readsChannel := export.Spec.Source.Channel == o.Resource.Name
		return readsChannel && exportStatus != nil && exportStatus.ID == record.ID && exportStatus.SetupChanged
	})
}

// outageMayBeStarting reports whether an export's workload began to fail on the stable release within the last
// two polling periods. The export reports an outage only once such a failure has lasted.
func (o *Observed) outageMayBeStarting() bool {
	return slices.ContainsFunc(o.Exports, func(export v1.ConfigExport) bool {
		status := export.Status.Rollout
		if export.Spec.Source.Channel != o.Resource.Name || status == nil || status.FailingTime == nil {
			return false
		}
		return o.Now.Sub(status.FailingTime.Time) < 2*o.Quiet
	})
}

// countOutageRetries counts the retries that the current outages (see hasOutage) have caused, including the
// store's last rollout r.
func (o *Observed) countOutageRetries(r *store.Rollout) int32 {
	before := o.Status.OutageRetries
	// The count starts again once the outages have ended, or with a rollout that isn't a retry.
	if len(o.Status.Outages) == 0 || r.Retry == "" {
		before = 0
	}
	// Count r only once, when the operator first sees it.
	if r.Retry == store.RetryOutage && !o.isRecorded(r) {
		return before + 1
	}
	return before
}

// maxRetries returns the limit of scheduled retries.
func (o *Observed) maxRetries() int32 {
	if o.needsApproval() {
		return 0 // Each would need an approval.
	}
	return ptr.Deref(o.Resource.Spec.Retries, retry.DefaultLimit)
}

// retryOnSchedule starts the next scheduled retry, or says what that waits for.
func (o *Observed) retryOnSchedule(n *Next, w *retry.Withdrawal) {
	record := n.Status.Rollout
	due := w.DueTime()
	record.NextRetryTime = &metav1.Time{Time: due}

	name := fmt.Sprintf("Retry %d of %d", record.ScheduledRetries+1, o.maxRetries())
	blocker := o.retryBlocker(&n.Status, w)
	switch {
	case o.Now.Before(due):
		n.Ready = o.describeWithdrawn(record, fmt.Sprintf("%s comes at %s.", name, due.UTC().Format(time.RFC3339)))
		n.Wait = min(n.Wait, due.Sub(o.Now))
	case blocker != "":
		n.Ready = o.describeWithdrawn(record, fmt.Sprintf("%s waits for %s.", name, blocker))
	default:
		o.chooseRetry(n, store.RetryScheduled)
	}
}

// retryBlocker says what a scheduled retry that is due waits for, or returns "".
func (o *Observed) retryBlocker(status *v1.ConfigChannelStatus, w *retry.Withdrawal) string {
	switch {
	case !o.Readers.Complete:
		return "the leader to hear from every reader"
	case len(o.Readers.Documents) == 0:
		return "a reader, or a workload with replicas"
	case !w.NeedsRecovery(o.Now):
		return ""
	}
	// The last try was inconclusive, and readers that are still down couldn't judge the next one either. So wait
	// for a working reader in each group, except in groups that had an outage before that try.
	for _, document := range o.Readers.Documents {
		if document.Working == 0 && !slices.Contains(status.Outages, document.Name) {
			return fmt.Sprintf("a reader of %q to work again", document.Name)
		}
	}
	return ""
}

// chooseRetry chooses the action that tries the withdrawn change again.
func (o *Observed) chooseRetry(n *Next, kind store.RetryKind) {
	if o.storeLacksRollout() { // A restore has lost the withdrawn release.
		o.startWhenReady(n)
		return
	}
	n.Action = Retry
	n.Retry = kind
}

// hasOutage reports whether a reader group (a document, in the API) has an outage: it fails on the stable
// release with no working reader, or the workload of one of its exports fails there.
func hasOutage(document store.DocumentReaders) bool {
	return (document.Failing > 0 && document.Working == 0) || document.FailingExports > 0
}

// groupsWithOutage names the reader groups that have an outage now.
func (o *Observed) groupsWithOutage() (names []string) {
	for _, document := range o.Readers.Documents {
		if hasOutage(document) {
			names = append(names, document.Name)
		}
	}
	return names
}

// outagesTriedBy returns the next status.outages: the reader groups that had an outage when r began, and haven't
// recovered. Those outages don't count as new for a retry.
func (o *Observed) outagesTriedBy(r *store.Rollout) (names []string) {
	switch {
	case r.State == store.RolloutCompleted:
		return nil
	case !o.isRecorded(r) && r.State == store.RolloutWithdrawn && r.Retry != store.RetryOutage:
		// r began and was withdrawn between two reconciles, and no outage had prompted it. A current outage may
		// have begun after r, and so counts as new.
		return nil
	case !o.isRecorded(r):
		// The operator sees r for the first time, so it takes the current outages as those at r's start.
		return o.groupsWithOutage()
	}
	for _, name := range o.Status.Outages {
		if !o.outageHasEnded(name) {
			names = append(names, name)
		}
	}
	return names
}

// outageHasEnded reports whether the named reader group has recovered. That needs a verdict from each reader,
// because a reader that is still applying may fail again.
func (o *Observed) outageHasEnded(name string) bool {
	ended := false
	for _, document := range o.Readers.Documents { // Documents in two formats share a name.
		if document.Name != name {
			continue
		}
		// While some readers fail, the others may work only because they have the candidate.
		mayStillFail := document.Failing > 0 && o.runningRollout() != nil
		if hasOutage(document) || mayStillFail || document.Working+document.Failing < document.Readers {
			return false
		}
		ended = true
	}
	return ended && o.Readers.Complete
}

// causeToSend returns the cause to send with a withdrawal. Below RetryLevel, some store nodes may not know
// causes, so it returns "".
func (o *Observed) causeToSend(cause store.WithdrawalCause) store.WithdrawalCause {
	if o.Level < store.RetryLevel {
		return ""
	}
	return cause
}
