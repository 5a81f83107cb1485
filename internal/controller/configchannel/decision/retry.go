package decision

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// While the keys hold a withdrawn change, the operator has two occasions to try it again:
//
//	an outage   at once, unless a person withdrew the change
//	a schedule  if the trial pod never worked, or the evidence was inconclusive

const (
	// defaultRetries is the default of spec.retries.
	defaultRetries = 3
	// maxOutageRetries limits the retries that one outage causes.
	maxOutageRetries = 2
	// maxRecoveryWait limits how long a document puts a retry off. Its readers may never work again.
	maxRecoveryWait = 10 * time.Minute
)

// retryPauses are the times from a withdrawal to each scheduled retry. The last one repeats.
var retryPauses = []time.Duration{time.Minute, 3 * time.Minute, 9 * time.Minute}

func causeOf(record *v1.ChannelRollout) store.WithdrawalCause {
	return store.WithdrawalCause(record.Cause)
}

// mayPassLater reports whether a withdrawal's cause may go away by itself.
func mayPassLater(record *v1.ChannelRollout) bool {
	return causeOf(record) == store.CauseNeverWorked || causeOf(record) == store.CauseInconclusive
}

// allowsRetry reports whether the keys hold a change that a reader or check withdrew.
func (o *Observed) allowsRetry(record *v1.ChannelRollout) bool {
	byFailure := mayPassLater(record) || causeOf(record) == store.CauseEvidence
	hasKeys := !record.Overrides && (o.Matches || o.storeLacksRollout())
	return stateOf(record) == store.RolloutWithdrawn && byFailure && hasKeys
}

// settle is the step for keys that the record settles. It describes them, and retries a withdrawal.
func (o *Observed) settle(n *Next) {
	record := n.Status.Rollout
	record.NextRetryTime = nil
	n.Why = o.describe(record)
	if !o.allowsRetry(record) || o.paused() {
		return
	}
	isNew := func(document string) bool { return !slices.Contains(n.Status.Outages, document) }
	switch {
	case slices.ContainsFunc(o.outages(), isNew), o.lostItsCure(&n.Status):
		o.retry(n, store.RetryOutage)
	case mayPassLater(record) && !o.guarded() && record.ScheduledRetries < o.maxRetries():
		o.retryOnSchedule(n)
	default:
		n.Why = o.describeWithdrawn(record, "The operator tries it again only if readers begin to fail on the stable release.")
	}
}

// lostItsCure reports whether the withdrawal of a rescue has put an export back into its outage.
// The export then knows that the stable content is worse, and judges the next try by that.
func (o *Observed) lostItsCure(status *v1.ConfigChannelStatus) bool {
	exportFails := slices.ContainsFunc(o.Readers.Documents, func(d store.DocumentReaders) bool { return d.FailingExports > 0 })
	return causeOf(status.Rollout) == store.CauseInconclusive && exportFails && status.OutageRetries < maxOutageRetries
}

// outageRetriesWith counts the retries that the current outages have caused, up to the store's last rollout.
func (o *Observed) outageRetriesWith(r *store.Rollout) int32 {
	before := o.Status.OutageRetries
	if len(o.Status.Outages) == 0 || r.Retry == "" {
		before = 0
	}
	if r.Retry == store.RetryOutage && !o.isRecorded(r) {
		return before + 1
	}
	return before
}

func (o *Observed) maxRetries() int32 { return ptr.Deref(o.Resource.Spec.Retries, defaultRetries) }

// retryOnSchedule starts the next scheduled retry, or says what that waits for.
func (o *Observed) retryOnSchedule(n *Next) {
	record := n.Status.Rollout
	pause := retryPauses[min(int(record.ScheduledRetries), len(retryPauses)-1)]
	due := ptr.Deref(record.WithdrawnTime, metav1.Time{}).Add(pause)
	record.NextRetryTime = &metav1.Time{Time: due}

	name := fmt.Sprintf("Retry %d of %d", record.ScheduledRetries+1, o.maxRetries())
	obstacle := o.retryObstacle(&n.Status, o.Now.Sub(due))
	switch {
	case o.Now.Before(due):
		n.Why = o.describeWithdrawn(record, fmt.Sprintf("%s comes at %s.", name, due.UTC().Format(time.RFC3339)))
		n.Wait = min(n.Wait, due.Sub(o.Now))
	case obstacle != "":
		n.Why = o.describeWithdrawn(record, fmt.Sprintf("%s waits for %s.", name, obstacle))
	default:
		o.retry(n, store.RetryScheduled)
	}
}

// retryObstacle says what a scheduled retry that is late by some time waits for, or returns "".
func (o *Observed) retryObstacle(status *v1.ConfigChannelStatus, late time.Duration) string {
	switch {
	case !o.Readers.Complete:
		return "the leader to hear from every reader"
	case len(o.Readers.Documents) == 0:
		return "a reader, or a workload with replicas"
	case causeOf(status.Rollout) != store.CauseInconclusive, late >= maxRecoveryWait:
		return ""
	}
	// A document without a working reader could give no evidence against the change.
	for _, document := range o.Readers.Documents {
		if document.Working == 0 && !slices.Contains(status.Outages, document.Name) {
			return fmt.Sprintf("a reader of %q to work again", document.Name)
		}
	}
	return ""
}

func (o *Observed) retry(n *Next, kind store.RetryKind) {
	if o.storeLacksRollout() { // A restore has lost the withdrawn release.
		o.startWhenReady(n)
		return
	}
	n.Action = Retry
	n.Retry = kind
}

// hasOutage reports whether a whole document, or an export's workload, fails on the stable release.
func hasOutage(document store.DocumentReaders) bool {
	return document.Failing > 0 && document.Working == 0 || document.FailingExports > 0
}

// outages names the documents that have an outage now.
func (o *Observed) outages() (names []string) {
	for _, document := range o.Readers.Documents {
		if hasOutage(document) {
			names = append(names, document.Name)
		}
	}
	return names
}

// outagesTriedBy returns the outages in which the store's last rollout began, and that haven't ended.
func (o *Observed) outagesTriedBy(r *store.Rollout) (names []string) {
	switch {
	case r.State == store.RolloutCompleted:
		return nil
	case !o.isRecorded(r) && r.State == store.RolloutWithdrawn && r.Retry != store.RetryOutage:
		return nil // The operator has missed the whole rollout, so an outage may be newer.
	case !o.isRecorded(r):
		return o.outages()
	}
	for _, name := range o.Status.Outages {
		if !o.outageHasEnded(name) {
			names = append(names, name)
		}
	}
	return names
}

// outageHasEnded needs a verdict from each reader. One that is still applying may fail again.
func (o *Observed) outageHasEnded(name string) bool {
	ended := false
	for _, document := range o.Readers.Documents { // Documents in two formats share a name.
		if document.Name != name {
			continue
		}
		// Beside failing readers, those that work may do so only on the candidate.
		mayStillFail := document.Failing > 0 && o.runningRollout() != nil
		if hasOutage(document) || mayStillFail || document.Working+document.Failing < document.Readers {
			return false
		}
		ended = true
	}
	return ended && o.Readers.Complete
}

// causeToSend returns a cause, or "" if a member may not know causes.
func (o *Observed) causeToSend(cause store.WithdrawalCause) store.WithdrawalCause {
	if o.Level < store.RetryLevel {
		return ""
	}
	return cause
}
