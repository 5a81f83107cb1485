package configexport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// noKeys is the mode of a release, or of a ConfigMap, that has no keys.
const noKeys = "empty"

var errNoRelease = &store.Error{Code: store.CodeNoRelease, Outcome: store.Rejected, Title: "no release"}

func filesOfMode(mode string) files {
	if mode == noKeys {
		return files{}
	}
	return files{"mode": mode}
}

func (s *fixture) readChannel(context.Context) store.Channel { return store.Channel{Stable: s.stable} }

func (s *fixture) lastRollout(context.Context) store.Rollout {
	return store.Rollout{ID: s.id, State: store.RolloutState(s.result), Release: s.keys, Reason: "a check failed"}
}

// copyFixture is a fixture whose export has spec.copyOf, and whose releases may lack keys.
type copyFixture struct {
	*fixture
	clusterID string
	// storeErr is why the store can't be opened, or nil.
	storeErr error
	// hasNoRelease is set while the channel has no stable release, as when the store refuses the keys.
	hasNoRelease bool
	// withholdsCandidate is set if the running rollout doesn't select the export.
	withholdsCandidate bool
	// isRevert is set if the channel takes the candidate for a recent release.
	isRevert bool
	// approvers are the channel's approvers in the store.
	approvers []string
	// awaitsApproval is set if no reader may get the running rollout's candidate yet.
	awaitsApproval bool
	// history lists each new content that the operator has written to the copy.
	history []string
}

func newCopyFixture(t *testing.T) *copyFixture {
	f := &copyFixture{fixture: newFixture(t, "Deployment", ""), clusterID: "c1"}
	f.export().Spec.CopyOf = "original"
	f.commit("good")
	f.cluster.admit = func(old, object client.Object) error {
		if err := f.write(); err != nil {
			return err
		}
		isCopy := object != nil && keyOf(object) == "ConfigMap/web"
		if isCopy && (old == nil || filesOf(old).digest() != filesOf(object).digest()) {
			f.history = append(f.history, cmp.Or(filesOf(object)["mode"], noKeys))
		}
		return nil
	}
	return f
}

func (f *copyFixture) read(_ context.Context, release string) (content, error) {
	if f.hasNoRelease && release == "" {
		return content{}, errNoRelease
	}
	all := filesOfMode(cmp.Or(release, f.stable))
	return content{files: all, release: cmp.Or(release, f.stable), keyCounts: []int{len(all)}}, nil
}

func (f *copyFixture) readLiveKeys(ctx context.Context) (content, error) { return f.read(ctx, f.keys) }

func (f *copyFixture) report(ctx context.Context, v store.Verdict) (*store.Document, error) {
	if f.hasNoRelease {
		return nil, errNoRelease
	}
	reply, err := f.fixture.report(ctx, v)
	if err == nil {
		reply.Channel.Revert = f.isRevert
	}
	if err == nil && (f.withholdsCandidate || f.awaitsApproval) {
		reply.ETag, reply.Release, reply.Candidate = f.stable, f.stable, false
	}
	return reply, err
}

func (f *copyFixture) readChannel(ctx context.Context) store.Channel {
	channel := f.fixture.readChannel(ctx)
	channel.Policy.Approvers = f.approvers
	if f.hasNoRelease {
		channel.Stable = ""
	}
	return channel
}

func (f *copyFixture) lastRollout(ctx context.Context) store.Rollout {
	rollout := f.fixture.lastRollout(ctx)
	if f.candidate != "" {
		rollout.State, rollout.AwaitsApproval = store.RolloutRunning, f.awaitsApproval
	}
	return rollout
}

// commit writes the original and the live keys.
func (f *copyFixture) commit(mode string) {
	metadata := metav1.ObjectMeta{Name: "original", Labels: map[string]string{"team": "shop"}}
	f.add(&corev1.ConfigMap{ObjectMeta: metadata, Data: filesOfMode(mode)})
	f.keys = mode
}

func (f *copyFixture) sync() {
	driver := &configsync.Driver{Client: f.cluster, Live: f.cluster, Cache: f.cluster, Events: f}
	p := &reconciler{driver: driver, readers: &f.controller.readers, links: map[string]*storeLink{"web": {source: f}}}
	o := &observed{
		export: f.export().DeepCopy(), clusterID: f.clusterID,
		now: f.now, mayRestart: f.controller.mayRestart, period: 10 * time.Second,
	}
	if f.storeErr != nil { // As openStore leaves them.
		p.links["web"].source = nil
		o.storeErr, o.clusterID = f.storeErr, ""
	}
	_, _, err := p.sync(f.t.Context(), &group{exports: []*observed{o}})
	f.require(err == nil || f.now.Before(f.downUntil), fmt.Sprint("a pass failed: ", err))
}

