package configexport

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestUnmatchedNameChangesNothing(t *testing.T) {
	for says, c := range map[string]struct {
		source  v1.ExportSource
		content content
	}{
		`The overlays ["prd/"] have no keys`: {
			v1.ExportSource{Overlays: []string{"prd/"}}, content{keyCounts: []int{1, 0}, absentLayers: []string{"prd/"}},
		},
		`No layer has the keys ["b.yml"]`: {
			v1.ExportSource{
				SourceFiles: v1.SourceFiles{Keys: []string{"a.yaml", "b.yml"}},
			}, content{keyCounts: []int{1}, sources: []string{"a.yaml"}},
		},
	} {
		c.content.files = files{"a": "1"}
		o := &observed{export: &v1.ConfigExport{Spec: v1.ConfigExportSpec{Source: c.source}}}
		o.export.Spec.Source.Channel = "live"
		o.stable.content = c.content
		expect := func(when, reason string, writes bool) {
			t.Helper()
			d := decideAlone(o).delivery
			isNamed := strings.Contains(d.ready.Message, says) || reason == v1.ReasonSynced
			if d.ready.Reason != reason || !isNamed || (d.object != nil) != writes {
				t.Errorf("%s: got %+v and the object %v, want %s, %q and a write: %t",
					when, d.ready, d.object, reason, says, writes)
			}
		}
		expect("at first", v1.ReasonSourceEmpty, false)
		o.export.Status.PreviousDigest = c.content.files.digest()
		expect("in a rollback", v1.ReasonSourceEmpty, true)
		o.export.Status.PreviousDigest, o.export.Spec.Fallback = "", true
		expect("for an agent's fallback", v1.ReasonSourceEmpty, false)
		o.export.Spec.Source.Optional = []string{"prd/", "b.yml"}
		expect("if it is optional", v1.ReasonSynced, true)
	}
}

func TestMistakeStallsExport(t *testing.T) {
	for channelReason, stalls := range map[string]bool{
		v1.ReasonSynced: true, v1.ReasonProgressing: false, v1.ReasonAwaitingChannel: false,
	} {
		s := newFixture(t, "Deployment", "")
		channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: "live"}}
		channel.Status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: channelReason}}
		s.add(channel)
		isStalled := func() bool { return meta.IsStatusConditionTrue(s.export().Status.Conditions, v1.ConditionStalled) }
		s.stable = "invalid"
		s.run(35 * time.Second)
		s.require(!isStalled(), "want time for the rest of the commit")
		s.run(15 * time.Second)
		s.require(isStalled() == stalls, "want Stalled only if no rollout is to come; the channel says "+channelReason)
		s.stable = "good"
		s.run(tick)
		s.require(meta.FindStatusCondition(s.export().Status.Conditions, v1.ConditionStalled) == nil, "want Stalled removed")
	}
}

func TestExportWithoutRolloutJudgesRestartedPods(t *testing.T) {
	for _, kind := range []string{"Deployment", "StatefulSet"} {
		for mode, want := range map[string]v1.DeliveryState{
			"slow": v1.DeliveryComplete, "crash": v1.DeliveryFailed, "unready": v1.DeliveryFailed,
		} {
			s := newFixture(t, kind, "")
			s.export().Spec.Rollout, s.stable = nil, mode
			s.run(tick)
			state := func() v1.DeliveryState { return s.export().Status.Delivery.State }
			s.until("a result", func() bool { return state() == v1.DeliveryComplete || state() == v1.DeliveryFailed })
			if state() != want {
				t.Errorf("%s with %s: got %+v, want %s", kind, mode, s.export().Status.Delivery, want)
			}
		}
	}
}

func TestBlockingPodReopensDelivery(t *testing.T) {
	s := newFixture(t, "StatefulSet", "")
	s.export().Spec.Rollout = nil
	s.setImage("broken")
	s.run(time.Minute)
	s.require(s.export().Status.Delivery.State == v1.DeliveryComplete, "want a new image alone to reopen nothing")
	s.setImage("plain")
	s.run(time.Minute)
	s.require(s.export().Status.Delivery.State == v1.DeliveryUpdating && strings.HasPrefix(s.ready(), "CandidateBlocked"),
		"want neither Complete nor Synced while the broken pod blocks the rollback")
	s.remove(s.objects["Pod/web-2"])
	s.run(time.Minute)
	s.require(s.export().Status.Delivery.State == v1.DeliveryComplete && strings.HasPrefix(s.ready(), "Synced"),
		"want both again once the pod is replaced")
}
