package configset

import (
	"errors"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

func TestDeliveryConditionFollowsChannel(t *testing.T) {
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{Prefix: "app/db/", WaitFor: "live"}}
	retry := func(number int32, next *metav1.Time) func(*delivery) {
		return func(d *delivery) {
			d.channel.Status.Rollout.Retry, d.channel.Status.Rollout.NextRetryTime = number, next
		}
	}
	for _, c := range []struct {
		name, state, want string
		change            func(*delivery)
	}{
		{"running", "running", "Delivering", func(*delivery) {}},
		{"completed", "completed", "Delivered", func(d *delivery) { d.inStable = true }},
		{"withdrawn", "withdrawn", "KeysWithdrawn", func(*delivery) {}},
		{"before the first retry", "withdrawn", "Delivering", retry(0, new(metav1.Time))},
		{"in the first retry", "running", "Delivering", retry(1, nil)},
		{"after the first retry", "withdrawn", "KeysWithdrawn", retry(1, new(metav1.Time))},
		{"in the second retry", "running", "KeysWithdrawn", retry(2, nil)},
		{"undone", "undone", "KeysWithdrawn", func(*delivery) {}},
		{"a fix after a withdrawal", "withdrawn", "Delivering", func(d *delivery) { d.inCandidate = false }},
		{"a fix by another ConfigSet", "withdrawn", "Delivering", func(d *delivery) { d.channel.Status.Digest = "newer" }},
		{"a revert after a withdrawal", "withdrawn", "Delivered", func(d *delivery) {
			d.inStable, d.inCandidate = true, false
		}},
		{"a revert during a rollout", "running", "Delivering", func(d *delivery) { d.inStable, d.inCandidate = true, false }},
		{"another ConfigSet's rollout", "running", "Delivered", func(d *delivery) { d.inStable = true }},
		{"another ConfigSet's withdrawal", "withdrawn", "Delivered", func(d *delivery) { d.inStable = true }},
		{"a stale status", "completed", "Delivering", func(d *delivery) { d.inStable, d.channelSawKeys = true, false }},
		{"a failed read", "withdrawn", "Delivering", func(d *delivery) { d.err = errors.New("timeout") }},
		{"no channel", "", "ChannelMissing", func(d *delivery) { d.channel = nil }},
		{"a narrower prefix", "running", "Delivering", func(d *delivery) { d.channel.Spec.Prefix = "app/db/x/" }},
		{"another prefix", "", "ChannelMismatch", func(d *delivery) { d.channel.Spec.Prefix = "app/web/" }},
		{"a misspelled spec.after", "completed", "DeliveryBlocked", func(d *delivery) {
			d.inCandidate = false
			d.channel.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: v1.ReasonAfterInvalid}}
		}},
		{"another cluster", "", "ChannelMismatch", func(d *delivery) { d.channel.Spec.Cluster.Name = "other" }},
		{"another namespace", "", "ChannelMismatch", func(d *delivery) { d.channel.Spec.Namespace = "other" }},
	} {
		d := delivery{
			channel:        &v1.ConfigChannel{Spec: v1.ConfigChannelSpec{Prefix: "app/"}},
			channelSawKeys: true,
			inCandidate:    true,
		}
		d.channel.Status.Rollout = &v1.ChannelRollout{State: c.state}
		c.change(&d)
		if got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d); got.Reason != c.want {
			t.Errorf("%s: got %s (%s), want %s", c.name, got.Reason, got.Message, c.want)
		}
	}
	for ready, want := range map[string]string{
		"SchemaViolation":  "KeysRefused",
		"ConfigMapMissing": "Delivering",
		"StoreUnavailable": "Delivering",
		"Replaced":         "",
	} {
		if got := deliveryCondition(set, configsync.ConditionReason{Reason: ready}, delivery{}); got.Reason != want {
			t.Errorf("Ready is %s: got %q, want %q", ready, got.Reason, want)
		}
	}
}

func TestDeliveryConditionDuringLaterRetry(t *testing.T) {
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
	for channelReason, want := range map[string]string{
		v1.ReasonWithdrawn:        v1.ReasonKeysWithdrawn,
		v1.ReasonStoreUnavailable: v1.ReasonKeysWithdrawn,
		v1.ReasonProgressing:      v1.ReasonDelivering,
	} {
		d := delivery{channel: new(v1.ConfigChannel), channelSawKeys: true, inCandidate: true}
		d.channel.Status.Rollout = &v1.ChannelRollout{State: "running", Retry: 2}
		d.channel.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: channelReason}}
		if got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d).Reason; got != want {
			t.Errorf("the channel has the reason %s: got %s, want %s", channelReason, got, want)
		}
	}
}

