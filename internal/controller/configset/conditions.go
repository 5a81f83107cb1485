package configset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet tells deploy tools such as Helm whether its ConfigChannels have rolled out its keys.
// They wait while the condition Reconciling is true, and fail once Stalled is true.
//
// A rollout moves the channel's readers from the stable release (a fixed copy of the keys) to a new release, the
// candidate. If readers fail, the rollout is withdrawn, and the channel may retry it later. In the channel's
// status, Rollout.Retry is 0 for the first try, 1 for the first retry, and so on.

// permanentFailures are the Ready reasons that last until a person acts. Other reasons, such as a missing
// ConfigMap or a taken prefix, may end as the deploy tool applies its other resources.
var permanentFailures = []string{
	v1.ReasonSchemaViolation, v1.ReasonDataInvalid, v1.ReasonTooLarge, v1.ReasonKeysInTheWay,
	v1.ReasonKeyNotSensitive, v1.ReasonForbidden, v1.ReasonStoreRefused, v1.ReasonHarmfulChange,
}

// mistakes are the reasons of a verdict that stall the ConfigSet after configsync.MistakeGrace. The first three repeat
// Ready. A missing ConfigMap or Secret isn't among them, because another controller may take long to write it.
var mistakes = []string{
	v1.ReasonClusterMissing, v1.ReasonImportMissing, v1.ReasonPrefixTaken,
	v1.ReasonChannelMissing, v1.ReasonChannelMismatch, v1.ReasonDeliveryBlocked,
}

// channelMistakes are the Ready reasons with which a ConfigChannel starts no rollout until somebody acts.
var channelMistakes = []string{
	v1.ReasonNoKeys, v1.ReasonAfterInvalid, v1.ReasonChannelTaken, v1.ReasonForbidden, v1.ReasonStoreRefused,
}

// delivery describes how far one ConfigChannel has rolled out the ConfigSet's keys.
type delivery struct {
	// err is the error of a read. The other fields are then invalid.
	err error
	// channel is nil if the ConfigChannel doesn't exist.
	channel *v1.ConfigChannel
	// isNamed is set for the channel of spec.waitFor. isChanged is the next value of its entry in status.channels.
	isNamed, isChanged bool
	// isSkipped keeps a channel of a later sync wave out of the verdict for deploy tools.
	isSkipped bool
	// missesLayers is set if the named channel rolls out only some sub-prefixes (its layers), and the ConfigSet has no
	// key in them.
	missesLayers bool
	// channelSawKeys is set if the channel's status describes a revision at or after the last write of the keys.
	channelSawKeys bool
	// inStable is set if the stable release has the ConfigSet's content. inCandidate is set if the release of
	// the last rollout has that content, whether or not the rollout still runs.
	inStable, inCandidate bool
	// changesOnlyLayers is set if the stable release has the keys, but not the channel's layers. inStable is then unset.
	changesOnlyLayers bool
	// triesOnlyCandidate is set if the stable release lacks nothing but the candidate of an import's source.
	triesOnlyCandidate bool
	// blocker is the verdict if the channel starts no rollout until somebody acts, and otherwise the zero value.
	blocker configsync.ConditionReason
	// exports lists the ConfigExports that read the keys through the channel. Their spec.templateHash is that of the
	// deployed pod template.
	exports []v1.ConfigExport
	// hasDroppedExport is set if exports omits an export of another namespace whose pods may lack the keys.
	hasDroppedExport bool
	// missingExport is a ConfigExport that an original's annotation names, but that isn't deployed yet, or is "".
	missingExport string
	// isFirstInstall is set if the ConfigSet has never been Delivered.
	isFirstInstall bool
	// wasDelivered is set if the last verdict was Delivered or Baking, and neither keys nor rollout have changed.
	wasDelivered bool
	// storeIsDown is set if the last statuses of the channel and the exports count.
	storeIsDown bool
}

