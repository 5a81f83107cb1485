package node

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
)

func TestEveryNodeDescribesEveryMember(t *testing.T) {
	c := newMixedCluster(t)
	c.memory = [5]int64{1 << 30, 2 << 30, 3 << 30}
	versions, alter := []string{"v1", "v2", "v3"}, c.editOptions
	c.editOptions = func(i int, o *Options) {
		alter(i, o)
		o.Version = versions[i]
	}
	c.startAll()
	c.put(0, "key", "value")
	await := func(node, down int) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(testPollInterval) {
			_, body := sendRequest(t, http.MethodGet, "http://"+c.at(node, 0)+"/v1/cluster", "")
			var status httpapi.ClusterStatus
			complete := json.Unmarshal([]byte(body), &status) == nil && len(status.Members) == 3
			for i, m := range status.Members {
				complete = complete && m.Reachable != nil && *m.Reachable == (i != down) &&
					m.Version == versions[i] && (i == down || m.AppliedIndex == status.CommitIndex) &&
					m.MemoryBytes > 0 && m.MemoryLimitBytes == c.memory[i] && m.DiskBytes > 0 && m.DiskBytes <= m.DiskLimitBytes
			}
			if complete {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("node %d, with node %d down, answers %s", node, down, body)
			}
		}
	}
	for node := range 3 {
		await(node, -1)
	}
	c.down(2)
	await(0, 2)
	await(1, 2)
	c.restart(2, 4<<30, 0)
	await(0, -1)
}

func TestASurveyOnRequestFindsAStoppedMemberAtOnce(t *testing.T) {
	c := newTestCluster(t)
	c.editOptions = func(_ int, o *Options) { o.statusPollInterval = time.Hour }
	c.startAll()
	defer c.stop(0)
	defer c.stop(1)
	c.await(0, 0, "/v1/cluster?survey=1", http.StatusOK, `"reachable":true`)
	c.stop(2)
	_, body := sendRequest(t, http.MethodGet, "http://"+c.at(0, 0)+"/v1/cluster?survey=1", "")
	var status httpapi.ClusterStatus
	if json.Unmarshal([]byte(body), &status) != nil || len(status.Members) != 3 ||
		status.Members[2].Reachable == nil || *status.Members[2].Reachable {
		t.Errorf("after the third member has stopped, the first answers %s", body)
	}
}
