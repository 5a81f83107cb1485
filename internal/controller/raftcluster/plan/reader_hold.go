package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// A backup may hold values that users have since changed in their ConfigSets, and a new store lacks the declared
// rules. So the members of a restored cluster, and of a new one with declared rules, hold back readers from their
// start. The operator first writes the rules, and then the ConfigSets write their values.
//
// The hold ends once every ConfigSet has caught up, or once any member reaches its own time limit and serves
// readers anyway. The operator then instructs the other members to serve readers too.

const (
	// maxNamed bounds the names in a message's list.
	maxNamed = 5
	// catchUpTimeout limits the wait for ConfigSets after the declared rules.
	catchUpTimeout = time.Minute
)

// ConfigSets are the cluster's ConfigSets, without their values.
type ConfigSets struct {
	// Listed is set if Items is complete.
	Listed bool
	Items  []v1.ConfigSet
	// Channels are the cluster's ConfigChannels. Readers wait for them too.
	Channels []v1.ConfigChannel
}

// AwaitsConfigSets reports whether the plan needs the list of ConfigSets. It does once a member runs,
// until the end of the hold is recorded.
func (o *Observed) AwaitsConfigSets() bool {
	return holdUnfinished(o) && slices.ContainsFunc(sortedNames(o.Reports), func(name string) bool {
		status := o.Reports[name].Status
		return status != nil && status.State == admin.StateRunning
	})
}

// holdsForRules reports whether the cluster starts with declared rules, and hasn't recorded the end of its hold.
func holdsForRules(o *Observed) bool {
	if !existedBefore(o) {
		return declaresRules(o)
	}
	return recordedAnnotation(o, resources.AnnotationHoldsForRules) != ""
}

// awaitsRules reports whether readers and ConfigSets wait for the declared rules, or for the removal of those that
// only the backup declares.
func awaitsRules(o *Observed, plan Plan) bool {
	return holdUnfinished(o) && (declaresRules(o) || storeHasDeclaredRules(o, plan)) && !triedEveryEntry(o, plan)
}

func holdUnfinished(o *Observed) bool {
	phase := resources.RestorePhase(recordedAnnotation(o, v1.AnnotationRestore))
	return phase == resources.RestorePending || phase == resources.RestoreCatchingUp || holdsForRules(o)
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

// readersMustWait reports whether the readers of a new or restored cluster must still wait.
func readersMustWait(o *Observed, plan Plan) bool {
	stoppedHolding := func(member *admin.Status) bool { return !member.HoldsReaders }
	if !holdUnfinished(o) || slices.ContainsFunc(runningMembers(o, plan), stoppedHolding) {
		return false
	}
	if awaitsRules(o, plan) {
		return true
	}
	rulesTime := recordedAccess(o).FirstAppliedTime
	if rulesTime != nil && o.Now.Sub(rulesTime.Time) >= catchUpTimeout {
		return false
	}
	return !o.ConfigSets.Listed || len(resourcesBehind(o, plan.identity.clusterID)) > 0
}

func holdingMembers(o *Observed, plan Plan) []*admin.Status {
	return slices.DeleteFunc(runningMembers(o, plan), func(member *admin.Status) bool { return !member.HoldsReaders })
}

// ReadersToRelease names the ready members that still refuse readers although the hold has ended. The caller
// instructs them to stop. A member that starts with an outdated ConfigMap begins the hold again, so it may be named
// again.
func ReadersToRelease(o *Observed, plan Plan) (members []string) {
	if !plan.servesReaders() || !plan.HasLeader() {
		return nil
	}
	for _, member := range holdingMembers(o, plan) {
		if member.Ready {
			members = append(members, member.Name)
		}
	}
	return members
}

// servesReaders reports whether the plan wants the members to serve readers.
func (p Plan) servesReaders() bool { return p.managesObjects() && !p.input.HoldsReaders() }

// HoldsReaders reports whether any member refuses readers.
func (p Plan) HoldsReaders(o *Observed) bool { return len(holdingMembers(o, p)) > 0 }

// explainReaderHold says what readers wait for. It is the zero value if they don't wait.
func explainReaderHold(o *Observed, plan Plan) explanation {
	if !plan.HoldsReaders(o) {
		return explanation{}
	}
	store := "new"
	if o.FromBackup() {
		store = "restored"
	}
	if awaitsRules(o, plan) {
		return explainf(v1.ReasonCatchingUp, "readers of the %s store wait, for 10 minutes at most, for the declared rules; see StoreConfigured and IdentityReady",
			store)
	}
	awaited := "the operator to release them"
	if readersMustWait(o, plan) {
		awaited = "the operator to list the ConfigSets"
		if behind := resourcesBehind(o, plan.identity.clusterID); len(behind) > 0 {
			awaited = "these ConfigSets to catch up: " + nameSome(behind)
		}
	}
	return explainf(v1.ReasonCatchingUp, "readers of the %s store wait, for a minute at most, for %s", store, awaited)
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

// HoldEvents returns a warning if the plan ends the hold while ConfigSets are behind.
func (p Plan) HoldEvents(o *Observed) []Event {
	behind := resourcesBehind(o, p.identity.clusterID)
	if !p.servesReaders() || !holdUnfinished(o) || len(behind) == 0 {
		return nil
	}
	risk := "find keys missing"
	if o.FromBackup() {
		risk = "get values of the backup"
	}
	message := fmt.Sprintf("readers may %s, because these ConfigSets have not caught up: %s. Check their conditions",
		risk, nameSome(behind))
	return []Event{
		{
			Type:    corev1.EventTypeWarning,
			Reason:  "ConfigSetsBehind",
			Action:  actionObserve,
			Message: shorten(message, messageBytesMax),
		},
	}
}

// nameSome joins the first names, and counts the rest.
func nameSome(names []string) string {
	if more := len(names) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), more)
	}
	return strings.Join(names, ", ")
}
