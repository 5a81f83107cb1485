package plan

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestRequestIsLoweredOnlyAfterTheProvisionerRefusedIt(t *testing.T) {
	w := settledWorld(t, 3)
	resize := func(size string) Plan { w.Cluster.Spec.Storage.Size = *fixture.Quantity(size); return w.run() }
	resize("1Pi")
	resize("2Gi")
	w.expectSteps("expand data-cfg-0")
	fixture.RefuseResize(w.Claims["data-cfg-0"])
	if plan := resize("1Gi"); !plan.Settled {
		t.Errorf("back at the first size: %v", plan.Why)
	}
	resize("2Gi")
	w.expectSteps("expand data-cfg-0", "expand data-cfg-0")
}