func (f *copyFixture) advance(d time.Duration) {
	for end := f.now.Add(d); f.now.Before(end); f.now = f.now.Add(tick) {
		f.sync()
		f.step()
		f.stepLeader()
	}
}

// killPoints returns the values of killAt below count. The short tier takes only 0, which kills nothing, and the
// second write, which interrupts the operator's work.
func killPoints(count int) []int {
	var points []int
	for killAt := range count {
		points = append(points, killAt)
	}
	return tier.ShortSize([]int{0, 2}, points)
}

func (f *copyFixture) rollOut(mode string) {
	f.commit(mode)
	f.start(mode)
	f.advance(6 * bake)
}

func (f *copyFixture) dropOriginal() {
	delete(f.objects, "ConfigMap/original")
	f.start(noKeys)
	f.advance(6 * bake)
}

// redeploy replaces the export and the pods, and keeps the copy.
func (f *copyFixture) redeploy(stable, original string) {
	for _, pod := range all[*corev1.Pod](f.cluster) {
		delete(f.objects, keyOf(pod))
	}
	f.recreate()
	f.stable = stable
	f.commit(original)
}

// install is redeploy without a copy.
func (f *copyFixture) install(stable, original string) {
	delete(f.objects, "ConfigMap/web")
	delete(f.deployment().Labels, v1.LabelDigestPrefix+"web")
	f.redeploy(stable, original)
}

func (f *copyFixture) makeReferenceOptional() {
	f.deployment().Spec.Template.Spec.Containers[0].EnvFrom[0].ConfigMapRef.Optional = new(true)
}

func (f *copyFixture) expect(history ...string) {
	f.t.Helper()
	f.require(slices.Equal(f.history, history), fmt.Sprintf("the copy got %q, want %q", f.history, history))
	f.require(f.runsOnly(cmp.Or(f.shared(), noKeys)), "want all pods on the copy's content")
	f.require(strings.HasPrefix(f.ready(), "Synced") && f.candidate == "", "want Synced, and no running rollout")
}

func TestCopySeededFromOriginal(t *testing.T) {
	for _, stable := range []string{noKeys, "earlier"} {
		for _, killAt := range killPoints(6) {
			f := newCopyFixture(t)
			f.killAt, f.downtime = killAt, tick
			f.install(stable, "added")
			f.sync()
			f.now = f.now.Add(tick)
			f.advance(4 * bake)
			f.expect("added")
			f.require(f.export().Status.AwaitsRelease, "want awaitsRelease before the rollout")
			f.rollOut("added")
			f.expect("added")
			status := f.export().Status
			f.require(!status.AwaitsRelease && status.Untried == nil, "want no hold after the rollout")
			f.require(f.count("Restarted")+f.count("TrialStarted") == 0,
				fmt.Sprint("got ", f.events, ", want no restart or trial"))
		}
	}
}

// The store may refuse the keys, as for a schema or its quota, and the pods must start anyway.
func TestCopySeededWithoutLiveKeys(t *testing.T) {
	for _, liveKeys := range []string{noKeys, "earlier"} {
		f := newCopyFixture(t)
		f.install(liveKeys, "added")
		f.keys = liveKeys
		f.advance(4 * bake)
		f.expect("added")
		f.require(f.export().Status.AwaitsRelease, "want awaitsRelease, for which the ConfigSet waits")
		f.rollOut("better")
		f.expect("added", "better")
	}
}

func TestCopyReturnsToSeed(t *testing.T) {
	f := newCopyFixture(t)
	f.install(noKeys, "added")
	f.start(noKeys) // A rollout from before the ConfigMap was added.
	f.keys = "added"
	f.advance(4 * bake)
	f.expect("added")
	f.rollOut("outside")
	f.expect("added", "outside", "added")
	f.rollOut("better")
	f.expect("added", "outside", "added", "better")
}

func TestCopyOfEmptyOriginal(t *testing.T) {
	f := newCopyFixture(t)
	f.install(noKeys, noKeys)
	f.advance(bake)
	f.expect(noKeys)
	f.rollOut("outside")
	f.expect(noKeys, "outside", noKeys)
}

func TestCopyEmptiedByRollout(t *testing.T) {
	f := newCopyFixture(t)
	f.rollOut(noKeys)
	f.expect(noKeys)
	f.require(f.count("TrialStarted") == 1, "want a trial of the empty content")
}

func TestCopyOfPausedDeployment(t *testing.T) {
	f := newCopyFixture(t)
	f.deployment().Spec.Paused = true
	f.advance(bake)
	f.expect()
	f.require(strings.Contains(f.ready(), "because it is paused"), "want the pause named in Ready")
	_, reports := f.controller.readers.byExport.Load(client.ObjectKeyFromObject(f.export()))
	f.require(reports, "want reports during the pause")
	f.rollOut("better")
	f.require(len(f.history) == 0 && f.candidate == "better", "want the change to wait")
	f.deployment().Spec.Paused = false
	f.advance(6 * bake)
	f.expect("better")
	f.require(f.count("TrialStarted") == 1, "want a trial after the pause")
}

