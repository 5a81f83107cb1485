package httpapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
)

const purgePay = "/v1/purge/pay"

func purgeOf(namespace string) request {
	return as(adminToken, request{method: "POST", target: "/v1/purge/" + namespace})
}

// purgeCases returns the cases that are specific to purges and history usage.
func purgeCases() []statusCase {
	disks := func(_ *config.StoreOptions, o *httpapi.Options) {
		o.Disks = func(context.Context, uint64) ([]httpapi.PurgedDisk, error) {
			return []httpapi.PurgedDisk{{Name: "a", State: httpapi.DiskLeftovers, Detail: "delete log.damaged-1"}}, nil
		}
	}
	return slices.Concat([]statusCase{
		{name: "purge", request: purgeOf("pay"), status: 200, prepare: withChannel},
		{name: "no purge yet", request: as(adminToken, getOf(purgePay)), status: 200},
		{
			name:    "disks",
			request: as(adminToken, getOf(purgePay)),
			status:  200,
			options: disks,
			prepare: func(a *api) { withChannel(a); a.do(purgeOf("pay")) },
		},
		{name: "shares", request: getOf("/v1/usage?history=1"), status: 200},
		{name: "share", request: getOf("/v1/usage/pay?history=1"), status: 200},
	},
		errorCases(400, "invalid_namespace", purgeOf("Pay"), as(adminToken, getOf("/v1/purge/Pay"))),
		errorCases(400, "malformed", getOf("/v1/usage?history=2"), getOf("/v1/usage/pay?history=2")))
}

func TestAFloodLeavesEveryRouteToAnotherNamespacesHistory(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/settings", `{"historyBytes":1048576}`)).want(t, 200, "")
	a.do(request{method: "PUT", target: "/v1/kv/pay/db", body: "1"})
	good := a.store.Revision()
	a.do(request{method: "PUT", target: "/v1/kv/pay/db", body: "2"})
	for range 5 {
		a.do(request{method: "PUT", target: "/v1/kv/noisy/db", body: strings.Repeat("v", 500_000)})
	}
	expect := func(namespace string, status int) {
		t.Helper()
		for _, target := range []string{
			"kv/%s/db?revision=%d", "keys/%s?revision=%d", "render/%s?revision=%d",
			"diff/%s?from=%d", "diff/%s?from=%d&to=%[2]d",
		} {
			a.do(getOf("/v1/"+fmt.Sprintf(target, namespace, good))).want(t, status, "-")
		}
		a.do(jsonPost(fmt.Sprint("/v1/batch?revision=", good),
			`{"items":[{"namespace":"shop","key":"a"},{"namespace":"`+namespace+`","key":"db"}]}`)).want(t, status, "-")
		a.do(jsonPost("/v1/rollback/"+namespace+"?dry-run=1", fmt.Sprintf(`{"to":%d}`, good))).want(t, status, "-")
	}
	expect("pay", 200)
	expect("noisy", 410)
	a.do(purgeOf("pay")).want(t, 200, fmt.Sprintf(`{"revision":%d,"floor":%d}`, good+7, good+1))
	expect("pay", 410)
}