func TestOnlyAGenerationsFirstContentStalls(t *testing.T) {
	set := new(v1.ConfigSet)
	for i, pass := range []struct {
		generation           int64
		digest, reason, want string
	}{
		{1, "", "Delivering", "Reconciling"},
		{1, "a", "KeysWithdrawn", "Stalled"},
		{2, "b", "Delivered", ""},
		{2, "", "Delivering", "Reconciling"},
		{2, "c", "KeysWithdrawn", "Reconciling"},
		{2, "d", "KeysRefused", "Reconciling"},
		{3, "d", "KeysRefused", "Stalled"},
		{3, "e", "ChannelMismatch", "Reconciling"}, // Its grace time has begun.
		{4, "e", "", ""},
		{5, "e", "ContentRejected", "Reconciling"},
		{6, "e", "ContentRejected", "Stalled"}, // A bake has failed.
		{7, "f", "Baking", ""},
	} {
		set.Generation = pass.generation
		v := verdict{ConditionReason: configsync.ConditionReason{Reason: pass.reason}, hasFailedBake: pass.generation == 6}
		setDeliveryConditions(set, v, pass.digest, time.Now())
		set.Status.ObservedGeneration = pass.generation
		for _, name := range []string{v1.ConditionReconciling, v1.ConditionStalled} {
			if got := meta.IsStatusConditionTrue(set.Status.Conditions, name); got != (name == pass.want) {
				t.Errorf("pass %d: %s is %t", i, name, got)
			}
		}
	}
}

func TestAWithdrawalNamesTheFailedPod(t *testing.T) {
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
	channel.Status.Rollout = &v1.ChannelRollout{State: "withdrawn", Release: "v2"}
	for _, c := range []struct{ release, failure, want string }{
		{"v2", "pod web-1 failed", "ConfigExport web: pod web-1 failed. "},
		{"v2", "", ""},
		{"v1", "pod web-1 failed", ""},
	} {
		export := v1.ConfigExport{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
		export.Status.Rollout = &v1.ExportRolloutStatus{Release: c.release, Failure: c.failure}
		export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Message: c.failure + "."}}
		d := delivery{channel: channel, channelSawKeys: true, inCandidate: true, exports: []v1.ConfigExport{{}, export}}
		for opening, nextRetry := range map[string]*metav1.Time{
			"The change was withdrawn. ": nil, "The verdict waits for the first retry. ": {},
		} {
			channel.Status.Rollout.NextRetryTime = nextRetry
			got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d).Message
			if got != opening+c.want+"ConfigChannel live: It has no status yet." {
				t.Errorf("%+v: got %q", c, got)
			}
		}
	}
}

func TestMistakeStallsAfterGrace(t *testing.T) {
	set := new(v1.ConfigSet)
	for _, pass := range []struct {
		second, generation   int64
		digest, reason, want string
	}{
		{0, 1, "a", "Delivering", "Reconciling"},
		{100, 1, "a", "ChannelMissing", "Reconciling"},
		{135, 1, "a", "ChannelMissing", "Reconciling"},
		{140, 1, "a", "ChannelMissing", "Stalled"},
		{141, 1, "a", "ChannelMissing", "Stalled"},
		{142, 2, "a", "ChannelMissing", "Reconciling"},
		{180, 2, "a", "ImportMissing", "Reconciling"},
		{220, 2, "a", "ImportMissing", "Stalled"},
		{221, 2, "b", "ImportMissing", "Reconciling"},
		{261, 2, "b", "ImportMissing", "Stalled"},
		{262, 2, "b", "Delivered", ""},
	} {
		set.Generation = pass.generation
		v := verdict{ConditionReason: configsync.ConditionReason{Reason: pass.reason}}
		setDeliveryConditions(set, v, pass.digest, time.Unix(1e9+pass.second, 0))
		set.Status.ObservedGeneration = pass.generation
		for _, name := range []string{v1.ConditionReconciling, v1.ConditionStalled} {
			if got := meta.IsStatusConditionTrue(set.Status.Conditions, name); got != (name == pass.want) {
				t.Errorf("second %d: %s is %t, want only %q", pass.second, name, got, pass.want)
			}
		}
	}
}
