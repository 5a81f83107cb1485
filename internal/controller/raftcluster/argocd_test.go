package raftcluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/argocd"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func readYAML(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	noError(t, err)
	noError(t, yaml.UnmarshalStrict(text, into))
}

func argoHealth(t *testing.T, kind string, object any) string {
	t.Helper()
	return argocd.Health(t, "../../..", kind, object)
}

func TestArgoCDHealthOfEveryKind(t *testing.T) {
	crds, err := filepath.Glob("../../../config/crd/*.yaml")
	if err != nil || len(crds) == 0 {
		t.Fatal(crds, err)
	}
	for _, path := range crds {
		var crd apiextensionsv1.CustomResourceDefinition
		readYAML(t, path, &crd)
		for ready, want := range map[string]string{
			"True " + v1.ReasonSynced: "Healthy", "False " + v1.ReasonReplaced: "Healthy",
			"False " + v1.ReasonSyncPaused: "Suspended",
			"False " + v1.ReasonSyncing:    "Progressing", "False " + v1.ReasonRollingOut: "Progressing",
			"Unknown " + v1.ReasonMembersUnreachable: "Progressing",
			"False " + v1.ReasonProgressing:          "Progressing", "False " + v1.ReasonWithdrawn: "Degraded",
			"False " + v1.ReasonUndone:           "Degraded",
			"False " + v1.ReasonAwaitingApproval: "Suspended", "False " + v1.ReasonSecretMissing: "Progressing",
			"False " + v1.ReasonSensitiveKeys:    "Degraded",
			"False " + v1.ReasonCandidateBlocked: "Progressing", "False " + v1.ReasonWorkloadFailing: "Degraded",
			"False " + v1.ReasonContentRejected: "Degraded",
			"False " + v1.ReasonKeysInTheWay:    "Degraded", "False " + v1.ReasonQuorumLost: "Degraded",
			"False " + v1.ReasonAwaitingChannel: "Progressing", "False " + v1.ReasonAfterWithdrawn: "Degraded",
			"False " + v1.ReasonLayerEmptied:   "Degraded",
			"False " + v1.ReasonRolloutRefused: "Degraded", "False " + v1.ReasonHarmfulChange: "Degraded",
			"False " + v1.ReasonAccessUndeclared: "Healthy",
			"False FutureReason":                 "Degraded",
		} {
			status, reason, _ := strings.Cut(ready, " ")
			object := v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Generation: 2}}
			object.Status.Conditions = []metav1.Condition{
				{Type: v1.ConditionReady, Status: metav1.ConditionStatus(status), Reason: reason},
			}
			for observed, want := range map[int64]string{1: "Progressing", 2: want} {
				object.Status.ObservedGeneration = observed
				if got := argoHealth(t, crd.Spec.Names.Kind, object); got != want {
					t.Errorf("%s with Ready %s at generation %d of 2 is %s, want %s", crd.Spec.Names.Kind, ready, observed, got, want)
				}
			}
		}
	}
}

