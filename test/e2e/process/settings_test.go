//go:build linux

package process

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestReleasedMembersApplyAutoSizedSettingsAndCleanup(t *testing.T) {
	tier.Long(t)
	released := releasedNode(t)
	c := newCluster(t, 3, tokenFile(t)...)
	current, old := c.nodes[0], c.nodes[1]
	current.args = append(current.args, "--memory-limit", "512MiB")
	old.program, c.nodes[2].program = released, released
	c.start()
	c.awaitReady()
	store, err := current.admin().ChangeStore(t.Context(), admin.StoreChange{})
	if err != nil || store.SettingsRevision != 1 || store.Warning != "" {
		t.Fatalf("the new store isn't fitted: %+v, %v", store, err)
	}
	var puts []string
	for i := range 64 {
		puts = append(puts, fmt.Sprintf(`{"op":"put","key":"k%d","text":"%s"}`, i, strings.Repeat("v", 2048)))
	}
	txn := `{"namespace":"test","then":[` + strings.Join(puts, ",") + "]}"
	for range 40 {
		await(t, "a transaction commits", func() error {
			response, err := http.Post("http://"+old.http+"/v1/txn", "application/json", strings.NewReader(txn))
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("status %d", response.StatusCode)
			}
			return nil
		})
	}
	await(t, "history is within its limit", func() error {
		c.makeLeader(current)
		store, err := current.admin().ChangeStore(t.Context(), admin.StoreChange{HistoryBytes: 1 << 20})
		if err == nil && store.HistoryUsedBytes > 1<<20 {
			return fmt.Errorf("it has %d bytes", store.HistoryUsedBytes)
		}
		return err
	})
	c.expectSameStateHash()
}
