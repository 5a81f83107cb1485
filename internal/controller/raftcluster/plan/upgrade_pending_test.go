package plan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestPendingUpgradeDelaysFeatureLevel(t *testing.T) {
	w := outdatedWorld(t, "prod/first")
	store := fixture.Store()
	for _, report := range w.Reports {
		report.Status.Store = store
		report.Status.Capacity = &admin.Capacity{}
	}
	w.Cluster.Spec.Store.FeatureLevel = new(int64(10))
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionStoreConfigured, metav1.ConditionFalse, v1.ReasonSettingsPending)

	w.UpgradeSlots.Holders = nil
	w.run()
	w.expectImage(imageState{current: fixture.Image}, 3)
}

func TestPendingUpgradeOfFailingPods(t *testing.T) {
	all := []string{"cfg-0", "cfg-1", "cfg-2"}
	for name, test := range map[string]struct {
		reason   string
		pods     []string
		image    string
		restarts int
	}{
		"no pod can pull":  {"ImagePullBackOff", all, fixture.Image, 3},
		"all pods crash":   {"CrashLoopBackOff", all, fixture.Image, 3},
		"all pods restart": {"ContainerCreating", all, oldImage, 0},
		"one pod crashes":  {"CrashLoopBackOff", all[2:], oldImage, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := outdatedWorld(t, "prod/first")
			for _, pod := range test.pods {
				w.crash(pod, test.reason)
			}
			w.run()
			w.expectImage(imageState{current: test.image}, test.restarts)
		})
	}
}

func TestPendingUpgradeNamedWhileUnready(t *testing.T) {
	for cause, breakPod := range startFailures {
		t.Run(cause, func(t *testing.T) {
			w := outdatedWorld(t)
			breakPod(w, "cfg-2")
			w.run()
			w.expectMessage(v1.ConditionReady, cause, "set spec.image.reference")
		})
	}
}
