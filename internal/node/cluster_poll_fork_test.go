package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestSurveyNamesForkedMemberAndBackup(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.restoreSkewed("lost")
	c.editOptions = func(_ int, o *Options) {
		// Hash comparisons must not repair the member before it has saved its backup.
		o.hashPeriod = 10 * time.Millisecond
		o.ElectionTimeoutMin = time.Second
		o.ElectionTimeoutMax = 2 * time.Second
	}
	for i := range 2 {
		c.start(i)
		defer c.stop(i)
	}
	c.await(0, 2, "/readyz", http.StatusOK, "")
	for range 10 {
		c.put(0, "key", "right")
	}
	// The fork lasts while the leader can't write a snapshot.
	allowSnapshots := c.blockSnapshots(c.leader())
	c.start(2)
	defer c.stop(2)
	c.await(0, 0, "/v1/cluster?survey=1", http.StatusOK, `"forked":true,"forkBackups"`)
	allowSnapshots()
	c.awaitRepair(2)
	path := c.status(2).ForkBackups[0]
	wantForkBackupValue(t, path, "", "lost")
	c.await(0, 0, "/v1/cluster?survey=1", http.StatusOK, fmt.Sprintf(`"forkBackups":[%q]`, path))
}
