package configexport

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// nameTemplate gives the original the annotation by which protect names the deployed template.
func (f *copyFixture) nameTemplate(hash string) {
	f.objects["ConfigMap/original"].SetAnnotations(map[string]string{v1.AnnotationTemplatePrefix + "web": hash})
}

func (f *copyFixture) expectStall(want bool) {
	f.t.Helper()
	open := f.export().Status.Delivery.Bake
	f.require((open.Failure != "") == want, "status.delivery.bake.failure is "+open.Failure+", want the opposite")
}

func TestBakeShowsProgress(t *testing.T) {
	f := newTemplateFixture(t)
	f.releasePair("b", "paired")
	f.advance(bake)
	f.expectDelivery(v1.DeliveryBaking, "new pods working, and 0 have worked for "+bake.String())
	f.require(configsync.IsUntried(&f.export().Status), "want the content to be untried during its bake")
	f.advance(2 * bake)
	f.require(!configsync.IsUntried(&f.export().Status), "want the content to be proven after its bake")
}

// TestFailedBakeReachesConfigSet runs the real controllers. Only values that were withdrawn before stall the ConfigSet.
func TestFailedBakeReachesConfigSet(t *testing.T) {
	for _, wasWithdrawn := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			r := newDeployRun(t)
			r.do("chart", copyPerTemplate, helmTool, "Deployment")
			r.do("deploy", "settings", "good-0", "v0", "v0")
			r.do("expect-delivery")
			if wasWithdrawn {
				r.do("deploy", "settings", "late-1", "v0", "v0")
				r.do("wait", 2*time.Minute)
			}
			r.do("deploy", "settings", "late-1", "v1", "v1")
			r.do("wait", 3*time.Minute)
			conditions := r.objects["ConfigSet/"+chartName].(*v1.ConfigSet).Status.Conditions
			isStalled := meta.IsStatusConditionTrue(conditions, v1.ConditionStalled)
			if r.verdict().Reason != v1.ReasonContentRejected || isStalled != wasWithdrawn {
				t.Errorf("the conditions are %+v, want ContentRejected, and Stalled %t", conditions, wasWithdrawn)
			}
			if got := r.eventCounts["ConfigSet "+v1.ReasonContentRejected]; got != 1 {
				t.Errorf("the ConfigSet has %d events of the failure, want 1", got)
			}
		})
	}
}

func TestUndoInOpenBakeFails(t *testing.T) {
	f := newTemplateFixture(t)
	f.releasePair("b", "paired")
	f.nameTemplate("b")
	f.pointPodsAt("web-a") // The deploy hasn't written the workload yet.
	f.advance(bake)
	f.expectDelivery(v1.DeliveryPending, "doesn't refer to the current copy")

	f.pointPodsAt("web-b")
	f.advance(2 * tick)
	f.pointPodsAt("web-a")
	f.advance(3 * bake)
	f.expectDelivery(v1.DeliveryFailed, "has left the copy")
	f.expectStall(true)

	f.pointPodsAt("web-b")
	f.advance(tick)
	f.expectStall(false)
	f.advance(3 * bake)
	f.expectDelivery(v1.DeliveryComplete, "")
}

func TestRenameInOpenBakeIsNoUndo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeployRun(t)
		r.do("chart", copyPerTemplate, "kubectl", "Deployment")
		r.do("deploy", "settings", "good-0", "v0", "v0")
		r.do("expect-delivery")
		r.do("deploy", "settings", "good-1", "v1", "v1")
		r.do("wait", 4*tick)
		r.do("deploy", "options", "good-1", "v1", "v1")
		r.do("expect-delivery")
		record := r.objects["ConfigExport/settings-a-live"].(*v1.ConfigExport).Status.Delivery
		if record.State == v1.DeliveryFailed {
			t.Errorf("the delivery of the old name has failed: %s", record.Message)
		}
	})
}

// kubectl apply leaves an export behind when a deploy removes the ConfigMap from its workload.
func TestAbandonedBakeHoldsNoDeploy(t *testing.T) {
	f := newTemplateFixture(t)
	f.releasePair("b", "crash")
	f.nameTemplate("b")
	f.advance(bake)
	f.commit("crash")
	f.pointPodsAt("web-a")
	f.advance(bake)
	f.expectDelivery(v1.DeliveryUnused, "")
}

func TestBakeLearnsNoLivenessLoop(t *testing.T) {
	for hasProbe, wantHabits := range map[bool]int{true: 0, false: 1} {
		f := newTemplateFixture(t)
		f.releasePair("b", "paired")
		f.advance(bake)
		for _, pod := range all[*corev1.Pod](f.cluster) {
			if hasProbe {
				pod.Spec.Containers[0].LivenessProbe = new(corev1.Probe)
			}
			app := &pod.Status.ContainerStatuses[0]
			pod.Spec.Containers[0].Name = app.Name
			app.RestartCount = 2
			app.State.Running.StartedAt.Time = f.now
			app.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
				StartedAt: metav1.NewTime(f.now.Add(-20 * time.Second)), FinishedAt: metav1.NewTime(f.now),
			}
		}
		f.advance(20 * time.Second)
		status := &f.export().Status
		if len(status.Rollout.Habits) != wantHabits || (status.Delivery.State == v1.DeliveryFailed) != hasProbe {
			t.Errorf("with a probe %t: the habits are %v and the state is %s, want %d habits, and Failed with a probe",
				hasProbe, status.Rollout.Habits, status.Delivery.State, wantHabits)
		}
	}
}

func TestRollbackKeepsPodsOfTheLastRestart(t *testing.T) {
	f := newTemplateFixture(t)
	f.rollOut("better")
	changed, err := time.Parse(time.RFC3339, f.objects["ConfigMap/web-a"].GetAnnotations()[exportmeta.ChangedAnnotation])
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range all[*corev1.Pod](f.cluster) {
		pod.CreationTimestamp.Time = changed
		pod.Status.ContainerStatuses[0].State.Running.StartedAt.Time = changed.Add(time.Second)
	}
	restarts := f.count("Restarted")
	f.deployPair("b", "better")
	f.sync() // The update stalls before it replaces a pod.
	f.deployPair("a", "better")
	f.advance(2 * bake)
	f.expectCount("Restarted", restarts)
	f.expectCount("TrialSkipped", 0)
}

func TestRollbackToProvenContentIsNotUntried(t *testing.T) {
	f := newTemplateFixture(t)
	f.releasePair("b", "paired")
	f.advance(3 * bake)
	f.releasePair("a", "good")
	f.advance(bake)
	f.expectCount("TrialSkipped", 1)
}

// TestBlockedStatefulSetIsReported runs the real controllers. A pod hangs on a value that came with its template.
func TestBlockedStatefulSetIsReported(t *testing.T) {
	for name, next := range map[string][]any{
		"rollback": {"settings", "good-0", "v0", "v0"},
		"fix":      {"settings", "good-2", "v2", "v2"},
	} {
		bubble.Test(t, func(t *testing.T) {
			r := newDeployRun(t)
			r.do("chart", copyPerTemplate, helmTool, "StatefulSet")
			r.do("deploy", "settings", "good-0", "v0", "v0")
			r.do("expect-delivery")
			r.do("deploy", "settings", "unready-1", "v1", "v1")
			r.do("wait", time.Minute)
			r.do("deploy", next...)
			r.do("wait", time.Minute)
			if got := r.verdict().Message; strings.Count(got, " delete pod ") != 1 {
				t.Errorf("%s: the verdict is %q, want the command to delete the pod once", name, got)
			}
			r.do("expect-delivery")
		})
	}
}
