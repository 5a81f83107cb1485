package rollout

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestCanaryWithTwoRequestsCountsOnce(t *testing.T) {
	row := &readertable.Row{}
	canary := reader{row: row, hash: 40, selected: true}
	d := decider{rollout: &config.Rollout{}}
	d.readers = []reader{canary, {row: row, hash: 10}, {row: row, hash: 20}, {row: row, hash: 30}, canary}
	// 40 % of 4 programs rounds up to 2: the canary, and the program with the lowest hash.
	if got := d.cutFor(40); got != 11 {
		t.Errorf("got the cut %d, want 11", got)
	}
}