func TestArgoCDHealthFollowsAConfigSetsVerdict(t *testing.T) {
	for _, c := range []struct {
		ready, reconciling, stalled metav1.ConditionStatus
		reason, want                string
	}{
		{"True", "False", "False", v1.ReasonSynced, "Healthy"},
		{"True", "True", "False", v1.ReasonSynced, "Progressing"},
		{"True", "False", "True", v1.ReasonSynced, "Degraded"},
		{"False", "True", "False", v1.ReasonSyncPaused, "Suspended"},
	} {
		set := v1.ConfigSet{TypeMeta: metav1.TypeMeta{Kind: v1.KindConfigSet}, ObjectMeta: metav1.ObjectMeta{Generation: 1}}
		set.Status.ObservedGeneration = 1
		set.Status.Conditions = []metav1.Condition{
			{Type: v1.ConditionReady, Status: c.ready, Reason: c.reason},
			{Type: v1.ConditionReconciling, Status: c.reconciling},
			{Type: v1.ConditionStalled, Status: c.stalled},
		}
		if got := argoHealth(t, v1.KindConfigSet, set); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestArgoCDHealthOfKeysThatChangedInPlace(t *testing.T) {
	for reason, want := range map[string]string{
		v1.ReasonDelivering: "Progressing", v1.ReasonKeysWithdrawn: "Degraded",
		v1.ReasonKeysRefused: "Degraded", v1.ReasonContentRejected: "Degraded",
	} {
		set := v1.ConfigSet{TypeMeta: metav1.TypeMeta{Kind: v1.KindConfigSet}, ObjectMeta: metav1.ObjectMeta{Generation: 1}}
		set.Status.ObservedGeneration = 1
		set.Status.Conditions = []metav1.Condition{
			{Type: v1.ConditionReady, Status: metav1.ConditionTrue, Reason: v1.ReasonSynced},
			{Type: v1.ConditionReconciling, Status: metav1.ConditionTrue, Reason: reason},
		}
		if got := argoHealth(t, v1.KindConfigSet, set); got != want {
			t.Errorf("%s: got %s, want %s", reason, got, want)
		}
	}
}

func TestArgoCDHealthOfStalledExport(t *testing.T) {
	for stalled, want := range map[metav1.ConditionStatus]string{"False": "Progressing", "True": "Degraded"} {
		export := v1.ConfigExport{TypeMeta: metav1.TypeMeta{Kind: v1.KindConfigExport}}
		export.Generation, export.Status.ObservedGeneration = 1, 1
		export.Status.Conditions = []metav1.Condition{
			{Type: v1.ConditionReady, Status: metav1.ConditionFalse, Reason: v1.ReasonSourceEmpty},
			{Type: v1.ConditionStalled, Status: stalled, Reason: v1.ReasonSourceEmpty},
		}
		if got := argoHealth(t, v1.KindConfigExport, export); got != want {
			t.Errorf("with Stalled %s: got %s, want %s", stalled, got, want)
		}
	}
}

func TestArgoCDHealthOfAnAwaitedChannel(t *testing.T) {
	for reason, want := range map[string]string{
		v1.ReasonWithdrawn: "Healthy", v1.ReasonUndone: "Healthy",
		v1.ReasonAfterWithdrawn: "Healthy", v1.ReasonAwaitingChannel: "Healthy", v1.ReasonLayerEmptied: "Healthy",
		v1.ReasonRolloutRefused: "Healthy", v1.ReasonAfterInvalid: "Degraded",
		v1.ReasonProgressing: "Progressing", v1.ReasonReadersFailing: "Degraded",
	} {
		channel := v1.ConfigChannel{
			ObjectMeta: metav1.ObjectMeta{Generation: 1}, Status: v1.ConfigChannelStatus{Awaited: true},
		}
		channel.Status.ObservedGeneration = 1
		channel.Status.Conditions = []metav1.Condition{
			{Type: v1.ConditionReady, Status: metav1.ConditionFalse, Reason: reason},
		}
		if got := argoHealth(t, v1.KindConfigChannel, channel); got != want {
			t.Errorf("%s: got %s, want %s", reason, got, want)
		}
	}
}

func TestArgoCDHealthOfTheOperatorsStatus(t *testing.T) {
	tier.Long(t)
	if got := argoHealth(t, v1.KindRaftCluster, fixture.Cluster(3)); got != "Progressing" {
		t.Errorf("a new cluster is %s", got)
	}
	for want, change := range map[string]func(*v1.RaftClusterSpec){
		"Healthy":     func(*v1.RaftClusterSpec) {},
		"Suspended":   func(spec *v1.RaftClusterSpec) { spec.ReconcilePolicy = v1.ReconcilePaused },
		"Progressing": func(spec *v1.RaftClusterSpec) { spec.Image.Reference = "other" },
		"Degraded":    func(spec *v1.RaftClusterSpec) { spec.Replicas = 2 },
	} {
		o := observeSettled(t)
		change(&o.Cluster.Spec)
		o.Cluster.Status = plan.Status(o, plan.Decide(o, fixture.Image))
		if got := argoHealth(t, v1.KindRaftCluster, o.Cluster); got != want {
			t.Errorf("got %s, want %s for %+v", got, want, o.Cluster.Status.Conditions[0])
		}
	}
}
