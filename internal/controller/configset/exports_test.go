package configset

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

func TestDeliveryConditionWaitsForExports(t *testing.T) {
	type status = v1.ConfigExportStatus
	seeded := status{Digest: "new", SkippedTrial: true, AwaitsRelease: true}
	ended := new(metav1.Time)
	tried := func(release, cause string, retries int32, rejected *metav1.Time) status {
		attempt := &v1.ExportOwnTrial{Release: release, Cause: cause, Retries: retries, RejectedTime: rejected}
		return status{Digest: "old", Untried: new(v1.ExportUntried), Rollout: &v1.ExportRolloutStatus{OwnTrial: attempt}}
	}
	for _, c := range []struct {
		name, ready, want string
		status            status
	}{
		{"synced", "Synced", "Delivered", status{Digest: "new"}},
		{"its workload comes later", "WorkloadMissing", "Delivered", status{Digest: "new"}},
		{"just edited", "Synced", "Delivering", status{Digest: "old", SyncStatus: v1.SyncStatus{ObservedGeneration: -1}}},
		{"before a takeover", "ConfigMapTaken", "Delivering", status{}},
		{"a renamed channel", "SourceEmpty", "Delivering", status{Digest: "old"}},
		{"a new template's pods start", "Synced", "Delivering", seeded},
		{"a new template's pods fail", "WorkloadFailing", "ContentRejected", seeded},
		{"in its trial", "Progressing", "Delivering", tried("v2", "", 0, nil)},
		{"before the first retry", "ContentRejected", "Delivering", tried("v2", "never-worked", 0, ended)},
		{"in the first retry", "ContentRejected", "Delivering", tried("v2", "never-worked", 1, nil)},
		{"after the first retry", "ContentRejected", "ContentRejected", tried("v2", "never-worked", 1, ended)},
		{"in the second retry", "ContentRejected", "ContentRejected", tried("v2", "never-worked", 2, nil)},
		{"without a retry", "ContentRejected", "ContentRejected", tried("v2", "evidence", 0, ended)},
		{"just after a fix", "ContentRejected", "Delivering", tried("v1", "evidence", 0, ended)},
	} {
		c.status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: c.ready}}
		channel := &v1.ConfigChannel{Status: v1.ConfigChannelStatus{Stable: "v2"}}
		d := delivery{channel: channel, channelSawKeys: true, inStable: true, exports: []v1.ConfigExport{{Status: c.status}}}
		set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
		if got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d); got.Reason != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got.Reason, c.want)
		}
	}
}

func TestDeliveryConditionWaitsForTemplateCopy(t *testing.T) {
	for _, c := range []struct {
		name, hash, ready string
		unused            bool
		want              string
	}{
		{"a quota refuses the new copy", "b", "ConfigMapRefused", false, "Delivering"},
		{"the new copy has another owner", "b", "ConfigMapTaken", false, "Delivering"},
		{"a rollback can't restart", "b", "RestartFailed", false, "Delivering"},
		{"the one copy for all templates is refused", "", "ConfigMapRefused", false, "Delivering"},
		{"a returning template's seed is refused", "a", "ConfigMapRefused", true, "Delivering"},
		{"the copy is current, but restarts are off", "a", "RestartFailed", false, "Delivered"},
		{"the workload has another template", "a", "Synced", true, "Delivered"},
	} {
		export := v1.ConfigExport{
			Spec:   v1.ConfigExportSpec{TemplateHash: c.hash},
			Status: v1.ConfigExportStatus{TemplateHash: "a", Digest: "old", Unused: c.unused},
		}
		export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: c.ready, Message: "the cause"}}
		exports := []v1.ConfigExport{export}
		d := delivery{channel: new(v1.ConfigChannel), channelSawKeys: true, inStable: true, exports: exports}
		set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}
		got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
		if got.Reason != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got.Reason, c.want)
		}
		showsCause := strings.HasSuffix(got.Message, "the cause") && d.unusedCopies() == nil
		if c.want == "Delivering" && !showsCause {
			t.Errorf("%s: got %q and the unused copies %q, want only the cause", c.name, got.Message, d.unusedCopies())
		}
	}
}

func TestRefusedTemplateCopyBlocksInEveryState(t *testing.T) {
	o := newObserved(&v1.ConfigSet{
		Spec: v1.ConfigSetSpec{WaitFor: "live", DataFrom: []v1.DataSource{{ConfigMapName: "empty"}}},
	})
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
	export := v1.ConfigExport{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec: v1.ConfigExportSpec{
			CopyOf: "empty", TemplateHash: "b", Source: v1.ExportSource{Channel: "live"}, Rollout: new(v1.ExportRollout),
		},
	}
	export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: "ConfigMapRefused", Message: "quota"}}

	inRollout := delivery{channel: channel, channelSawKeys: true, exports: []v1.ConfigExport{export}}
	got := deliveryCondition(o.set, configsync.ConditionReason{Reason: v1.ReasonSynced}, inRollout)
	if want := "ConfigExport web: quota"; got.Message != want {
		t.Errorf("before the keys are stable: got %q, want %q", got.Message, want)
	}

	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	o.set.Status.DeliveredDigest = o.deliveryDigest(channel)
	for reason, want := range map[string]bool{"ConfigMapRefused": false, "Synced": true} {
		export.Status.Conditions[0].Reason = reason
		kube := fake.NewClientBuilder().WithScheme(scheme).WithObjects(channel, &export).Build()
		if got := o.staysDelivered(t.Context(), kube, kube); got != want {
			t.Errorf("in an outage with %s: staysDelivered() = %t, want %t", reason, got, want)
		}
	}
}

