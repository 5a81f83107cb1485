package configexport

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// recordApprovers adds the export's ConfigChannel, whose status says whether the channel has approvers.
func (f *copyFixture) recordApprovers(hasApprovers bool) {
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: f.export().Spec.Source.Channel}}
	channel.Status.Rollout = &v1.ChannelRollout{Guarded: hasApprovers}
	f.add(channel)
}

func TestSeedWaitsForApproval(t *testing.T) {
	for _, storeErr := range []error{nil, errStoreDown} {
		for _, killAt := range killPoints(4) {
			f := newTemplateFixture(t)
			f.recordApprovers(true)
			f.storeErr, f.killAt, f.downtime = storeErr, killAt, tick
			f.deployPair("b", "paired")
			f.advance(2 * bake)
			f.expectCopy("web-b", "good")
			f.require(f.runsOnly("good"), "want all pods on the approved content")
			f.expectCount("Restarted", 0)
			f.expectCount("TrialSkipped", 0)

			f.storeErr, f.killAt = nil, 0
			f.rollOut("paired")
			f.require(f.runsOnly("paired") && f.count("TrialStarted") == 1, "after the approval, want a trial and the update")
			f.expectCopy("web-a", "good")
		}
	}
}

func TestSeedWaitsForApprovalInASlowDeploy(t *testing.T) {
	f := newTemplateFixture(t)
	f.recordApprovers(true)
	f.deployPair("b", "paired")
	f.pointPodsAt("web-a")
	f.advance(bake)
	f.pointPodsAt("web-b")
	f.advance(2 * bake)
	f.expectCopy("web-b", "good")
	f.expectCount("Restarted", 0)
	f.rollOut("paired")
	f.require(f.runsOnly("paired"), "after the approval, want all pods on the change")
}

func TestSeedNeedsNoApproval(t *testing.T) {
	t.Run("without approvers", func(t *testing.T) {
		f := newTemplateFixture(t)
		f.recordApprovers(false)
		f.deployPair("b", "paired")
		f.advance(2 * bake)
		f.expectCopy("web-b", "paired")
	})
	t.Run("for a rollback", func(t *testing.T) {
		f := newTemplateFixture(t)
		f.recordApprovers(true)
		f.deployPair("b", "paired")
		f.advance(2 * bake)
		f.rollOut("paired")
		f.storeErr = errStoreDown
		f.deployPair("a", "good")
		f.advance(2 * bake)
		f.require(f.runsOnly("good"), "want all pods on the earlier content")
	})
}

func TestSeedAwaitsApprovalWithoutOldCopy(t *testing.T) {
	f := newTemplateFixture(t)
	f.recordApprovers(true)
	delete(f.objects, "ConfigMap/web-a")
	f.deployPair("b", "paired")
	f.advance(bake)
	f.require(f.objects["ConfigMap/web-b"] == nil && strings.Contains(f.ready(), "Roll the deploy back"),
		"want no copy, and the remedy")

	f.deployPair("a", "good")
	f.advance(bake)
	f.deployPair("b", "paired")
	f.advance(bake)
	f.expectCopy("web-b", "good")
}
