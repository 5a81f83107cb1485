package configexport

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// recordApprovers adds the export's ConfigChannel, whose status says whether the channel has approvers.
func (f *copyFixture) recordApprovers(hasApprovers bool) {
	channel := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Name: f.export().Spec.Source.Channel}}
	channel.Status.Rollout = &v1.ChannelRollout{Guarded: hasApprovers}
	if !f.hasNoRelease {
		channel.Status.Rollout.Stable = f.stable
	}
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

// newAddedFixture returns a new export without a copy, whose channel has approvers. stable is the export's mode in the
// stable release, and the original has the mode "added". hash is spec.templateHash.
func newAddedFixture(t *testing.T, hash, stable string) *copyFixture {
	f := newCopyFixture(t)
	f.install(stable, "added")
	f.deployPair(hash, "added")
	f.recordApprovers(true)
	return f
}

func TestFirstSeedWaitsForApproval(t *testing.T) {
	for _, hash := range []string{"", "a"} {
		f := newAddedFixture(t, hash, noKeys)
		name := trial.ObjectName(f.export())
		expectNoCopy := func(when, reason string) {
			t.Helper()
			f.advance(bake)
			f.require(f.objects["ConfigMap/"+name] == nil && strings.HasPrefix(f.ready(), reason) && !f.isDelivered(),
				when+", want no copy, and the reason "+reason)
		}
		expectNoCopy("before the rollout", "AwaitingApproval")
		f.start("earlier")
		f.keys = "earlier"
		expectNoCopy("with other approved content", "AwaitingApproval")
		f.start("added")
		f.awaitsApproval = true
		expectNoCopy("before the approval", "AwaitingApproval")
		f.storeErr = errStoreDown
		expectNoCopy("in an outage", "StoreUnavailable")

		f.storeErr, f.awaitsApproval = nil, false
		f.advance(6 * bake)
		f.expectCopy(name, "added")
		f.require(f.runsOnly("added") && f.result == "completed" && f.isDelivered(), "want the approved content delivered")
		f.expectCount("Restarted", 0)
	}
}

// A new workload gets its own export of a ConfigMap that the stable release already has.
func TestFirstSeedTakesStableContent(t *testing.T) {
	for _, hash := range []string{"", "a"} {
		f := newAddedFixture(t, hash, "good")
		f.advance(2 * bake)
		f.require(f.runsOnly("good"), "want all pods on the approved content")
		f.rollOut("added")
		f.require(f.runsOnly("added") && f.count("TrialStarted") == 1, "after the approval, want a trial and the update")
	}
}

func TestFirstSeedNeedsNoApproval(t *testing.T) {
	for name, prepare := range map[string]func(*copyFixture){
		"without approvers": func(f *copyFixture) { f.recordApprovers(false) },
		"in a first install": func(f *copyFixture) {
			f.hasNoRelease = true
			f.recordApprovers(true)
		},
		"for an empty ConfigMap": func(f *copyFixture) { f.commit(noKeys) },
		"for the rollback of a rename": func(f *copyFixture) {
			f.stable = "added"
			f.advance(bake)
			f.redeploy(noKeys, "added")
			f.storeErr = errStoreDown
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAddedFixture(t, "a", noKeys)
			prepare(f)
			f.advance(bake)
			f.require(f.runsOnly(f.keys) && f.export().Status.Digest != "", "want the seed, and all pods on it")
		})
	}
}

// A reinstalled chart's ConfigChannel has no status at first, and may even arrive after the export.
func TestFirstSeedAsksStoreForApprovers(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*copyFixture)
		want    string
	}{
		"with approvers":              {func(*copyFixture) {}, "good"},
		"without the ConfigChannel":   {func(f *copyFixture) { delete(f.objects, "ConfigChannel/live") }, "good"},
		"without approvers":           {func(f *copyFixture) { f.approvers = nil }, "added"},
		"without a release":           {func(f *copyFixture) { f.hasNoRelease = true }, "added"},
		"in a first install's outage": {func(f *copyFixture) { f.approvers, f.storeErr = nil, errStoreDown }, "added"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAddedFixture(t, "a", "good")
			f.objects["ConfigChannel/live"].(*v1.ConfigChannel).Status.Rollout = nil
			f.approvers = []string{"token:reviewer"}
			c.prepare(f)
			f.advance(bake)
			f.expectCopy("web-a", c.want)
		})
	}
}
