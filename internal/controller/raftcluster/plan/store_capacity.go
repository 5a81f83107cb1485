package plan

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
)

// nearlyFullPercent is the share of a limit at which CapacityAtRisk warns.
const nearlyFullPercent = 90

// capacityAtRisk derives CapacityAtRisk, with the most urgent reason and the messages of all risks. The messages
// omit the current usage, which would rewrite the status in every reconcile.
func capacityAtRisk(o *Observed, plan Plan) metav1.Condition {
	store := reportedStore(o, plan)
	if store == nil {
		return withStatus(v1.ConditionCapacityAtRisk,
			explainf(v1.ReasonCapacityUnknown, "no member reports its capacity: none is ready, or their version is too old"),
			metav1.ConditionUnknown)
	}
	risks := capacityRisks(store, runningMembers(o, plan))
	if len(risks) == 0 {
		return withStatus(v1.ConditionCapacityAtRisk,
			explainf(v1.ReasonCapacitySufficient, "the settings fit the members, and less than %d%% of the quota is used",
				nearlyFullPercent), metav1.ConditionFalse)
	}
	if awaitsAutoSizing(store) {
		return withStatus(v1.ConditionCapacityAtRisk,
			explainf(v1.ReasonCapacityUnknown, "the new store hasn't fitted its sizes to the members yet"),
			metav1.ConditionUnknown)
	}
	all := risks[0]
	for _, risk := range risks[1:] {
		all.Message += ". Also, " + risk.Message
	}
	return withStatus(v1.ConditionCapacityAtRisk, all, metav1.ConditionTrue)
}

// awaitsAutoSizing reports whether a new store has yet to fit its quota and history to the members' limits. Such
// a store still has the default sizes, no data and no size warning. The defaults may be too large for the
// members, but that is no risk yet.
func awaitsAutoSizing(store *admin.Store) bool {
	untouched := store.SettingsRevision == 0 && store.LiveBytes == 0 && store.Warning == ""
	sizes := sizing.Store{QuotaBytes: store.QuotaBytes, HistoryBytes: store.HistoryBytes}
	return untouched && sizes == sizing.Default
}

// capacityRisks returns the risks, most urgent first: a member's memory, the quota, and settings that don't fit
// the smallest member.
func capacityRisks(store *admin.Store, members []*admin.Status) []explanation {
	var smallest sizing.Limits
	var lowOnMemory []string
	for _, member := range members {
		if capacity := member.Capacity; capacity != nil {
			smallest = smallest.Min(sizing.Limits{MemoryBytes: capacity.MemoryLimitBytes, VolumeBytes: capacity.VolumeBytes})
			if nearlyFull(capacity.StateBytes, capacity.StateLimitBytes) {
				lowOnMemory = append(lowOnMemory, member.Name)
			}
		}
	}
	var risks []explanation
	if len(lowOnMemory) > 0 {
		risks = append(risks, explainf(v1.ReasonMemoryNearlyFull, "the store uses at least %d%% of its memory on %s. "+
			"Raise spec.pod.resources.limits.memory, lower spec.store.history.size or delete keys",
			nearlyFullPercent, strings.Join(lowOnMemory, ", ")))
	}
	if nearlyFull(store.LiveBytes, store.QuotaBytes) {
		risks = append(risks, explainf(v1.ReasonQuotaNearlyUsed,
			"keys and releases use at least %d%% of the quota of %s. Delete what conclave status names, or raise spec.store.quota",
			nearlyFullPercent, sizing.MiB(store.QuotaBytes)))
	}
	if err := smallest.Check(sizing.Store{QuotaBytes: store.QuotaBytes, HistoryBytes: store.HistoryBytes}); err != nil {
		risks = append(risks, explainf(v1.ReasonSettingsTooLarge, "%v. Lower spec.store.quota and spec.store.history.size, "+
			"which prunes history permanently, or raise spec.pod.resources.limits.memory or spec.storage.size", err))
	}
	return risks
}

func nearlyFull(used, limit int64) bool {
	return limit > 0 && float64(used)*100 >= float64(limit)*nearlyFullPercent
}

// oomAdvice explains the members that are down after an OOM kill, or returns "".
func oomAdvice(o *Observed) string {
	var killed []string
	for _, name := range sortedNames(o.Pods) {
		if pod := o.Pods[name]; !PodReady(pod) && pod.DeletionTimestamp == nil && wasOOMKilled(pod) {
			killed = append(killed, name)
		}
	}
	if len(killed) == 0 {
		return ""
	}
	settings := "quota and history"
	limit := "the node's free memory"
	if store := o.Cluster.Status.Store; store != nil {
		settings = "quota (" + sizing.MiB(store.Quota.Value()) + ") and history (" +
			sizing.MiB(store.History.Size.Value()) + ")"
	}
	if memory, ok := o.Cluster.Spec.Pod.Resources.Limits[corev1.ResourceMemory]; ok {
		limit = "the memory limit (" + memory.String() + ")"
	}
	return strings.Join(killed, ", ") + " ran out of memory, probably because the store's " +
		settings + " don't fit " + limit +
		": raise the memory in spec.pod.resources or, while there is a leader, lower spec.store.history.size and spec.store.quota"
}

func wasOOMKilled(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	return status != nil && lastTermination(status) != nil && lastTermination(status).Reason == "OOMKilled"
}
