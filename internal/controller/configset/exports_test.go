package configset

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// deliveredExport returns an export whose pods run release v2, from template a's copy of the ConfigMap "files".
func deliveredExport() *v1.ConfigExport {
	export := &v1.ConfigExport{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
	export.Spec = v1.ConfigExportSpec{
		CopyOf:         "files",
		TemplateHash:   "a",
		Source:         v1.ExportSource{Channel: "live"},
		Restart:        []v1.Workload{{Kind: "Deployment", Name: "web"}},
		ExportSettings: v1.ExportSettings{Rollout: new(v1.ExportRollout)},
	}
	export.Status.TemplateHash = "a"
	export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: "Synced", Message: "the cause"}}
	export.Status.Delivery = &v1.ExportDelivery{State: v1.DeliveryComplete, Release: "v2"}
	return export
}

// stableDelivery returns a delivery whose keys are in the stable release v2.
func stableDelivery(export *v1.ConfigExport) delivery {
	channel := &v1.ConfigChannel{Status: v1.ConfigChannelStatus{Stable: "v2"}}
	return delivery{channel: channel, channelSawKeys: true, inStable: true, exports: []v1.ConfigExport{*export}}
}

func expectVerdict(t *testing.T, name string, d delivery, want, says string) {
	t.Helper()
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
	got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
	if got.Reason != want || !strings.Contains(got.Message, says) {
		t.Errorf("%s: got %s (%s), want %s and %q", name, got.Reason, got.Message, want, says)
	}
}

func TestDeliveryConditionNeedsRecords(t *testing.T) {
	for state, want := range map[v1.DeliveryState]string{
		"Complete": "Delivered", "Unused": "Delivered", "Baking": "Baking", "Failed": "ContentRejected",
		"Pending": "Delivering", "Updating": "Delivering", "FromALaterVersion": "Delivering",
	} {
		export := deliveredExport()
		export.Status.Delivery.State = state
		export.Status.Delivery.Message = "a detail"
		d := stableDelivery(export)
		d.exports = append(d.exports, *deliveredExport())
		expectVerdict(t, string(state), d, want, "ConfigExport web: a detail")
	}
	type export = v1.ConfigExport
	for _, c := range []struct {
		name, want, says string
		change           func(*export, *delivery)
	}{
		{"just edited", "Delivering", "hasn't read", func(e *export, _ *delivery) { e.Generation++ }},
		{"an older release", "Delivering", "the cause", func(e *export, _ *delivery) { e.Status.Delivery.Release = "v1" }},
		{"a failed switch from an unused copy", "Delivering", "the cause", func(e *export, _ *delivery) {
			e.Spec.TemplateHash = "b"
			e.Status.Delivery.State = v1.DeliveryUnused
		}},
		{"a failed switch before the keys are stable", "Delivering", "the cause", func(e *export, d *delivery) {
			e.Spec.TemplateHash = "b"
			d.inStable = false
		}},
		{"a paused export", "Delivered", "is paused, and Deployment web", func(e *export, _ *delivery) {
			e.Spec.ReconcilePolicy = v1.ReconcilePaused
			e.Status.Delivery.Release = "v1"
		}},
		{"a paused export in an outage", "Delivered", "is paused, and Deployment web", func(e *export, d *delivery) {
			e.Spec.ReconcilePolicy = v1.ReconcilePaused
			e.Status.Delivery.Release = "v1"
			d.storeIsDown = true
		}},
		{"no rollout, and old pods", "Delivering", "ConfigExport web: ", func(e *export, _ *delivery) {
			e.Spec.Rollout = nil
			e.Status.Delivery.State = v1.DeliveryUpdating
		}},
		{"no rollout, and new pods", "Delivered", "", func(e *export, _ *delivery) { e.Spec.Rollout = nil }},
		{"a mistake", "DeliveryBlocked", "ConfigExport web: a typo", func(e *export, d *delivery) {
			e.Status.Conditions = append(e.Status.Conditions, metav1.Condition{Type: v1.ConditionStalled, Message: "a typo"})
			d.inStable = false
		}},
		{"a corrected mistake", "Delivering", "hasn't read", func(e *export, _ *delivery) {
			e.Status.Conditions = append(e.Status.Conditions, metav1.Condition{Type: v1.ConditionStalled})
			e.Generation++
		}},
		{"a first install crashes", "Delivering", "the cause", func(e *export, d *delivery) {
			e.Status.Delivery.State = v1.DeliveryFailed
			d.isFirstInstall = true
		}},
		{"older CRDs", "Delivering", "CRDs are outdated", func(e *export, _ *delivery) { e.Status.Delivery = nil }},
		{"older CRDs after a delivery", "Delivering", "CRDs are outdated", func(e *export, d *delivery) {
			e.Status.Delivery = nil
			d.wasDelivered = true
		}},
	} {
		d := stableDelivery(deliveredExport())
		c.change(&d.exports[0], &d)
		expectVerdict(t, c.name, d, c.want, c.says)
	}
}

