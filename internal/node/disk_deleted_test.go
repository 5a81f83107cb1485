package node

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestMissingDataDirRefusesWrites(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.startAll()
	const key = "/v1/kv/pay/key"
	url := "http://" + c.at(0, 0) + key
	sendRequest(t, http.MethodPut, url, "kept")
	for i := range 3 {
		defer c.stop(i)
		c.await(i, 0, key, http.StatusOK, "kept")
	}
	move := func(from, to string) {
		for i := range 3 {
			if err := os.Rename(c.dir(i)+from, c.dir(i)+to); err != nil {
				t.Fatal(err)
			}
		}
	}
	move("", ".moved")
	if status, body := sendRequest(t, http.MethodPut, url, "lost"); status < http.StatusInternalServerError {
		t.Errorf("PUT before the nodes notice: got %d %s, want a failure", status, body)
	}
	c.await(0, 0, "/v1/cluster", http.StatusOK, replicator.DataDirDeletedCause)
	status, body := sendRequest(t, http.MethodPut, url, "lost")
	if status != http.StatusServiceUnavailable || !strings.Contains(body, "conclave backup") {
		t.Errorf("PUT: got %d %s, want 503 with the remedy", status, body)
	}
	c.await(0, 0, key+"?consistency=local", http.StatusOK, "kept")
	move(".moved", "")
	for i := range 3 {
		c.await(i, 2, "/quorumz", http.StatusOK, "")
	}
}