// deliveryCondition returns one channel's result, as the reason and message of the conditions Reconciling and Stalled.
// Unless ready is Synced, d has only the channel and its exports.
func deliveryCondition(set *v1.ConfigSet, ready configsync.ConditionReason, d delivery) configsync.ConditionReason {
	return d.withStuckPod(deliveryVerdict(set, ready, d))
}

// deliveryVerdict is deliveryCondition without the warning about a pod that blocks an update.
func deliveryVerdict(set *v1.ConfigSet, ready configsync.ConditionReason, d delivery) configsync.ConditionReason {
	name := set.Spec.WaitFor
	if d.channel != nil {
		name = d.channel.Name
	}
	switch {
	case ready.Reason == v1.ReasonReplaced:
		return configsync.ConditionReason{}
	case slices.Contains(permanentFailures, ready.Reason):
		return configsync.Reasonf(v1.ReasonKeysRefused, "%s", strings.TrimSpace(ready.Message+" "+d.keptSeedWarning()))
	case ready.Reason != v1.ReasonSynced:
		// Quote only the reason. Ready's message may hold a network error, which differs in each reconcile.
		return configsync.Reasonf(v1.ReasonDelivering, "The keys aren't synced with the store: %s.", ready.Reason)
	case d.err != nil:
		return configsync.Reasonf(v1.ReasonDelivering, "The operator can't compare the keys with the releases of ConfigChannel %s: %v",
			name, d.err)
	case d.channel == nil:
		return configsync.Reasonf(v1.ReasonChannelMissing, "ConfigChannel %s doesn't exist. Create it, or correct spec.waitFor.",
			name)
	case d.missesLayers:
		return configsync.Reasonf(v1.ReasonChannelMismatch, "ConfigChannel %s rolls out only the layers %q, where this ConfigSet has no key. "+
			"Name another in spec.waitFor.", name, d.channel.Spec.Layers)
	case !rollsOutKeysOf(d.channel, set):
		return configsync.Reasonf(v1.ReasonChannelMismatch, "ConfigChannel %s doesn't roll out prefix %q of this cluster and store namespace. "+
			"Name one that does in spec.waitFor.", name, set.Spec.Prefix)
	case d.storeIsDown, d.hasFinished():
		return cmp.Or(d.exportMistake(), d.combineExports()) // Only the exports know what the pods run.
	case !d.channelSawKeys:
		return cmp.Or(d.channelMistake(), configsync.Reasonf(v1.ReasonDelivering,
			"ConfigChannel %s hasn't seen the keys yet. If that lasts, read its condition Ready.", name))
	case d.blocker.Reason != "" && !d.inStable && !d.keysAreRollingOut():
		return d.blocker
	case d.inCandidate && isFinalWithdrawal(&d.channel.Status):
		return configsync.Reasonf(v1.ReasonKeysWithdrawn, "The change was withdrawn. %s", d.withdrawalMessage())
	case d.inCandidate && awaitsFirstRetry(&d.channel.Status):
		return configsync.Reasonf(v1.ReasonDelivering, "The verdict waits for the first retry. %s", d.withdrawalMessage())
	}
	if mistake := cmp.Or(d.channelMistake(), d.exportMistake()); mistake.Reason != "" {
		return mistake
	}
	// The rollout is still to come or is running. Name the workload that may hold it up, such as a paused one.
	cause := cmp.Or(d.missingCopyMessage(), d.manualUpdateMessage(), d.missingWorkloadMessage())
	if cause != "" {
		return configsync.Reasonf(v1.ReasonDelivering, "%s ConfigChannel %s: %s", cause, name, readyMessage(d.channel))
	}
	return configsync.Reasonf(v1.ReasonDelivering, "ConfigChannel %s: %s", name, readyMessage(d.channel))
}

// channelMistake returns the verdict on a ConfigChannel with one of channelMistakes, or else the zero value.
func (d delivery) channelMistake() configsync.ConditionReason {
	isCurrent := d.channel.Status.ObservedGeneration == d.channel.Generation
	if !isCurrent || !slices.Contains(channelMistakes, readyReason(d.channel)) {
		return configsync.ConditionReason{}
	}
	return configsync.Reasonf(v1.ReasonDeliveryBlocked, "ConfigChannel %s: %s", d.channel.Name, readyMessage(d.channel))
}