func TestDeliveryConditionAfterOwnTrial(t *testing.T) {
	type attempt = v1.ExportOwnTrial
	ended := new(metav1.Time)
	for _, c := range []struct {
		name, want string
		attempt    attempt
	}{
		{"before the first retry", "Delivering", attempt{Release: "v2", Cause: "never-worked", RejectedTime: ended}},
		{"in the first retry", "Delivering", attempt{Release: "v2", Cause: "never-worked", Retries: 1}},
		{"after it", "ContentRejected", attempt{Release: "v2", Cause: "never-worked", Retries: 1, RejectedTime: ended}},
		{"in the second retry", "ContentRejected", attempt{Release: "v2", Cause: "never-worked", Retries: 2}},
		{"without a retry", "ContentRejected", attempt{Release: "v2", Cause: "evidence", RejectedTime: ended}},
		{"just after a fix", "Delivering", attempt{Release: "v1", Cause: "evidence", RejectedTime: ended}},
	} {
		export := deliveredExport()
		export.Status.Delivery.State = v1.DeliveryPending
		export.Status.Conditions[0].Reason = v1.ReasonContentRejected
		export.Status.Rollout = &v1.ExportRolloutStatus{OwnTrial: &c.attempt}
		expectVerdict(t, c.name, stableDelivery(export), c.want, "the cause")
	}
}

func TestVerdictFollowsTemplateOfOriginal(t *testing.T) {
	o := newObserved(&v1.ConfigSet{
		Spec: v1.ConfigSetSpec{WaitFor: "live", DataFrom: []v1.DataSource{{ConfigMapName: "files"}}},
	})
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
	channel.Status.Stable = "v2"
	o.set.Status.DeliveredDigest = o.deliveryDigest([]delivery{{channel: channel}})
	kube := fakeKube(t, channel, deliveredExport())
	if got := o.readExports(t.Context(), kube, "live").exports; len(got) > 0 {
		t.Errorf("without the original: got the exports %v, want none", got)
	}
	for hash, want := range map[string]string{"a": "Delivered", "b": "Delivering"} {
		o.sourceAnnotations["files"] = map[string]string{v1.AnnotationTemplatePrefix + "web": hash}
		if got := o.verdictInOutage(t.Context(), kube, kube); got.Reason != want {
			t.Errorf("template %s: verdictInOutage = %s, want %s", hash, got.Reason, want)
		}
	}
	o.sourceAnnotations["files"] = map[string]string{v1.AnnotationTemplatePrefix + "worker": "a"}
	d := stableDelivery(deliveredExport())
	d.missingExport = o.readExports(t.Context(), kube, "live").missingExport
	expectVerdict(t, "a missing export", d, "Delivering", "worker is missing")
}

func TestDeliveryConditionSelectsExports(t *testing.T) {
	type spec = v1.ConfigExportSpec
	o := newObserved(&v1.ConfigSet{
		Spec: v1.ConfigSetSpec{Prefix: "app/", WaitFor: "live", Data: map[string]string{"web/a": "1"}},
	})
	for name, c := range map[string]struct {
		change func(*spec)
		counts bool
	}{
		"its prefix has a key": {func(*spec) {}, true},
		"an overlay has one":   {func(s *spec) { s.Source.Prefix, s.Source.Overlays = "base/", []string{"app/"} }, true},
		"other keys":           {func(s *spec) { s.Source.Prefix = "app/old/" }, false},
		"another channel":      {func(s *spec) { s.Source.Channel = "other" }, false},
		"another cluster":      {func(s *spec) { s.Cluster.Name = "other" }, false},
		"no rollout":           {func(s *spec) { s.Rollout = nil }, true},
		"paused":               {func(s *spec) { s.ReconcilePolicy = v1.ReconcilePaused }, true},
	} {
		export := &v1.ConfigExport{
			Spec: spec{
				Source:         v1.ExportSource{Prefix: "app/web/", Channel: "live"},
				ExportSettings: v1.ExportSettings{Rollout: new(v1.ExportRollout)},
			},
		}
		c.change(&export.Spec)
		if o.isReadBy(export, o.set.Spec.WaitFor) != c.counts {
			t.Errorf("%s: want %t", name, c.counts)
		}
	}
}

func TestFailedPodBeginsWithCause(t *testing.T) {
	var export v1.ConfigExport
	export.Name = "web"
	export.Status.Rollout = &v1.ExportRolloutStatus{Release: "v2", Failure: "pod web-1 failed"}
	export.Status.Advice.Rejection = "pod web-1 failed. See its log."
	channel := &v1.ConfigChannel{Status: v1.ConfigChannelStatus{Rollout: &v1.ChannelRollout{Release: "v2"}}}
	got := delivery{channel: channel, exports: []v1.ConfigExport{export}}.failedPodMessage()
	if want := "ConfigExport web: pod web-1 failed. See its log."; got != want {
		t.Errorf("failedPod() = %q, want %q", got, want)
	}
}

