package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestHistoryVersionsSurviveOtherChanges(t *testing.T) {
	if admin.NoHistoryVersions != config.NoHistoryVersions {
		t.Fatal("the constants of package admin differ from those of package config")
	}
	c := newMixedCluster(t)
	c.startAll()
	expect := func(after string, versions int64, isSet bool) {
		t.Helper()
		if got := c.store(0); got.HistoryVersions != versions || got.HistoryVersionsSet != isSet {
			t.Errorf("after %s, the store = %+v, want %d versions, set: %t", after, got, versions, isSet)
		}
		// Clients that were generated from a released OpenAPI document refuse the field.
		_, body := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK)
		if strings.Contains(body, "historyVersions") != isSet {
			t.Errorf("after %s, the settings = %s, want historyVersions: %t", after, body, isSet)
		}
	}
	expect("the start", 3, false)
	c.call(1, http.MethodPut, "/v1/settings", `{"historyVersions":0}`, http.StatusOK)
	expect("a write of 0", 0, true)
	c.call(1, http.MethodPut, "/v1/settings", `{"quotaBytes":8388608}`, http.StatusOK)
	expect("a write without the field", 0, true)
	c.set(2, admin.StoreChange{HistoryVersions: 5})
	c.set(2, admin.StoreChange{HistoryAgeMillis: 5000})
	expect("two changes by the operator", 5, true)
	c.call(1, http.MethodPut, "/v1/settings", `{"historyVersions":11}`, http.StatusBadRequest)
	c.call(1, http.MethodDelete, "/v1/settings", "", http.StatusNoContent)
	expect("a reset", 3, false)
}
