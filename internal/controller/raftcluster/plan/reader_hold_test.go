package plan

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// observedSet is ConfigSet pay/db with a verdict about a cluster.
func observedSet(clusterID, reason string) v1.ConfigSet {
	set := v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db", Generation: 2}}
	set.Status.ObservedClusterID = clusterID
	set.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: reason, ObservedGeneration: 2}}
	return set
}

// holdingWorld has a restored leader that holds readers, and one ConfigSet.
func holdingWorld(t *testing.T, set v1.ConfigSet) *world {
	w := restoreWorld(t)
	w.expectSetting("hold-readers", "1m")
	w.ConfigSets = ConfigSets{Listed: true, Items: []v1.ConfigSet{set}}
	member := w.Reports["cfg-0"].Status
	member.State, member.Ready, member.HoldsReaders = admin.StateRunning, true, true
	w.elect()
	return w
}

func (w *world) expectHold(held bool, message string) {
	w.t.Helper()
	plan := w.plan()
	w.take(plan)
	setting, released := "", []string{"cfg-0"}
	if held {
		setting, released = "1m", nil
	}
	w.expectSetting("hold-readers", setting)
	if got := ReadersToRelease(w.Observed, plan); !slices.Equal(got, released) {
		w.t.Errorf("the plan releases %q, want %q", got, released)
	}
	w.expectCondition(v1.ConditionAvailable, "True", v1.ReasonLeaderHasQuorum)
	w.expectCondition(v1.ConditionReady, "False", v1.ReasonCatchingUp)
	w.expectMessage(v1.ConditionReady, message)
}

func TestReadersWaitForAVerdictAboutTheRestoredStore(t *testing.T) {
	edited, paused := observedSet(fixture.ClusterID, v1.ReasonSynced), observedSet("", v1.ReasonClusterMissing)
	edited.Generation++
	paused.Spec.ReconcilePolicy = v1.ReconcilePaused
	for name, row := range map[string]struct {
		set  v1.ConfigSet
		held bool
	}{
		"synced with the lost store": {observedSet("lost", v1.ReasonSynced), true},
		"failed in the lost store":   {observedSet("lost", v1.ReasonForbidden), true},
		"never reconciled":           {v1.ConfigSet{ObjectMeta: edited.ObjectMeta}, true},
		"only claimed":               {observedSet(fixture.ClusterID, v1.ReasonSyncing), true},
		"awaiting its ConfigMap":     {observedSet(fixture.ClusterID, v1.ReasonConfigMapMissing), true},
		"not yet connected":          {observedSet(fixture.ClusterID, v1.ReasonStoreUnavailable), true},
		"edited since":               {edited, true},
		"synced":                     {observedSet(fixture.ClusterID, v1.ReasonSynced), false},
		"failed":                     {observedSet(fixture.ClusterID, v1.ReasonSchemaViolation), false},
		"paused":                     {paused, false},
	} {
		t.Run(name, func(t *testing.T) {
			holdingWorld(t, row.set).expectHold(row.held, map[bool]string{true: "pay/db", false: "release them"}[row.held])
		})
	}
}

func TestReadersWaitWhileConfigSetsCanNotBeListed(t *testing.T) {
	w := holdingWorld(t, v1.ConfigSet{})
	w.ConfigSets = ConfigSets{}
	w.expectHold(true, "list the ConfigSets")
}

func TestRestoreEndsWhenOneMemberReleasesReaders(t *testing.T) {
	w := holdingWorld(t, observedSet("lost", v1.ReasonSynced))
	w.expectHold(true, "pay/db")
	w.Reports["cfg-0"].Status.HoldsReaders = false // Its minute has passed.
	if events := w.plan().HoldEvents(w.Observed); len(events) != 1 || !strings.Contains(events[0].Message, "pay/db") {
		t.Errorf("the events are %+v", events)
	}
	w.take(w.plan())
	w.expectSetting("hold-readers", "")

	w.Reports["cfg-0"].Status.HoldsReaders = true // It restarts with the older ConfigMap.
	w.expectHold(false, "release them")
	if events := w.plan().HoldEvents(w.Observed); len(events) > 0 || w.AwaitsConfigSets() {
		t.Errorf("a finished restore still looks at ConfigSets: %+v", events)
	}
}

func TestReadersWaitForAConfigChannelThatRecordedARollout(t *testing.T) {
	channel := v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live"}}
	recorded := channel
	recorded.Status.Rollout, recorded.Status.CaughtUpClusterID = new(v1.ChannelRollout), "lost"
	paused, caughtUp := recorded, recorded
	paused.Name, paused.Spec.ReconcilePolicy, caughtUp.Status.CaughtUpClusterID = "paused", v1.ReconcilePaused, "restored"
	o := &Observed{ConfigSets: ConfigSets{Listed: true, Channels: []v1.ConfigChannel{channel, recorded, paused, caughtUp}}}
	if got := resourcesBehind(o, "restored"); !slices.Equal(got,
		[]string{"pay/live (a ConfigChannel)", "pay/paused (a ConfigChannel)"}) {
		t.Errorf("readers wait for %q", got)
	}
}