// adviceFor returns the advice that package trial gives to an export that restarts the workloads.
func adviceFor(workloads ...metav1.Object) v1.ExportAdvice {
	exports := []*v1.ConfigExport{{ObjectMeta: metav1.ObjectMeta{Name: "web"}}}
	in := trial.Input{Exports: []trial.Export{{Name: "web"}}}
	for _, object := range workloads {
		in.Workloads = append(in.Workloads, trial.Observe(exports, object, trial.Objects{}))
	}
	return trial.Decide(&in).Advice
}

func TestDeliveringBeginsWithManualUpdate(t *testing.T) {
	const channelMessage = "ConfigChannel live: It has no status yet."
	name := metav1.ObjectMeta{Name: "web.v2"}
	idle := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "idle"}}
	idle.Spec.Replicas = new(int32(0))
	paused := &appsv1.Deployment{ObjectMeta: name, Spec: appsv1.DeploymentSpec{Paused: true}}
	onDelete := &appsv1.DaemonSet{ObjectMeta: name}
	onDelete.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
	partitioned := &appsv1.StatefulSet{ObjectMeta: name}
	partitioned.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))}
	for _, c := range []struct {
		state         store.RolloutState
		workload      metav1.Object
		start, remedy string
	}{
		{store.RolloutRunning, paused, "Deployment web.v2 tests no change, because it is paused", "resume it"},
		{store.RolloutRunning, onDelete,
			"DaemonSet web.v2 tests no change, because its strategy is OnDelete", "RollingUpdate"},
		{store.RolloutRunning, partitioned,
			"StatefulSet web.v2 tests no change, because its update has a partition", "remove the partition"},
		{store.RolloutRunning, idle, channelMessage, ""},
		{store.RolloutCompleted, paused, channelMessage, ""},
	} {
		var export v1.ConfigExport
		export.Status.Advice = adviceFor(idle, c.workload)
		channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
		channel.Status.Rollout = &v1.ChannelRollout{State: string(c.state)}
		d := delivery{channel: channel, channelSawKeys: true, exports: []v1.ConfigExport{{}, export}}
		set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}

		got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
		isInOrder := strings.HasPrefix(got.Message, c.start) && strings.HasSuffix(got.Message, channelMessage)
		if got.Reason != v1.ReasonDelivering || !isInOrder || !strings.Contains(got.Message, c.remedy) {
			t.Errorf("%s, %+v: got %+v", c.state, export.Status.Advice, got)
		}
	}
}

const stuckPodNote = "The update of StatefulSet db waits for its unready old pod db-0."

func TestDeliveryConditionNamesStuckPodOnce(t *testing.T) {
	for _, c := range []struct {
		state    v1.DeliveryState
		inStable bool
		want     string
	}{
		{v1.DeliveryUpdating, false, v1.ReasonDelivering},
		{v1.DeliveryUpdating, true, v1.ReasonDelivering},
		{v1.DeliveryFailed, true, v1.ReasonContentRejected},
	} {
		export := deliveredExport()
		export.Status.Delivery.State = c.state
		export.Status.Advice.StuckPod = stuckPodNote
		export.Status.Conditions[0].Message = "ConfigMap web is current. " + stuckPodNote + " 2 of 3 pods work."
		d := stableDelivery(export)
		d.exports = append(d.exports, *export) // Two exports may restart one StatefulSet.
		d.inStable = c.inStable
		set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}

		got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
		if got.Reason != c.want || strings.Count(got.Message, stuckPodNote) != 1 {
			t.Errorf("%+v: deliveryCondition = %+v, want %s, and %q once", c, got, c.want, stuckPodNote)
		}
	}
}

func TestLongVerdictNamesStuckPod(t *testing.T) {
	export := deliveredExport()
	export.Status.Delivery.State = v1.DeliveryUpdating
	export.Status.Delivery.Message = strings.Repeat("A long cause. ", 100)
	export.Status.Advice.StuckPod = stuckPodNote
	export.Status.Conditions[0].Message = stuckPodNote
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}

	got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, stableDelivery(export))
	if !strings.Contains(got.Message, stuckPodNote) {
		t.Errorf("deliveryCondition = %+v, want %q", got, stuckPodNote)
	}
}