func TestOutageWaitsForSwitchToNewTemplate(t *testing.T) {
	o := newObserved(&v1.ConfigSet{
		Spec: v1.ConfigSetSpec{WaitFor: "live", DataFrom: []v1.DataSource{{ConfigMapName: "web"}}},
	})
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
	o.set.Status.DeliveredDigest = o.deliveryDigest(channel)
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for hash, want := range map[string]bool{"a": false, "b": true} {
		export := &v1.ConfigExport{
			ObjectMeta: metav1.ObjectMeta{Name: "web"},
			Spec: v1.ConfigExportSpec{
				CopyOf: "web", TemplateHash: "b", Source: v1.ExportSource{Channel: "live"}, Rollout: new(v1.ExportRollout),
			},
			Status: v1.ConfigExportStatus{TemplateHash: hash, Digest: "same"},
		}
		kube := fake.NewClientBuilder().WithScheme(scheme).WithObjects(channel, export).Build()
		if got := o.staysDelivered(t.Context(), kube, kube); got != want {
			t.Errorf("with the copy of template %s: staysDelivered() = %t, want %t", hash, got, want)
		}
	}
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
		"no rollout":           {func(s *spec) { s.Rollout = nil }, false},
		"paused":               {func(s *spec) { s.ReconcilePolicy = v1.ReconcilePaused }, false},
	} {
		export := &v1.ConfigExport{
			Spec: spec{Source: v1.ExportSource{Prefix: "app/web/", Channel: "live"}, Rollout: new(v1.ExportRollout)},
		}
		c.change(&export.Spec)
		if o.isTestedBy(export, o.set.Spec.WaitFor) != c.counts {
			t.Errorf("%s: want %t", name, c.counts)
		}
	}
}

func TestFailedPodBeginsWithCause(t *testing.T) {
	var export v1.ConfigExport
	export.Name = "web"
	export.Status.Rollout = &v1.ExportRolloutStatus{Release: "v2", Failure: "pod web-1 failed"}
	const message = "ConfigMap web is current. The export rejected release v2: pod web-1 failed. See its log."
	export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Message: message}}
	channel := &v1.ConfigChannel{Status: v1.ConfigChannelStatus{Rollout: &v1.ChannelRollout{Release: "v2"}}}
	got := delivery{channel: channel, exports: []v1.ConfigExport{export}}.failedPodMessage()
	if want := "ConfigExport web: pod web-1 failed. See its log."; got != want {
		t.Errorf("failedPod() = %q, want %q", got, want)
	}
}

// readyNotes returns what package trial adds to the Ready message of an export that restarts the workloads.
func readyNotes(workloads ...metav1.Object) string {
	exports := []*v1.ConfigExport{{ObjectMeta: metav1.ObjectMeta{Name: "web"}}}
	in := trial.Input{Exports: []trial.Export{{Name: "web"}}}
	for _, object := range workloads {
		in.Workloads = append(in.Workloads, trial.Observe(exports, object, trial.Objects{}))
	}
	return strings.Join(trial.Decide(&in).Notes, " ")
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
		message := "ConfigMap web is current. " + readyNotes(idle, c.workload)
		var export v1.ConfigExport
		export.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Message: message}}
		channel := new(v1.ConfigChannel)
		channel.Status.Rollout = &v1.ChannelRollout{State: string(c.state)}
		d := delivery{channel: channel, channelSawKeys: true, exports: []v1.ConfigExport{{}, export}}
		set := &v1.ConfigSet{Spec: v1.ConfigSetSpec{WaitFor: "live"}}

		got := deliveryCondition(set, configsync.ConditionReason{Reason: v1.ReasonSynced}, d)
		isInOrder := strings.HasPrefix(got.Message, c.start) && strings.HasSuffix(got.Message, channelMessage)
		if got.Reason != v1.ReasonDelivering || !isInOrder || !strings.Contains(got.Message, c.remedy) {
			t.Errorf("%s, %s: got %+v", c.state, message, got)
		}
	}
}

func TestDeliveryConditionWarnsOfSkippedTrials(t *testing.T) {
	export := v1.ConfigExport{
		Spec:   v1.ConfigExportSpec{CopyOf: "web"},
		Status: v1.ConfigExportStatus{Digest: "new", SkippedTrial: true},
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

func TestWithdrawalMessageNamesKeptSeed(t *testing.T) {
	for _, keepsSeed := range []bool{true, false} {
		export := v1.ConfigExport{
			Spec:   v1.ConfigExportSpec{TemplateHash: "b"},
			Status: v1.ConfigExportStatus{AwaitsRelease: keepsSeed},
		}
		got := delivery{channel: new(v1.ConfigChannel), exports: []v1.ConfigExport{export}}.withdrawalMessage()
		if strings.Contains(got, keptSeedWarning(&export)) != keepsSeed {
			t.Errorf("withdrawalMessage with awaitsRelease %t = %q", keepsSeed, got)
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
