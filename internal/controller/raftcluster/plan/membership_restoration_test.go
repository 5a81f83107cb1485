package plan

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// restoreLabel gives a pod its normal label now, as the reconciler would.
func (w *world) restoreLabel(name string) {
	pod := w.Pods[name]
	pod.Labels[resources.LabelComponent] = resources.ComponentNode
	delete(pod.Annotations, v1.AnnotationLeftService)
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, resources.AnnotationLabelRestored, w.Now.Format(time.RFC3339Nano))
}

// cutOff makes a Ready pod unreachable for the operator and the other members. It returns the function that
// ends that.
func (w *world) cutOff(name string) (reconnect func()) {
	report := w.Reports[name]
	w.Reports[name] = Report{Err: errNoAnswer}
	w.elect()
	return func() {
		w.Reports[name] = report
		w.elect()
	}
}

// awaitingRestoration returns a cluster whose replacement of the excluded cfg-1 waits.
func awaitingRestoration(t *testing.T) (w *world, reconnect func()) {
	t.Helper()
	w = settledAt(t, 3)
	pod := w.Pods["cfg-1"]
	pod.Labels[resources.LabelComponent] = resources.ComponentSilent
	pod.Annotations = map[string]string{v1.AnnotationSilentSince: w.Now.Add(-time.Hour).Format(time.RFC3339Nano)}
	reconnect = w.cutOff("cfg-1")
	w.expectReplacement(false)
	if !AwaitsReplacement(w.Cluster, pod) {
		t.Fatalf("status.operation = %+v, want the removal of cfg-1", w.Cluster.Status.Operation)
	}
	return w, reconnect
}

func TestReplacementFollowsFailedRestoration(t *testing.T) {
	w, _ := awaitingRestoration(t)
	w.restoreLabel("cfg-1")
	w.Now = w.Now.Add(RestorationBeforeReplacement - 1)
	w.expectReplacement(false)
	w.Now = w.Now.Add(1)
	w.expectReplacement(true)
}

func TestReplacementIgnoresEndedRestoration(t *testing.T) {
	w, _ := awaitingRestoration(t)
	w.restoreLabel("cfg-1")
	w.Pods["cfg-1"].Labels[resources.LabelComponent] = resources.ComponentSilent
	w.Now = w.Now.Add(time.Minute)
	w.expectReplacement(false)
}

func TestReplacementEndsIfRestorationHelps(t *testing.T) {
	w, reconnect := awaitingRestoration(t)
	w.restoreLabel("cfg-1")
	reconnect()
	w.Now = w.Now.Add(time.Minute)
	w.expectReplacement(false)
	if op := w.Cluster.Status.Operation; op != nil {
		t.Errorf("status.operation = %+v, want none", op)
	}
}

func TestReplacementWithoutVolumeNeedsNoRestoration(t *testing.T) {
	w, _ := awaitingRestoration(t)
	w.claimOf("cfg-1").DeletionTimestamp = new(metav1.NewTime(w.Now))
	w.run()
	if !slices.Contains(w.steps, "remove cfg-1") {
		t.Errorf("got steps %q, want the removal of cfg-1", w.steps)
	}
}

func TestScaleInSurvivesPolicyOnLabel(t *testing.T) {
	w := settledAt(t, 3)
	w.Cluster.Spec.Replicas = 1
	w.take(w.until(func(step Step) bool {
		leave, ok := step.(LeaveService)
		return ok && leave.Name == "cfg-1"
	}))
	reconnect := w.cutOff("cfg-1") // The quorum of the two voters needs it.
	label := func() string { return w.Pods["cfg-1"].Labels[resources.LabelComponent] }

	w.LeaderSeenLately = true
	w.run()
	if got := label(); got != resources.ComponentLeaving {
		t.Errorf("during an election: got the label %q, want %q", got, resources.ComponentLeaving)
	}
	w.LeaderSeenLately = false
	w.run()
	if got := label(); got != resources.ComponentNode {
		t.Fatalf("without a leader: got the label %q, want %q", got, resources.ComponentNode)
	}

	reconnect()
	w.take(w.until(func(step Step) bool {
		_, removes := step.(ChangeMembership)
		return removes || leaves(step)
	}))
	if steps := w.memberSteps(); !strings.Contains(steps, "remove cfg-1") {
		t.Errorf("got steps %q, want the removal of cfg-1 without another drain", steps)
	}
}

func TestScaleInDrainsAgainAfterRevertedRestoration(t *testing.T) {
	w := shrink(t, leaves)
	w.restoreLabel("cfg-4")
	w.Cluster.Spec.Replicas = 5
	w.expectMembers(w.run(), 5)

	w.Cluster.Spec.Replicas = 3
	next := w.until(func(step Step) bool {
		_, removes := step.(ChangeMembership)
		return removes || leaves(step)
	})
	if leave, ok := next.Step.(LeaveService); !ok || leave.Name != "cfg-4" {
		t.Errorf("got the step %+v, want the drain of cfg-4", next.Step)
	}
}
