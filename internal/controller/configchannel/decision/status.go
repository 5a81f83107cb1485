package decision

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// manyReplacements is the number of replacements in a row that gives a warning.
const manyReplacements = 3

// setKeysStatus records the keys' digest and revision in the status. Writes outside the prefix don't change that
// revision.
func (o *Observed) setKeysStatus(n *Next) {
	keysChanged := o.Status.Digest != o.Keys.Digest || o.Status.Revision < int64(o.Keys.Newest)
	if keysChanged {
		n.Status.Digest = o.Keys.Digest
		n.Status.Revision = int64(o.Keys.Revision)
	}
}

// setPrinterColumns sets the status fields that kubectl get prints.
func (o *Observed) setPrinterColumns(n *Next) {
	n.Status.Stable, n.Status.Step, n.Status.Readers = "", "", nil
	if o.Readers.Complete {
		counts := o.Readers.Counts
		n.Status.Readers = new(
			int32(counts[store.ReaderAccepted] + counts[store.ReaderApplying] + counts[store.ReaderRejected]))
	}
	// Held is the reason why the channel serves no release, as after a restore. It then shows no release or
	// step.
	if o.Channel.Held != "" {
		return
	}
	n.Status.Stable = o.Channel.Stable
	if r := o.runningRollout(); r != nil {
		n.Status.Step = fmt.Sprintf("%d/%d", r.Step, o.stepCount(r))
	}
}

// stepCount returns the number of a rollout's steps. It falls back on the policy, because a store node of 0.3.0
// omits them.
func (o *Observed) stepCount(r *store.Rollout) int {
	return cmp.Or(len(r.Steps.List()), len(o.Channel.Policy.Steps))
}

// wasReplacedTooOften reports whether so many rollouts were replaced in a row that Ready should advise
// whileRunning: Wait. record may be nil.
func (o *Observed) wasReplacedTooOften(record *v1.ChannelRollout) bool {
	if record == nil || o.Resource.Spec.WhileRunning == v1.WhileRunningWait {
		return false
	}
	return stateOf(record) == store.RolloutRunning && record.Replaced >= manyReplacements
}

func (o *Observed) reportReplacements(n *Next) {
	if o.wasReplacedTooOften(n.Status.Rollout) {
		n.Ready.Message += " " + replacementsMessage(n.Status.Rollout)
	}
}

// reportFailingReaders adds to Ready the reader groups that fail on the stable release and have no working
// reader. Ready then can't be Synced.
func (o *Observed) reportFailingReaders(n *Next) {
	failing := o.failingGroups()
	synced := n.Ready.Reason == v1.ReasonSynced
	switch {
	case len(failing) > 0 && synced:
		n.Ready = o.describeFailingReaders(failing)
	case len(failing) > 0:
		n.Ready.Message = fmt.Sprintf("No reader of %s works with the stable release. %s",
			quoteSome(failing), n.Ready.Message)
		if n.Ready.Reason == v1.ReasonProgressing && o.runningRollout() != nil {
			n.Ready.Message += " If the rollout doesn't fix those readers, correct the keys or their workload."
		}
	case synced && o.readersMayStillFail():
		n.Ready = o.lastReady()
	}
}

// readersMayStillFail reports whether Ready must keep the reason ReadersFailing. A new leader of the store knows
// only the readers that have reported to it. So until its list is complete, the absence of failures doesn't show
// a recovery.
func (o *Observed) readersMayStillFail() bool {
	failedOnThisRelease := o.lastReady().Reason == v1.ReasonReadersFailing && o.Status.Stable == o.Channel.Stable
	return failedOnThisRelease && !o.Readers.Complete
}

// lastReady returns the recorded condition Ready, or the zero value.
func (o *Observed) lastReady() ConditionReason {
	ready := meta.FindStatusCondition(o.Status.Conditions, v1.ConditionReady)
	if ready == nil {
		return ConditionReason{}
	}
	return ConditionReason{ready.Reason, ready.Message}
}