// hasFinished reports whether the channel has rolled out the keys. A team's pipeline neither waits for the candidate of
// an import's source, nor fails with it.
func (d delivery) hasFinished() bool {
	return d.triesOnlyCandidate || (d.channelSawKeys && d.inStable && !d.otherKeysAreRollingOut())
}

// isWithdrawn reports whether the channel has given up on the keys. A later retry may be running.
func (d delivery) isWithdrawn() bool {
	if !d.inCandidate || d.inStable || d.triesOnlyCandidate {
		return false
	}
	return isFinalWithdrawal(&d.channel.Status) || d.channel.Status.Rollout.Retry > 1
}

// isInFirstRetry reports whether the keys were withdrawn once, and their first retry is scheduled or running.
func (d delivery) isInFirstRetry() bool {
	return d.inCandidate && !d.inStable && (awaitsFirstRetry(&d.channel.Status) || d.channel.Status.Rollout.Retry == 1)
}

// isUnderWay reports whether the channel is known to have no result for the keys yet.
func (d delivery) isUnderWay() bool { return d.err == nil && !d.hasFinished() && !d.isWithdrawn() }

func (d delivery) isPaused() bool { return d.channel.Spec.ReconcilePolicy == v1.ReconcilePaused }

// podsRunKeys reports whether a verdict ends the wait of deploy tools with success. Only conclave wait also waits
// for the bake of untried content.
func podsRunKeys(verdict configsync.ConditionReason) bool {
	return verdict.Reason == v1.ReasonDelivered || verdict.Reason == v1.ReasonBaking
}

// withdrawalMessage describes the channel's withdrawal, beginning with the failed pod.
func (d delivery) withdrawalMessage() string {
	return strings.TrimSpace(fmt.Sprintf("%s ConfigChannel %s: %s",
		d.failedPodMessage(), d.channel.Name, readyMessage(d.channel)))
}

// keysAreRollingOut reports whether a running rollout delivers the ConfigSet's content.
func (d delivery) keysAreRollingOut() bool {
	return d.inCandidate && d.channel.Status.Rollout.State == string(store.RolloutRunning)
}

// otherKeysAreRollingOut reports whether a running rollout delivers content other than the ConfigSet's. That
// happens just after a bad change is reverted: the stable release matches the ConfigSet again, but some readers
// still run the bad candidate.
func (d delivery) otherKeysAreRollingOut() bool {
	r := d.channel.Status.Rollout
	return r != nil && r.State == string(store.RolloutRunning) && !d.inCandidate
}

// isFinalWithdrawal reports whether a deploy tool should give up on the channel's last rollout. A single crash
// at a pod's start can withdraw a good change, so the tool waits for the first retry. It doesn't wait for later
// retries, which take too long.
func isFinalWithdrawal(status *v1.ConfigChannelStatus) bool {
	r := status.Rollout
	if r == nil || r.Digest != status.Digest {
		return false // The channel has newer keys, so another rollout follows.
	}
	switch store.RolloutState(r.State) {
	case store.RolloutWithdrawn:
		return r.Retry > 0 || r.NextRetryTime == nil
	case store.RolloutRunning:
		// From the second retry on, Stalled has already been reported. Clearing it at the start of every retry
		// would make it flap, so it stays until a reader accepts the candidate. The channel shows that by
		// changing its Ready reason from Withdrawn to Progressing.
		ready := meta.FindStatusCondition(status.Conditions, v1.ConditionReady)
		isAccepted := ready != nil && ready.Reason == v1.ReasonProgressing
		return r.Retry > 1 && !isAccepted
	case store.RolloutUndone:
		// The rollout completed, but the channel was then returned to its previous release.
		return true
	default:
		return false
	}
}

// awaitsFirstRetry reports whether the current keys were withdrawn once, and a retry is scheduled.
func awaitsFirstRetry(status *v1.ConfigChannelStatus) bool {
	r := status.Rollout
	if r == nil || r.Digest != status.Digest {
		return false
	}
	return r.Retry == 0 && r.NextRetryTime != nil
}

