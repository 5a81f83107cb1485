package plan

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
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

// expectLaterReplacement is expectReplacement after cfg-1 has stayed as it is for afterSeconds.
func (w *world) expectLaterReplacement(want bool) {
	w.t.Helper()
	w.run()
	w.Now = w.Now.Add(replaceAfter)
	w.expectReplacement(want)
}

func TestReplacementSparesPodThatCannotStart(t *testing.T) {
	for cause, breakPod := range startFailures {
		t.Run(cause, func(t *testing.T) {
			w := settledAt(t, 3)
			w.claimOf("cfg-1").Spec.VolumeName = "pvc-1"
			breakPod(w, "cfg-1")
			w.expectLaterReplacement(false)
		})
	}
}

const volumeConflict = "2 node(s) didn't match PersistentVolume's node affinity"

// setPendingVolume binds the PVC of cfg-1 to a volume.
func (w *world) setPendingVolume(volume PendingVolume) {
	w.claimOf("cfg-1").Spec.VolumeName = "pvc-1"
	w.PendingVolumes = PendingVolumes{"pvc-1": volume}
}

func TestReplacementOfUnschedulablePod(t *testing.T) {
	for reasons, namesOnlyVolume := range map[string]bool{
		volumeConflict: true,
		"2 node(s) had volume node affinity conflict":                                           true,
		"1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, " + volumeConflict: true,
		"1 node(s) had untolerated taint(s), " + volumeConflict:                                 false,
		"1 node(s) didn't match Pod's node affinity/selector, " + volumeConflict:                false,
		"1 node(s) didn't match pod anti-affinity rules, " + volumeConflict:                     false,
		"1 node(s) were unschedulable, " + volumeConflict:                                       false,
		"1 Insufficient memory, " + volumeConflict:                                              false,
		"3 node(s) had untolerated taint(s)":                                                    false,
		"3 Insufficient memory":                                                                 false,
		"a custom scheduler's text":                                                             false,
	} {
		allNodesFull := strings.Contains(reasons, "Insufficient") && !strings.Contains(reasons, volumeConflict)
		for name, test := range map[string]struct {
			volume   PendingVolume
			replaced bool
		}{
			"a node is left":    {PendingVolume{}, false},
			"no node fits":      {PendingVolume{Stranded: true}, false},
			"another node fits": {PendingVolume{Stranded: true, SuccessorFits: true}, !allNodesFull},
			"no permission":     {PendingVolume{NodesUnknown: true}, false},
		} {
			t.Run(name+"/"+reasons, func(t *testing.T) {
				w := settledAt(t, 3)
				w.setPendingVolume(test.volume)
				w.unschedule("cfg-1", reasons)
				if got := IsRejectedOnlyForVolume(w.Pods["cfg-1"]); got != namesOnlyVolume {
					t.Errorf("IsRejectedOnlyForVolume() = %t, want %t", got, namesOnlyVolume)
				}
				if strings.Contains(reasons, volumeConflict) {
					w.expectMessage(v1.ConditionMembersReady, "its volume pvc-1")
				}
				w.expectLaterReplacement(test.replaced)
			})
		}
	}
}

func TestReplacementSparesStrandedVolumeIfNewTemplateFitsNoNode(t *testing.T) {
	for reasons, replaced := range map[string]bool{
		"3 node(s) had untolerated taint(s)":       false,
		"1 Insufficient memory, " + volumeConflict: true,
	} {
		w := settledAt(t, 3)
		w.Cluster.Spec.Pod.Labels = map[string]string{"new": "template"}
		w.runBreaking(func(w *world, name string) { w.unschedule(name, reasons) }, "cfg-1")
		w.setPendingVolume(PendingVolume{Stranded: true, SuccessorFits: true})
		w.expectLaterReplacement(replaced)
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
			w.Pods["cfg-1"].Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(w.Now.Add(replaceAfter))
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
			w.expectLaterReplacement(test.replaced)
		})
	}
}
