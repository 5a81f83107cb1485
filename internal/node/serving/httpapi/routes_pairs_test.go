package httpapi_test

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

func pairsCases() []statusCase {
	putKeys := func(a *api, keys []string) {
		for batch := range slices.Chunk(keys, 125) {
			txn := config.Txn{Namespace: "pay"}
			for _, key := range batch {
				txn.Then = append(txn.Then, config.Operation{Kind: config.OperationPut, Key: key, MediaType: "text/plain"})
			}
			if _, _, err := a.store.Txn(a.t.Context(), txn); err != nil {
				a.t.Fatal(err)
			}
		}
	}
	const target = "/v1/pairs/pay?prefix=base/&overlay=prod/"
	tooMany := failure("pairs of too many keys", nil, getOf(target), 413, "reply_too_large", "rejected", false)
	tooMany.prepare = func(a *api) {
		keys := []string{"prod/app-prod.yaml"} // Without such an overlay, the node doesn't search the base.
		for i := range gate.MaxPairedKeys {
			keys = append(keys, fmt.Sprint("base/", i))
		}
		putKeys(a, keys)
	}
	found := statusCase{name: "pairs", request: getOf(target), status: 200}
	found.prepare = func(a *api) { putKeys(a, []string{"base/application.yaml", "prod/application-prod.yaml"}) }
	return slices.Concat([]statusCase{found, tooMany},
		errorCases(400, "invalid_namespace", getOf("/v1/pairs/Pay")),
		errorCases(400, "invalid_prefix", getOf("/v1/pairs/pay?overlay=/")),
		errorCases(400, "malformed", getOf("/v1/pairs/pay?overlay=")),
		errorCases(400, "unsupported", getOf(target+"&key=a")))
}
