package plan

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// A backup may hold values that users have since changed in their ConfigSets. So the members of a restored
// cluster hold back readers from their start, while the ConfigSets write their values again.
//
// The restore is done once every ConfigSet has caught up, or once any member serves readers anyway: after its
// one-minute limit, or because its version can't hold them back. The operator then tells the other members to
// serve readers too.

// maxNamedConfigSets bounds the ConfigSets that a message names.
const maxNamedConfigSets = 5

// ConfigSets are the cluster's ConfigSets, without their values.
type ConfigSets struct {
	// Listed is set if Items is complete.
	Listed bool
	Items  []v1.ConfigSet
	// Channels are the cluster's ConfigChannels. Readers wait for them too.
	Channels []v1.ConfigChannel
}

// AwaitsConfigSets reports whether the plan needs the list of ConfigSets. It does once a restored member runs,
// until the restore is recorded as done.
func (o *Observed) AwaitsConfigSets() bool {
	return restoreUnfinished(o) && slices.ContainsFunc(sortedNames(o.Reports), func(name string) bool {
		status := o.Reports[name].Status
		return status != nil && status.State == admin.StateRunning
	})
}

func restoreUnfinished(o *Observed) bool {
	phase := resources.RestorePhase(recordedAnnotation(o, v1.AnnotationRestore))
	return phase == resources.RestorePending || phase == resources.RestoreCatchingUp
}

// resourcesBehind returns the sorted names of the ConfigSets and ConfigChannels that readers wait for.
func resourcesBehind(o *Observed, clusterID string) (names []string) {
	for i := range o.ConfigSets.Items {
		if set := &o.ConfigSets.Items[i]; isBehind(set, clusterID) {
			names = append(names, set.Namespace+"/"+set.Name)
		}
	}
	for i := range o.ConfigSets.Channels {
		// A ConfigChannel can correct the backup only if its status records a rollout. A paused one counts too,
		// because it may have to stop its channel from serving.
		channel := &o.ConfigSets.Channels[i]
		canCorrect := channel.Status.Rollout != nil && channel.DeletionTimestamp == nil
		if canCorrect && channel.Status.CaughtUpClusterID != clusterID {
			names = append(names, channel.Namespace+"/"+channel.Name+" (a ConfigChannel)")
		}
	}
	slices.Sort(names)
	return names
}

// isBehind reports whether a ConfigSet may still correct the restored store. It may until its Ready condition
// reports a result for this cluster ID and the current generation. A lasting failure is such a result, because
// waiting wouldn't help.
func isBehind(set *v1.ConfigSet, clusterID string) bool {
	// A paused ConfigSet writes nothing. Neither does a deleted one: it removes keys only from a
	// store in which it owns its prefix.
	if set.Spec.ReconcilePolicy == v1.ReconcilePaused || set.DeletionTimestamp != nil {
		return false
	}
	ready := meta.FindStatusCondition(set.Status.Conditions, v1.ConditionReady)
	if ready == nil || ready.ObservedGeneration != set.Generation {
		return true // There is no result for the current spec.
	}
	if set.Status.ObservedClusterID != clusterID {
		return true // The result isn't about the restored store.
	}
	switch ready.Reason {
	case v1.ReasonSyncing, v1.ReasonStoreUnavailable:
		return true
	case v1.ReasonConfigMapMissing, v1.ReasonSecretMissing:
		return true // The missing ConfigMap or Secret may be about to be applied.
	}
	return false
}

// readersMustWait reports whether the readers of a restored cluster must still wait.
func readersMustWait(o *Observed, plan Plan) bool {
	stoppedHolding := func(member *admin.Status) bool { return !member.HoldsReaders }
	if !restoreUnfinished(o) || slices.ContainsFunc(runningMembers(o, plan), stoppedHolding) {
		return false
	}
	return !o.ConfigSets.Listed || len(resourcesBehind(o, plan.identity.clusterID)) > 0
}

func holdingMembers(o *Observed, plan Plan) []*admin.Status {
	return slices.DeleteFunc(runningMembers(o, plan), func(member *admin.Status) bool { return !member.HoldsReaders })
}

// ReadersToRelease names the ready members that still refuse readers although the restore is done. The caller
// tells them to stop. A member that starts with an outdated ConfigMap begins the hold again, so it may be named
// again.
func ReadersToRelease(o *Observed, plan Plan) (members []string) {
	if plan.input.Restore != resources.RestoreDone || !plan.HasLeader() {
		return nil
	}
	for _, member := range holdingMembers(o, plan) {
		if member.Ready {
			members = append(members, member.Name)
		}
	}
	return members
}

// HoldsReaders reports whether any member refuses readers.
func (p Plan) HoldsReaders(o *Observed) bool { return len(holdingMembers(o, p)) > 0 }

// explainReaderHold says what readers wait for. It is the zero value if they don't wait.
func explainReaderHold(o *Observed, plan Plan) explanation {
	if !plan.HoldsReaders(o) {
		return explanation{}
	}
	awaited := "the operator to release them"
	if readersMustWait(o, plan) {
		awaited = "the operator to list the ConfigSets"
		if behind := resourcesBehind(o, plan.identity.clusterID); len(behind) > 0 {
			awaited = "these ConfigSets to catch up: " + nameConfigSets(behind)
		}
	}
	return explainf(v1.ReasonCatchingUp, "readers of the restored store wait, for a minute at most, for %s", awaited)
}

// readersServed is the part of Ready that is False while readers wait. The empty reason makes it True.
func readersServed(o *Observed, plan Plan) metav1.Condition {
	return trueIfReason(v1.ConditionReady, explainReaderHold(o, plan), "")
}

// describeWaitingReaders returns a suffix for the message of Available while readers wait.
func describeWaitingReaders(o *Observed, plan Plan) string {
	if why := explainReaderHold(o, plan); why.Reason != "" {
		return "; " + why.Message
	}
	return ""
}

// HoldEvents returns a warning if the plan finishes the restore while ConfigSets are behind.
func (p Plan) HoldEvents(o *Observed) []Event {
	behind := resourcesBehind(o, p.identity.clusterID)
	if p.input.Restore != resources.RestoreDone || !restoreUnfinished(o) || len(behind) == 0 {
		return nil
	}
	message := fmt.Sprintf("readers may get values of the backup, because these ConfigSets have not caught up: %s. Check their conditions",
		nameConfigSets(behind))
	return []Event{
		{
			Type:    corev1.EventTypeWarning,
			Reason:  "ConfigSetsBehind",
			Action:  actionObserve,
			Message: shorten(message, messageBytesMax),
		},
	}
}

func nameConfigSets(names []string) string {
	if more := len(names) - maxNamedConfigSets; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedConfigSets], ", "), more)
	}
	return strings.Join(names, ", ")
}
