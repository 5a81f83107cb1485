package plan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/fixture"
)

func TestPendingUpgradeDelaysFeatureLevel(t *testing.T) {
	w := outdatedWorld(t, "prod/first")
	store := fixture.Store()
	for _, report := range w.Reports {
		report.Status.Store = store
		report.Status.Capacity = &admin.Capacity{}
	}
	w.Cluster.Spec.Store.FeatureLevel = new(int64(2))
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionStoreConfigured, metav1.ConditionFalse, v1.ReasonSettingsPending)

	w.UpgradeSlots.Holders = nil
	w.run()
	w.expectImage(imageState{current: fixture.Image}, 3)
}
