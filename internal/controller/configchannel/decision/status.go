package decision

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Decide calls these steps to fill in the parts of a ConfigChannel's status that only inform people and other
// controllers; none chooses an action. They read the status before this decision (o.Status) and the store's channel
// (o.Channel), and write the next status (n.Status) and its condition Ready (n.Ready).

// manyReplacements is how many rollouts in a row must be replaced before the user is warned. By default, a change of
// the keys replaces a running rollout, so frequent changes can keep every rollout from ending.
const manyReplacements = 3

// setKeysStatus records a digest of the keys under the channel's prefix, and the store revision at which they were
// read. Every write in the store advances that revision, so it is recorded only if these keys have changed.
func (o *Observed) setKeysStatus(n *Next) {
	contentChanged := o.Status.Digest != o.Keys.Digest
	// Newest is the revision of the last write among the keys. That write may have left the content the same.
	writtenSinceStatus := int64(o.Keys.Newest) > o.Status.Revision
	if contentChanged || writtenSinceStatus {
		n.Status.Digest = o.Keys.Digest
		n.Status.Revision = int64(o.Keys.Revision)
	}
}

// setPrinterColumns sets the status fields that kubectl get prints.
func (o *Observed) setPrinterColumns(n *Next) {
	n.Status.Readers = o.activeReaderCount()
	n.Status.Stable = ""
	n.Status.Step = ""
	if o.Channel.Held != "" {
		return // The channel is on hold, as after a restore from a backup, and serves no release.
	}
	n.Status.Stable = o.Channel.Stable
	if r := o.runningRollout(); r != nil {
		n.Status.Step = fmt.Sprintf("%d/%d", r.Step, len(r.Steps.List()))
	}
}

// activeReaderCount returns how many readers (clients of the channel) still report to the store. It returns nil if
// the store's list may lack some.
func (o *Observed) activeReaderCount() *int32 {
	if !o.Readers.Complete {
		return nil
	}
	counts := o.Readers.Counts
	active := counts[store.ReaderAccepted] + counts[store.ReaderApplying] + counts[store.ReaderRejected]
	return new(int32(active))
}

// wasReplacedTooOften reports whether so many rollouts were replaced in a row that Ready should advise
// whileRunning: Wait. rollout may be nil.
func (o *Observed) wasReplacedTooOften(rollout *v1.ChannelRollout) bool {
	if rollout == nil || o.Resource.Spec.WhileRunning == v1.WhileRunningWait {
		return false
	}
	return stateOf(rollout) == store.RolloutRunning && rollout.Replaced >= manyReplacements
}

// reportReplacements adds that advice to Ready's message, if it applies.
func (o *Observed) reportReplacements(n *Next) {
	if o.wasReplacedTooOften(n.Status.Rollout) {
		n.Ready.Message += " " + replacementsMessage(n.Status.Rollout)
	}
}

// reportFailingReaders corrects Ready if the stable release doesn't work for a whole group of readers, such as all
// readers of web/. The earlier steps choose the reason Synced as soon as the keys are rolled out, and Synced makes
// Ready true. So this step replaces Synced, and only extends the message of any other reason.
func (o *Observed) reportFailingReaders(n *Next) {
	failing := o.failingGroups()
	if n.Ready.Reason == v1.ReasonSynced {
		if len(failing) > 0 {
			n.Ready = o.describeFailingReaders(failing)
		} else if o.readersMayStillFail() {
			n.Ready = o.lastReady()
		}
		return
	}

	if len(failing) == 0 {
		return
	}
	n.Ready.Message = fmt.Sprintf("No reader of %s works with the stable release. %s",
		quoteSome(failing), n.Ready.Message)
	if n.Ready.Reason == v1.ReasonProgressing && o.runningRollout() != nil {
		n.Ready.Message += " If the rollout doesn't fix those readers, correct the keys or their workload."
	}
}

// readersMayStillFail reports whether Ready must keep the reason ReadersFailing. A new leader of the store knows
// only the readers that have reported to it. So until its list is complete, the absence of failures doesn't show
// a recovery.
func (o *Observed) readersMayStillFail() bool {
	wereFailing := o.lastReady().Reason == v1.ReasonReadersFailing
	sameStableRelease := o.Status.Stable == o.Channel.Stable
	return wereFailing && sameStableRelease && !o.Readers.Complete
}

// lastReady returns the recorded condition Ready, or the zero value.
func (o *Observed) lastReady() ConditionReason {
	ready := meta.FindStatusCondition(o.Status.Conditions, v1.ConditionReady)
	if ready == nil {
		return ConditionReason{}
	}
	return ConditionReason{Reason: ready.Reason, Message: ready.Message}
}

// staysReady reports whether Ready stays true in spite of Failure. It does while the store is unavailable and
// nothing is left to deliver, so that a deploy tool can still release a new image. A change that waits for the
// store shows in its ConfigSet.
func (o *Observed) staysReady() bool {
	if o.Failure.Reason != v1.ReasonStoreUnavailable || !o.Delivered {
		return false
	}
	wasReady := o.lastReady().Reason == v1.ReasonSynced && o.Status.ObservedGeneration == o.Resource.Generation
	// This reconcile may have seen new keys, or started a rollout, before the store failed.
	last := o.Status.Rollout
	keysAreStable := last != nil && madeItsKeysStable(last) && last.Digest == o.Status.Digest
	return wasReady && keysAreStable
}