func TestCopyOfDroppedOriginal(t *testing.T) {
	f := newCopyFixture(t)
	f.dropOriginal()
	f.expect()
	f.require(f.result == "completed", "want the rollout completed")
	f.rollOut("outside")
	f.expect("outside", "good")
}

func TestCopyWithOptionalReference(t *testing.T) {
	f := newCopyFixture(t)
	f.makeReferenceOptional()
	f.install(noKeys, "added")
	delete(f.objects, "ConfigMap/original")
	f.keys = noKeys
	f.storeErr = errStoreDown
	f.advance(bake)
	f.require(f.runsOnly(noKeys), "want pods that didn't wait for the copy")
	f.storeErr = nil
	f.commit("added")
	f.advance(bake)
	f.expect("added")
	f.rollOut("added")
	f.dropOriginal()
	f.expect("added", noKeys)
}

func TestCopyLeftoverReplacedOnlyIfUnused(t *testing.T) {
	f := newCopyFixture(t)
	retain(f.fixture)
	f.advance(tick)
	f.recreate()
	f.stable = noKeys
	f.commit("crash")
	f.advance(bake)
	f.expect()
	f.redeploy(noKeys, "better")
	f.advance(bake)
	f.expect("better")
}

// The channel may make its first release before the export sees the keys.
func TestCopyLeftoverReplacedAfterFirstRelease(t *testing.T) {
	f := newCopyFixture(t)
	retain(f.fixture)
	f.advance(tick)
	f.redeploy("better", "better")
	f.sync()
	f.require(f.shared() == "better", fmt.Sprintf("the copy has %q after one pass, want better", f.shared()))
	f.advance(bake)
	f.expect("better")
}

// After a restore of the namespace, the export and the pods are new, and the original may hold a withdrawn change.
func TestCopyLeftoverIgnoresWithdrawnKeys(t *testing.T) {
	f := newCopyFixture(t)
	retain(f.fixture)
	f.advance(tick)
	f.redeploy("good", "crash")
	f.advance(bake)
	f.expect()
}

// newFilledCopyFixture returns a copy that was empty until a rollout filled it.
func newFilledCopyFixture(t *testing.T) *copyFixture {
	f := newCopyFixture(t)
	f.install(noKeys, noKeys)
	f.advance(bake)
	f.rollOut("filled")
	return f
}

func TestCopyNotEmptiedBySkippedCandidate(t *testing.T) {
	f := newFilledCopyFixture(t)
	f.start(noKeys) // The original was missing for a moment.
	f.advance(6 * bake)
	f.expect(noKeys, "filled")
}

func TestCopyEmptiedByUndo(t *testing.T) {
	f := newFilledCopyFixture(t)
	f.stable = noKeys
	f.result = string(store.RolloutUndone)
	f.advance(bake)
	f.expect(noKeys, "filled", noKeys)
}

func TestCopyDeletedAfterWithdrawal(t *testing.T) {
	f := newCopyFixture(t)
	f.rollOut("crash")
	delete(f.objects, "ConfigMap/web")
	f.advance(bake)
	f.expect("good")
}

func TestWithdrawalWarnsWorkloadOnce(t *testing.T) {
	f := newCopyFixture(t)
	expect := func(after string, want int) {
		t.Helper()
		if got := f.count("ConfigWithdrawn"); got != want {
			t.Fatalf("after %s: got %d events, want %d", after, got, want)
		}
	}
	f.rollOut("better")
	expect("a good change", 0)
	f.rollOut("crash")
	expect("a crash", 1)
	f.start("other")
	f.advance(4 * tick)
	f.end(string(store.RolloutWithdrawn))
	f.advance(bake)
	expect("a failed check", 2)
}

// The channel offers a workload without trial pods no candidate before the last step, unless it needs a rescue.
func TestCopyAsksForRescueBeforeOffer(t *testing.T) {
	for subPath, want := range map[string]store.StableVerdict{"mode": store.StableFailed, "other": store.StableWorked} {
		f := newCopyFixture(t)
		f.install(noKeys, noKeys)
		f.export().Spec.Rollout.TrialPods = new(int32(0))
		pod := &f.deployment().Spec.Template.Spec
		copied := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "web"}}
		pod.Volumes = []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{ConfigMap: copied}}}
		pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "config", SubPath: subPath}}
		f.advance(bake)
		f.commit("added")
		f.start("added")
		f.withholdsCandidate = true
		f.sync()
		got := f.verdict.Facts.Stable
		f.require(got == want, fmt.Sprintf("with subPath %s, the export reports stable=%s, want %s", subPath, got, want))
	}
}
