package configexport

import (
	"errors"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/test/harness/kubesim"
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
	f.add(kubesim.NewPod(job, &f.deployment().Spec.Template)) // It has the Deployment's labels.
	f.advance(2 * bake)
	f.require(strings.HasPrefix(f.ready(), "Synced"), "want Synced, although the Job's pod has no restart annotation")
}

func TestRefusedSeedRestartIsRetriedInOutage(t *testing.T) {
	f := newTemplateFixture(t)
	f.rollOut("later")
	f.deployPair("b", "later")
	f.advance(2 * bake)
	restarts := f.count("Restarted")
	admit := f.cluster.admit
	f.cluster.admit = func(old, object client.Object) error {
		if object != nil && keyOf(object) == f.workload {
			return errors.New("a webhook denies the patch")
		}
		return admit(old, object)
	}
	f.storeErr = errStoreDown
	f.deployPair("a", "good")
	f.step() // A pod starts before the operator acts.
	f.advance(bake)
	f.require(strings.HasPrefix(f.ready(), "RestartFailed"), "want Ready to name the refused restart")

	f.cluster.admit = admit
	f.advance(3 * bake)
	f.require(f.runsOnly("good"), "want all pods on the content of the rolled-back release")
	f.expectCount("Restarted", restarts+1)
}

// An init container may have rendered the copy's earlier content. A restart of the main container doesn't change that.
func TestReturningTemplateRestartsPodWithEarlierInitContainer(t *testing.T) {
	for name, c := range map[string]struct {
		afterChange  time.Duration
		mount        string
		wantRestarts int
	}{
		"before the change":      {-time.Minute, "config", 1},
		"during the change":      {2 * time.Second, "config", 1},
		"after the change":       {time.Minute, "config", 0},
		"it doesn't read a copy": {-time.Minute, "scratch", 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTemplateFixture(t)
			f.advance(5 * time.Minute)
			changed := f.now.Add(-2 * time.Minute)
			f.objects["ConfigMap/web-a"].GetAnnotations()[exportmeta.ChangedAnnotation] = sortableTime(changed)
			for _, pod := range all[*corev1.Pod](f.cluster) {
				addFinishedInitContainer(pod, c.mount, changed.Add(c.afterChange))
				pod.Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(f.now)
			}
			f.deployPair("b", "good")
			f.sync() // The update stalls before it replaces a pod.
			f.deployPair("a", "good")
			f.advance(2 * bake)
			f.expectCount("Restarted", c.wantRestarts)
		})
	}
}

// addFinishedInitContainer adds the volume "config" with the copy web-a, and an init container that mounts a volume.
func addFinishedInitContainer(pod *corev1.Pod, mount string, started time.Time) {
	source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "web-a"}}
	pod.Spec.Volumes = []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{ConfigMap: source}}}
	pod.Spec.InitContainers = []corev1.Container{{Name: "render", VolumeMounts: []corev1.VolumeMount{{Name: mount}}}}
	state := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{StartedAt: metav1.NewTime(started)}}
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "render", State: state}}
}
