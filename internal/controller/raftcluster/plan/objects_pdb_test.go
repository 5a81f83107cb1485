package plan

import (
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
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

func TestPDBComesAndGoesWithItsMode(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.DisruptionBudget.Mode = new(v1.DisruptionBudgetDisabled)
	w.isolate("cfg-2")
	w.guard()
	w.expectSteps("delete PodDisruptionBudget cfg")
	w.Cluster.Spec.DisruptionBudget.Mode = nil // An older CRD has no such field.
	w.run()
	w.expectSteps("delete PodDisruptionBudget cfg", "apply PodDisruptionBudget cfg")
}

func TestForeignPDBConflictsOnlyWhenManaged(t *testing.T) {
	w := settledWorld(t, 3)
	w.budget().SetOwnerReferences(nil)
	w.budget().SetLabels(nil)
	if plan := w.run(); plan.Why.Reason != v1.ReasonNameConflict {
		t.Errorf("mode Managed: got %v, want a name conflict", plan.Why)
	}
	w.Cluster.Spec.DisruptionBudget.Mode = new(v1.DisruptionBudgetDisabled)
	if plan := w.run(); !plan.Settled {
		t.Errorf("mode Disabled: got %v, want a settled plan", plan.Why)
	}
	w.expectSteps()
}

func TestPDBProtectsUnreadyPodsOnlyOnceFormed(t *testing.T) {
	w := newWorld(t, 3)
	w.react = false
	w.guard()
	policy := w.budget().Spec.UnhealthyPodEvictionPolicy
	if policy == nil || *policy != policyv1.AlwaysAllow {
		t.Errorf("before the first leader: got the policy %v, want AlwaysAllow", policy)
	}
	w.expectEvictable("cfg-0 cfg-1 cfg-2")
	w.react = true
	w.elect()
	w.guard()
	if policy := w.budget().Spec.UnhealthyPodEvictionPolicy; policy != nil {
		t.Errorf("after the first leader: got the policy %s, want none", *policy)
	}
}

func TestRefusalNamesDisruptionBudget(t *testing.T) {
	w := settledWorld(t, 3)
	in := w.plan().input
	twoPods := in
	twoPods.Members = 2
	closed := in
	closed.Guard.Closed = true
	longError := errors.New(strings.Repeat("denied ", 500))
	for name, test := range map[string]struct {
		live    resources.Input
		refused Object
		want    bool
	}{
		"the budget":                         {in, resources.PodDisruptionBudget(in), true},
		"the StatefulSet":                    {in, resources.StatefulSet(in), false},
		"the StatefulSet of a closed budget": {closed, resources.StatefulSet(in), true},
		"a StatefulSet with no pod to spare": {in, resources.StatefulSet(twoPods), true},
		"a Service":                          {closed, resources.PeersService(in), false},
	} {
		w.apply(resources.PodDisruptionBudget(test.live))
		message := shorten(DescribeRefusal(w.Observed, test.refused, longError), messageBytesMax)
		if got := strings.Contains(message, "spec.disruptionBudget"); got != test.want {
			t.Errorf("%s: got %q, want it to name the field: %t", name, message, test.want)
		}
	}
}
