package plan

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// guard applies the eviction guard, as a pass does.
func (w *world) guard() {
	if pdb := GuardedPDB(w.Observed, w.run()); pdb != nil {
		w.apply(pdb)
	}
}

// isolate leaves pods Ready while their members reach nobody.
func (w *world) isolate(names ...string) {
	for _, name := range names {
		w.Reports[name] = Report{Err: errNoAnswer}
	}
	w.elect()
}

// evictable lists the pods whose eviction Kubernetes would admit next.
func (w *world) evictable() []string {
	w.t.Helper()
	spec := w.budget().Spec
	selector, err := metav1.LabelSelectorAsSelector(spec.Selector)
	if err != nil {
		w.t.Fatal(err)
	}
	needed, err := intstr.GetScaledValueFromIntOrPercent(spec.MinAvailable, len(w.Pods), true)
	if err != nil {
		w.t.Fatal(err)
	}
	selected := func(name string) bool {
		return selector.Matches(labels.Set{v1.LabelCluster: "cfg", appsv1.StatefulSetPodNameLabel: name})
	}
	return slices.DeleteFunc(sortedNames(w.Pods), func(evicted string) bool {
		left := 0
		for name, pod := range w.Pods {
			if name != evicted && selected(name) && PodReady(pod) {
				left++
			}
		}
		return selected(evicted) && left < needed
	})
}

func (w *world) expectEvictable(want string) {
	w.t.Helper()
	if got := strings.Join(w.evictable(), " "); got != want {
		w.t.Errorf("evictable pods: %q, want %q", got, want)
	}
}

func TestPDBBlocksUntilEvictedVoterReturns(t *testing.T) {
	w := settledWorld(t, 3)
	w.guard()
	w.expectSteps()
	w.unready("cfg-2")
	w.guard()
	w.Pods["cfg-2"].Status.Conditions[0].Status = corev1.ConditionTrue
	w.expectEvictable("cfg-2") // before the operator has seen the pod turn Ready
	w.guard()
	w.expectEvictable("cfg-2")
	w.startPod("cfg-2")
	w.elect()
	w.guard()
	w.expectEvictable("cfg-0 cfg-1 cfg-2")
	w.expectSteps("apply PodDisruptionBudget cfg", "apply PodDisruptionBudget cfg")
}

func TestBudgetAdmitsOnlyEvictionsThatKeepTheQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		replicas int32
		breakIt  func(*world)
		want     string
	}{
		"one of three isolated": {3, func(w *world) { w.isolate("cfg-0") }, "cfg-0"},
		"one of five isolated":  {5, func(w *world) { w.isolate("cfg-1") }, "cfg-0 cfg-1 cfg-2 cfg-3 cfg-4"},
		"two of five isolated":  {5, func(w *world) { w.isolate("cfg-1", "cfg-3") }, "cfg-1 cfg-3"},
		"one disk full":         {3, func(w *world) { w.Reports["cfg-1"].Status.Space = spaceFull }, "cfg-1"},
		"two disks stalled": {3, func(w *world) {
			w.Reports["cfg-1"].Status.Stalled, w.Reports["cfg-2"].Status.Stalled = true, true
		}, ""},
		"joint membership": {3, func(w *world) { w.isolate("cfg-2"); w.Reports["cfg-0"].Status.Joint = true }, ""},
		"all Ready without a leader": {3, func(w *world) {
			for _, report := range w.Reports {
				report.Status.Role, report.Status.Leader = "Follower", ""
			}
		}, ""},
		"an invalid spec": {3, func(w *world) { w.Cluster.Spec.Replicas = 4; w.isolate("cfg-2") }, "cfg-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, test.replicas)
			test.breakIt(w)
			w.guard()
			w.guard()
			w.expectEvictable(test.want)
			w.expectSteps("apply PodDisruptionBudget cfg")
		})
	}
}

func TestEvictionGuardDroppedWhenOperatorIsIsolated(t *testing.T) {
	w := settledWorld(t, 3)
	w.isolate("cfg-2")
	w.guard()
	w.isolate("cfg-0", "cfg-1")
	w.LeaderSeenLately = true
	w.guard()
	w.expectEvictable("cfg-2")
	w.LeaderSeenLately = false
	w.guard()
	w.expectEvictable("cfg-0 cfg-1 cfg-2")
}

func TestPausedClusterKeepsItsBudget(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.isolate("cfg-2")
	w.guard()
	w.expectSteps()
}
