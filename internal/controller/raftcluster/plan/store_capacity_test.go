package plan

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestCapacityWarnsAndLeavesTheClusterReady(t *testing.T) {
	quota := fixture.Store().QuotaBytes
	needs := sizing.Needs(sizing.Store{QuotaBytes: quota, HistoryBytes: fixture.Store().HistoryBytes})
	tight := sizing.Limits{MemoryBytes: needs.MemoryBytes - 1}
	for name, test := range map[string]struct {
		follower admin.Capacity
		live     int64
		reason   string
		says     []string
	}{
		"no limits": {reason: v1.ReasonCapacitySufficient},
		"exact fit": {
			admin.Capacity{MemoryLimitBytes: needs.MemoryBytes, VolumeBytes: needs.VolumeBytes},
			quota * 89 / 100,
			v1.ReasonCapacitySufficient,
			nil,
		},
		"small memory": {admin.Capacity{MemoryLimitBytes: tight.MemoryBytes}, 0, v1.ReasonSettingsTooLarge,
			[]string{sizing.MiB(needs.MemoryBytes), sizing.MiB(tight.Fit().QuotaBytes), "limits.memory"}},
		"small volume": {
			admin.Capacity{VolumeBytes: needs.VolumeBytes - 1},
			0,
			v1.ReasonSettingsTooLarge,
			[]string{sizing.MiB(needs.VolumeBytes), "spec.storage.size"},
		},
		"quota": {
			admin.Capacity{},
			quota * 91 / 100,
			v1.ReasonQuotaNearlyUsed,
			[]string{"quota of 64 MiB", "spec.store.quota"},
		},
		"state and quota": {admin.Capacity{StateBytes: 900, StateLimitBytes: 1000}, quota, v1.ReasonMemoryNearlyFull,
			[]string{"on cfg-2.", "quota of 64 MiB"}},
	} {
		t.Run(name, func(t *testing.T) {
			w, store := storeWorld(t)
			w.Reports["cfg-2"].Status.Capacity, store.LiveBytes = &test.follower, test.live
			w.run()
			w.expectCondition(v1.ConditionCapacityAtRisk,
				conditionStatus(test.reason != v1.ReasonCapacitySufficient), test.reason)
			w.expectMessage(v1.ConditionCapacityAtRisk, test.says...)
			w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
			if test.reason != v1.ReasonCapacitySufficient {
				w.expectMessage(v1.ConditionReady, "see CapacityAtRisk for "+test.reason)
			}

			before := w.Cluster.Status
			store.LiveBytes += 1000
			store.HistoryUsedBytes += 5 << 20
			test.follower.StateBytes += 50
			if w.run(); !equality.Semantic.DeepEqual(before, w.Cluster.Status) {
				t.Error("usage alone changed the status")
			}
			w.expectSteps()
		})
	}
}

func TestMembersWithoutCapacityReportsStayReady(t *testing.T) {
	w := settledWorld(t, 3)
	w.expectCondition(v1.ConditionCapacityAtRisk, "Unknown", v1.ReasonCapacityUnknown)
	w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
}

func TestOOMKillNamesQuotaHistoryAndLimit(t *testing.T) {
	w, _ := storeWorld(t)
	w.run()
	for name := range w.Pods {
		w.setExited(name, 137, "OOMKilled", 3)
	}
	w.run()
	w.Cluster.Spec.Pod.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: *fixture.Quantity("128Mi")}
	w.expectMessage(v1.ConditionMembersReady, "cfg-0, cfg-1, cfg-2 ran out of memory",
		"quota (64 MiB) and history (32 MiB)",
		"limit (128Mi)", "spec.pod.resources", "spec.store.history.size")
}

func TestCapacityWarningWaitsForAutoSizing(t *testing.T) {
	w, store := storeWorld(t)
	store.QuotaBytes, store.HistoryBytes = sizing.Default.QuotaBytes, sizing.Default.HistoryBytes
	w.Reports["cfg-2"].Status.Capacity = &admin.Capacity{MemoryLimitBytes: 512 << 20}
	w.expectCondition(v1.ConditionCapacityAtRisk, "Unknown", v1.ReasonCapacityUnknown)
	store.Warning = "on the smallest member, the settings don't fit" // An upgraded store keeps its sizes.
	w.expectCondition(v1.ConditionCapacityAtRisk, "True", v1.ReasonSettingsTooLarge)
}