func TestDeliveryConditionWarnsOfSkippedTrials(t *testing.T) {
	export := v1.ConfigExport{
		Spec:   v1.ConfigExportSpec{CopyOf: "web"},
		Status: v1.ConfigExportStatus{SkippedTrial: true, Delivery: &v1.ExportDelivery{State: v1.DeliveryComplete}},
	}
	export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: v1.ReasonSynced}}
	channel := &v1.ConfigChannel{Status: v1.ConfigChannelStatus{UntriedBy: "staging"}}
	d := delivery{channel: channel, channelSawKeys: true, inStable: true, exports: []v1.ConfigExport{export, export}}
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
	got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
	for _, want := range []string{"ConfigMap web went out untried", "staging passed the change untried"} {
		if got.Reason != v1.ReasonDelivered || strings.Count(got.Message, want) != 1 {
			t.Errorf("deliveryCondition = %+v, want Delivered, and %q once", got, want)
		}
	}
}

func TestDeliveryConditionCallsProvenContentTried(t *testing.T) {
	export := deliveredExport()
	export.Status.SkippedTrial = true
	export.Status.Digest = "a"
	export.Status.Delivery.Proven = []string{"a"}
	got := stableDelivery(export).combineExports()
	if strings.Contains(got.Message, "untried") {
		t.Errorf("combineExports = %+v, want no warning", got)
	}
}

func TestFailedBakeStallsOnlyWithFailure(t *testing.T) {
	for failure, want := range map[string]string{"": v1.ConditionReconciling, "a pod fails": v1.ConditionStalled} {
		export := deliveredExport()
		export.Status.Delivery.State = v1.DeliveryFailed
		export.Status.Delivery.Bake = &v1.ExportBake{Failure: failure}
		d := stableDelivery(export)
		set := new(v1.ConfigSet)
		result := verdict{ConditionReason: d.combineExports(), hasFailedBake: d.hasFailedBake()}
		setDeliveryConditions(set, result, "", time.Now())
		for _, got := range set.Status.Conditions {
			if got.Reason != v1.ReasonContentRejected || (got.Status == metav1.ConditionTrue) != (got.Type == want) {
				t.Errorf("with the failure %q: got %+v, want ContentRejected, and only %s True", failure, got, want)
			}
		}
	}
}

func TestFailureNamesKeptSeed(t *testing.T) {
	set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
	for _, keepsSeed := range []bool{true, false} {
		export := deliveredExport()
		export.Status.AwaitsRelease = keepsSeed
		d := stableDelivery(export)
		refusal := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSchemaViolation}, d)
		for _, got := range []string{d.withdrawalMessage(), refusal.Message} {
			if strings.Contains(got, "came with their template") != keepsSeed {
				t.Errorf("with awaitsRelease %t, the message is %q", keepsSeed, got)
			}
		}
	}
}

func TestWithdrawalMessageAdvisesRollback(t *testing.T) {
	for _, isAhead := range []bool{true, false} {
		exports := []v1.ConfigExport{{Status: v1.ConfigExportStatus{TemplateAhead: isAhead}}}
		got := delivery{channel: new(v1.ConfigChannel), exports: exports}.withdrawalMessage()
		if strings.Contains(got, "helm rollback") != isAhead {
			t.Errorf("withdrawalMessage with templateAhead %t = %q", isAhead, got)
		}
	}
}

// In each case, another export is in use.
func TestVerdictOnMiswiredEnvironment(t *testing.T) {
	for _, c := range []struct {
		isEnvironment, isUnused bool
		ready                   string
		want                    bool
	}{
		{true, true, v1.ReasonSynced, true},
		{true, false, v1.ReasonSynced, false},
		{true, true, v1.ReasonWorkloadMissing, false},
		{false, true, v1.ReasonSynced, false},
	} {
		export := deliveredExport()
		export.Status.Unused, export.Status.Conditions[0].Reason = c.isUnused, c.ready
		if c.isEnvironment {
			set := &v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Name: "app"}}
			export.OwnerReferences = newObserved(set).childMetadata("web").OwnerReferences
		}
		d := stableDelivery(export)
		d.exports = append(d.exports, *deliveredExport())
		unused, message := d.unusedCopies(), d.combineExports().Message
		if (len(unused) == 1) != c.want || strings.Contains(message, "don't refer to") != c.want {
			t.Errorf("%+v: got the unused copies %q and %q, want the export in both: %v", c, unused, message, c.want)
		}
	}
}

func TestDeliveringNamesMissingWorkload(t *testing.T) {
	for reason, want := range map[string]bool{v1.ReasonWorkloadMissing: true, v1.ReasonProgressing: false} {
		export := deliveredExport()
		export.Status.Conditions[0].Reason = reason
		d := channelIn("live", "running")
		d.exports = []v1.ConfigExport{*export}
		got := deliveryCondition(new(v1.ConfigSet), configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
		if got.Reason != v1.ReasonDelivering || strings.HasPrefix(got.Message, "ConfigExport web: the cause") != want {
			t.Errorf("with an export that says %s: got %+v, want Delivering, and its cause first: %v", reason, got, want)
		}
	}
}
