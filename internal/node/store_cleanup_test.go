package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func TestAnIdleStorePrunesHistoryToALoweredLimit(t *testing.T) {
	c := newMixedCluster(t)
	c.startAll()
	var puts []string
	for i := range 64 {
		puts = append(puts, fmt.Sprintf(`{"op":"put","key":"k%d","text":"%s"}`, i, strings.Repeat("v", 2048)))
	}
	for range 30 {
		c.call(0, http.MethodPost, "/v1/txn", `{"namespace":"test","then":[`+strings.Join(puts, ",")+"]}", http.StatusOK)
	}
	if used := c.store(0).HistoryUsedBytes; used < 3<<20 {
		t.Fatalf("history has only %d bytes", used)
	}
	c.set(0, admin.StoreChange{HistoryBytes: 1 << 20})
	for i := range 3 {
		c.awaitStatus(i, "prunes", func(s *admin.Status) bool { return s.Store.HistoryUsedBytes <= 1<<20 })
	}
	if header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK); header.Get("Conclave-Revision") != "31" {
		t.Errorf("31 writes end at revision %s", header.Get("Conclave-Revision"))
	}
}
