package plan

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/conclave-dev/conclave/internal/admin"
)

// expectReplacement lets cfg-1 be silent for an hour, and checks whether it loses its volume.
func (w *world) expectReplacement(want bool) {
	w.t.Helper()
	w.silent = map[string]int64{"cfg-1": 3_600_000}
	w.elect()
	w.run()
	removed, deleted := slices.Contains(w.steps, "remove cfg-1"), slices.Contains(w.steps, "delete data-cfg-1")
	if removed != want || deleted != want {
		w.t.Errorf("got steps %q, want a replacement: %v", w.steps, want)
	}
}

func TestReplacementSparesPodThatCannotStart(t *testing.T) {
	for cause, breakPod := range startFailures {
		t.Run(cause, func(t *testing.T) {
			w := settledAt(t, 3)
			w.claimOf("cfg-1").Spec.VolumeName = "pvc-1"
			breakPod(w, "cfg-1")
			w.expectReplacement(false)
		})
	}
}

func TestReplacementOfUnschedulablePod(t *testing.T) {
	const pinned = "2 node(s) didn't match PersistentVolume's node affinity"
	for _, test := range []struct {
		reasons            string
		nodeLost, replaced bool
	}{
		{pinned, false, true},
		{"2 node(s) had volume node affinity conflict", false, true},
		{"1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, " + pinned, false, true},
		{"1 node(s) had untolerated taint(s), " + pinned, true, true},
		{"1 node(s) had untolerated taint(s), " + pinned, false, false},
		{"1 node(s) didn't match Pod's node affinity/selector, " + pinned, false, false},
		{"1 node(s) didn't match pod anti-affinity rules, " + pinned, false, false},
		{"1 node(s) were unschedulable, " + pinned, true, false},
		{"1 Insufficient memory, " + pinned, true, false},
		{"3 node(s) had untolerated taint(s)", true, false},
		{"a custom scheduler's text", true, false},
	} {
		t.Run(test.reasons, func(t *testing.T) {
			w := settledAt(t, 3)
			w.StrandedVolumes = map[string]bool{"cfg-1": test.nodeLost}
			w.unschedule("cfg-1", test.reasons)
			w.expectReplacement(test.replaced)
		})
	}
}

func TestReplacementOfScheduledPod(t *testing.T) {
	for name, test := range map[string]struct {
		breakPod func(*world)
		replaced bool
	}{
		"the volume doesn't attach": {func(w *world) {
			w.crash("cfg-1", "ContainerCreating")
			w.claimOf("cfg-1").Spec.VolumeName = "pvc-1"
			w.Warnings = map[string]string{"cfg-1": `AttachVolume.Attach failed for volume "pvc-1" : not found`}
		}, true},
		"it has just started after a correction": {func(w *world) {
			w.unready("cfg-1")
			w.Pods["cfg-1"].Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(w.Now)
		}, false},
		"a new label cuts it off": {func(w *world) {
			w.Cluster.Spec.Pod.Labels = map[string]string{"network": "typo"}
			w.runBreaking((*world).unready, "cfg-1")
		}, false},
		"a new image calls its data corrupt": {func(w *world) {
			w.Cluster.Spec.Image.Reference = "other"
			w.runBreaking(func(w *world, name string) { w.setExited(name, admin.ExitDamaged, "Error", 3) }, "cfg-1")
		}, false},
		"it has another cluster's volume": {func(w *world) {
			w.crashWithMessage("cfg-1", "Error", "node: data directory /var/lib/conclave belongs to cluster a, not to b")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledAt(t, 3)
			test.breakPod(w)
			w.expectReplacement(test.replaced)
		})
	}
}
