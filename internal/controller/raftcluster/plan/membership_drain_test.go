package plan

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// setServiceLabel labels a pod as the reconciler would.
func (w *world) setServiceLabel(name, component, since string) {
	pod := w.Pods[name].DeepCopy()
	pod.Labels[resources.LabelComponent] = component
	pod.Annotations = map[string]string{v1.AnnotationLeftService: since}
	if since == "" {
		pod.Annotations = nil
	}
	w.Pods[name] = pod
}

// shrink takes steps from five members towards three until one of a kind has been taken.
func shrink(t *testing.T, last func(Step) bool) *world {
	t.Helper()
	w := settledWorld(t, 5)
	w.Now = noon
	w.Cluster.Spec.Replicas = 3
	w.take(w.until(last))
	return w
}

func leaves(step Step) bool { _, ok := step.(LeaveService); return ok }

func TestScaleInDrainsTrafficFirst(t *testing.T) {
	w := shrink(t, leaves)
	w.setServiceLabel("cfg-4", resources.ComponentLeaving, noon.Format(time.RFC3339Nano))
	for _, after := range []time.Duration{0, serviceDrainTime - 1} {
		w.Now = noon.Add(after)
		if plan := Decide(w.Observed, fixture.Image); plan.Step != nil ||
			plan.Why.Reason != v1.ReasonScalingIn || plan.RequeueAfter > serviceDrainTime {
			t.Errorf("after %v: %+v, %v; looks again in %v", after, plan.Step, plan.Why, plan.RequeueAfter)
		}
	}
	w.Now = noon.Add(-time.Hour) // a clock that was wrong
	if plan := Decide(w.Observed, fixture.Image); !leaves(plan.Step) {
		t.Errorf("with a pod that left in an hour: %+v, %v", plan.Step, plan.Why)
	}
	w.Now = noon.Add(serviceDrainTime)
	pdb := Decide(w.Observed, fixture.Image)
	if apply, ok := pdb.Step.(ApplyObjects); !ok || len(apply.Objects) != 1 ||
		Describe(apply.Objects[0]) != "PodDisruptionBudget cfg" {
		t.Errorf("after %v, the disruption budget first: %+v, %v", serviceDrainTime, pdb.Step, pdb.Why)
	}
	w.take(pdb)
	plan := Decide(w.Observed, fixture.Image)
	if write, ok := plan.Step.(WriteOperation); !ok || write.Operation.Step != v1.StepRemoveMember {
		t.Errorf("then: %+v, %v", plan.Step, plan.Why)
	}
}

func TestScaleInDrainsRecreatedPod(t *testing.T) {
	w := shrink(t, leaves)
	w.startPod("cfg-4")
	w.elect()
	if plan := Decide(w.Observed, fixture.Image); !leaves(plan.Step) {
		t.Errorf("the next step is %+v, %v", plan.Step, plan.Why)
	}
}

func TestRevertedScaleInRejoinsService(t *testing.T) {
	w := shrink(t, leaves)
	w.loseVolume("cfg-1") // its replacement comes first, and takes the journal
	w.take(w.until(isChange(admin.Remove)))
	if op := w.Cluster.Status.Operation; op == nil || op.Type != v1.OperationReplace {
		t.Fatalf("status.operation = %+v", op)
	}
	w.Cluster.Spec.Replicas = 5
	w.expectMembers(w.run(), 5)
	if strings.Contains(w.memberSteps(), "remove cfg-4") {
		t.Errorf("cfg-4 stays, and yet: %s", w.memberSteps())
	}
	if pod := w.Pods["cfg-4"]; pod.Labels[resources.LabelComponent] != resources.ComponentNode ||
		pod.Annotations[v1.AnnotationLeftService] != "" {
		t.Errorf("clients aren't led to cfg-4: %v, %v", pod.Labels, pod.Annotations)
	}
}

// Pods are in the Service from their start, by a label that they have always had.
func TestServiceForClientsSelectsNewPodsAndNoneThatLeaves(t *testing.T) {
	w := settledWorld(t, 1)
	service, _ := w.Owned[OwnedKey(&corev1.Service{}, "cfg")].(*corev1.Service)
	selector := labels.SelectorFromSet(service.Spec.Selector)
	pod := labels.Set(w.StatefulSet().Spec.Template.Labels)
	if !selector.Matches(pod) {
		t.Errorf("%v doesn't select %v", selector, pod)
	}
	pod[resources.LabelComponent] = resources.ComponentLeaving
	if selector.Matches(pod) {
		t.Errorf("%v selects %v", selector, pod)
	}
	if peers, _ := w.Owned[OwnedKey(&corev1.Service{},
		"cfg-peers")].(*corev1.Service); !labels.SelectorFromSet(peers.Spec.Selector).Matches(pod) {
		t.Error("the other members don't find one that leaves")
	}
}