// rollsOutKeysOf reports whether a channel rolls out a ConfigSet's prefix, or has a layer in it.
func rollsOutKeysOf(channel *v1.ConfigChannel, set *v1.ConfigSet) bool {
	return sharesStore(set, channel, channel.Spec.Cluster, channel.Spec.Namespace) &&
		len(configsync.RolledOutPrefixes(channel, set)) > 0
}

// sharesStore reports whether another resource names a ConfigSet's cluster and store namespace.
func sharesStore(set *v1.ConfigSet, other client.Object, cluster v1.ClusterReference, namespace string) bool {
	sameCluster := configsync.ClusterKey(other, cluster) == configsync.ClusterKey(set, set.Spec.Cluster)
	return sameCluster && cmp.Or(namespace, other.GetNamespace()) == storeNamespace(set)
}

func readyMessage(channel *v1.ConfigChannel) string {
	ready := meta.FindStatusCondition(channel.Status.Conditions, v1.ConditionReady)
	if ready == nil {
		return "It has no status yet."
	}
	return ready.Message
}

// setDeliveryConditions sets Reconciling and Stalled from a verdict, and returns the rest of a mistake's grace time.
// Call it before status.observedGeneration is updated, because it uses that field to detect a new generation. digest is
// the hash of the ConfigSet's ConfigMaps and Secrets, and is empty if there are none or they weren't read.
func setDeliveryConditions(set *v1.ConfigSet, v verdict, digest string, now time.Time) (graceLeft time.Duration) {
	status := &set.Status
	condition := v.ConditionReason
	if condition.Reason == "" {
		status.ObservedDigest = ""
		status.FirstDigest = ""
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionReconciling)
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionStalled)
		return 0
	}
	hasNewSources := status.ObservedDigest != digest
	status.ObservedDigest = digest
	// FirstDigest is the first digest that was seen in this generation.
	if status.ObservedGeneration != set.Generation || status.FirstDigest == "" {
		status.FirstDigest = digest
	}
	if slices.Contains(mistakes, condition.Reason) {
		if hasNewSources { // They may be the correction, so the grace time begins again.
			meta.RemoveStatusCondition(&status.Conditions, v1.ConditionStalled)
		}
		graceLeft = configsync.StallAfterGrace(&status.Conditions, set.Generation, condition, now)
		setCondition(set, v1.ConditionReconciling, graceLeft > 0, condition)
		return graceLeft
	}

	// A deploy tool trusts a status whose observedGeneration is current, but editing a ConfigMap or Secret
	// doesn't raise the ConfigSet's generation. If such an edit caused Stalled, the tool would apply the revert,
	// read the outdated Stalled before the operator has noticed, and fail again. So the ConfigSet stays
	// Reconciling instead. The same goes for a ConfigChannel's layers, and for the reason ContentRejected, whose
	// revert may change only a ConfigExport, unless the content came with a pod template.
	changedInPlace := digest != status.FirstDigest || v.changesOnlyLayers
	keysFailed := condition.Reason == v1.ReasonKeysWithdrawn || condition.Reason == v1.ReasonKeysRefused
	podsFailed := condition.Reason == v1.ReasonContentRejected && v.hasFailedBake
	stalled := (keysFailed || podsFailed) && !changedInPlace
	reconciling := !stalled && !podsRunKeys(condition)
	setCondition(set, v1.ConditionReconciling, reconciling, condition)
	condition.Reason = cmp.Or(v.laterReason, condition.Reason)
	setCondition(set, v1.ConditionStalled, stalled, condition)
	return 0
}

func setCondition(set *v1.ConfigSet, name string, isTrue bool, reason configsync.ConditionReason) {
	condition := metav1.Condition{
		Type:               name,
		Status:             metav1.ConditionFalse,
		Reason:             reason.Reason,
		Message:            reason.Message,
		ObservedGeneration: set.Generation,
	}
	if isTrue {
		condition.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&set.Status.Conditions, condition)
}
