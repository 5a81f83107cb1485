package configexport

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// newLeftoverFixture returns a new export whose pods have started on the copy of an earlier installation.
func newLeftoverFixture(t *testing.T, stable string) *copyFixture {
	f := newCopyFixture(t)
	retain(f.fixture)
	f.advance(tick)
	f.redeploy(stable, "better")
	f.step()
	f.step()
	f.require(f.runsOnly("good"), "want the new pods on the leftover")
	return f
}

func TestSeedRestartNeedsNoRelease(t *testing.T) {
	f := newLeftoverFixture(t, noKeys)
	f.hasNoRelease = true
	f.advance(2 * bake)
	f.require(f.runsOnly("better"), "want all pods on the original's content")
	f.require(strings.HasPrefix(f.ready(), "SourceEmpty"), "want Ready to name the missing release")
	f.hasNoRelease = false
	f.restoreStore()
	f.expect("better")
	f.expectCount("Restarted", 1)
}

func TestSeedRestartKeepsExportUnready(t *testing.T) {
	f := newLeftoverFixture(t, "better")
	for range 2 * bake / tick {
		f.sync()
		runsLeftover := strings.Contains(strings.Join(f.modes(), " "), "good")
		f.require(!runsLeftover || !strings.HasPrefix(f.ready(), "Synced"), "want no Synced while a pod runs the leftover")
		f.step()
	}
	f.expect("better")
}

func TestSeedRestartKeepsExportUnreadyInOutage(t *testing.T) {
	f := newLeftoverFixture(t, "better")
	for steps := 0; !strings.Contains(f.ready(), "pods from before its restart"); steps++ {
		f.require(steps < 20, "want the export to wait for the restart")
		f.sync()
		f.now = f.now.Add(tick)
	}
	f.sync() // This restarts the Deployment.
	f.storeErr = errStoreDown
	for range 3 {
		f.now = f.now.Add(tick)
		f.sync()
		f.require(f.runsOnly("good"), "want the pods still on the leftover")
		f.require(strings.HasPrefix(f.ready(), "StoreUnavailable"), "want no Ready while a pod runs the leftover")
	}
	f.advance(2 * bake)
	f.expect("better")
}

func TestSeedRestartIgnoresOthersPods(t *testing.T) {
	f := newLeftoverFixture(t, "better")
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: "migrate"}}
	f.add(job)
	f.addPod(job, &f.deployment().Spec.Template, "0") // It has the Deployment's labels.
	f.advance(2 * bake)
	f.require(strings.HasPrefix(f.ready(), "Synced"), "want Synced, although the Job's pod has no restart annotation")
}
