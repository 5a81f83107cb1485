package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/test/harness/tier"
	wide "github.com/conclave-dev/conclave/test/harness/widestore"
)

// A costRow is a small request, and what its cost may grow with. In the request, $N is the number of the round, and
// $REV and $PREV are the store's revision and the one before. widestore.Store describes the store.
type costRow struct {
	growsWith  wide.Dimension
	line, body string
	headers    []string
}

func costOf(growsWith wide.Dimension, line, body string, headers ...string) costRow {
	return costRow{growsWith, line, body, headers}
}

const (
	asYAML   = "Content-Type: application/yaml"
	putOfApp = `{"namespace": "shop", "then": [{"op": "put", "key": "%s/app.yaml", "text": "pool: %d$N"}]}`
	// A write looks for the channels that have its keys. The check of a layer's file also lists their overlays.
	ofWrite     = wide.Channels
	ofFileCheck = wide.Channels | wide.Keys
	// A start saves the keys, and searches the namespace's history for withdrawn changes.
	ofRelease = wide.Keys | wide.History
)

// costRows run in order. Every request also has the headers that add work to any request.
var costRows = []costRow{
	costOf(wide.Nothing, "GET /v1/kv/shop/misc/a", ""),
	costOf(ofWrite, "PUT /v1/kv/shop/misc/new", "$N", "Content-Type: text/plain", "Idempotency-Key: put-$N"),
	costOf(ofWrite, "DELETE /v1/kv/shop/misc/new", ""),
	costOf(ofWrite, "PATCH /v1/kv/shop/misc/b.json", `{"a": $N}`,
		"Content-Type: application/merge-patch+json", "If-Match: *"),
	costOf(ofFileCheck, "PUT /v1/kv/shop/shops/7/app.yaml", "pool: 1$N", asYAML),
	costOf(ofFileCheck, "PUT /v1/kv/shop/shops/7/app.yaml?dry-run=1", "pool: 2$N", asYAML),
	costOf(ofFileCheck, "POST /v1/check", fmt.Sprintf(putOfApp, "shops/7", 3)),
	costOf(wide.Schemas, "POST /v1/check?schemas-only=1", fmt.Sprintf(putOfApp, "shops/7", 3)),
	costOf(ofFileCheck, "POST /v1/txn", fmt.Sprintf(putOfApp, "shops/7", 4)),
	costOf(ofFileCheck, "POST /v1/revert/shop?dry-run=1", `{"revision": $REV}`),
	costOf(ofFileCheck, "POST /v1/revert/shop", `{"revision": $REV}`),
	costOf(ofFileCheck, "POST /v1/rollback/shop?dry-run=1", `{"to": $PREV}`),
	costOf(ofFileCheck, "POST /v1/rollback/shop", `{"to": $PREV}`),
	costOf(ofFileCheck, "PUT /v1/kv/shop/prod/log-prod.yaml", "pool: 1$N", asYAML),
	costOf(ofFileCheck, "PUT /v1/kv/shop/base/app.yaml", "pool: 1$N", asYAML),
	costOf(ofFileCheck, "POST /v1/check", fmt.Sprintf(putOfApp, "base", 2)),

	costOf(wide.Nothing, "GET /v1/keys/shop?limit=1&values=1&times=1", ""),
	costOf(wide.Nothing, "GET /v1/keys/shop?delimiter=/", ""),
	costOf(wide.Nothing, "GET /v1/keys/shop?prefix=misc/", "", "Accept: application/x-ndjson"),
	costOf(wide.Keys, "GET /v1/keys/shop?search=absent", ""),
	costOf(wide.Nothing, "POST /v1/batch", `{"items": [{"namespace": "shop", "key": "misc/a"}]}`),
	costOf(wide.Nothing, "GET /v1/render/shop?prefix=misc/", ""),
	costOf(wide.Nothing, "GET /v1/render/shop?prefix=base/&overlay=prod/&key=app.yaml", ""),
	costOf(wide.Keys, "GET /v1/render/shop?prefix=base/&overlay=prod/&format=tree", ""),
	costOf(wide.Keys, "GET /v1/pairs/shop?prefix=base/&overlay=prod/", ""),
	costOf(wide.Nothing, "GET /v1/pairs/shop?prefix=base/&overlay=staging/", ""),
	costOf(wide.Schemas, "POST /v1/fields/shop",
		`{"layers": ["base/", "prod/"], "keys": [{"name": "app.yaml", "fields": true}, {"name": "db"}]}`),
	costOf(wide.Keys, "POST /v1/preview/shop",
		`{"layers": ["base/", "prod/"], "writes": [{"op": "delete", "key": "prod/app.yaml"}]}`),
	costOf(wide.Keys|wide.History, "POST /v1/preview/shop", `{"channel": "prod"}`),
	costOf(wide.Nothing, "POST /v1/edit/shop", oneCopy),
	costOf(wide.Nothing, "GET /v1/watch/shop?prefix=misc/&initial=1", ""),
	costOf(wide.Nothing, "GET /v1/history/shop/misc/a", ""),
	costOf(wide.Nothing, "GET /v1/revisions/shop?limit=1", ""),
	costOf(wide.Nothing, "GET /v1/activity?limit=1&values=1&events=1", ""),
	costOf(wide.Nothing, "GET /v1/revision-at/shop?time=2100-01-01T00:00:00Z", ""),
	costOf(wide.Nothing, "GET /v1/diff/shop?from=$PREV", ""),

	costOf(wide.Nothing, "PUT /v1/releases/shop/new", `{"prefix": "misc/"}`),
	costOf(wide.Releases|wide.Channels, "GET /v1/releases/shop", ""),
	costOf(wide.Nothing, "GET /v1/releases/shop/new", ""),
	costOf(wide.Nothing, "DELETE /v1/releases/shop/new", ""),
	costOf(wide.Nothing, "PUT /v1/channels/shop/new", `{"prefix": "misc/"}`),
	costOf(wide.Nothing, "POST /v1/rollouts/shop/new", `{"action": "start", "now": true}`),
	costOf(wide.Nothing, "DELETE /v1/channels/shop/new", ""),
	costOf(ofRelease, "POST /v1/rollouts/shop/prod", `{"action": "start"}`),
	costOf(wide.Nothing, "GET /v1/render/shop?channel=prod&key=app.yaml", "", "Conclave-Reader: pod-0; state=applying"),
	costOf(wide.Nothing, "GET /v1/readers/shop?channel=prod&limit=1", ""),
	costOf(wide.Nothing, "POST /v1/rollouts/shop/prod", `{"action": "withdraw"}`),
	costOf(ofRelease, "GET /v1/channels/shop/prod?withdrawn=1", ""),
	costOf(wide.Nothing, "GET /v1/channels/shop/prod", ""),
	costOf(ofRelease, "POST /v1/rollouts/shop/staging", `{"action": "start", "now": true}`),
	costOf(wide.Nothing, "GET /v1/render/shop?channel=staging&key=app.yaml", ""),
	costOf(wide.Channels, "GET /v1/channels/shop", ""),
	costOf(wide.Keys, "GET /v1/channels?limit=1", ""),
	costOf(ofFileCheck, "PUT /v1/kv/shop/base/app.yaml", "pool: 3$N", asYAML),
	costOf(wide.Keys|wide.Channels, "GET /v1/channels?namespace=shop", ""),

	costOf(wide.Nothing, "PUT /v1/schemas/shop/misc/b?dry-run=1", `{"title": "$N"}`),
	costOf(wide.Nothing, "PUT /v1/schemas/shop/misc/b", `{"title": "$N"}`),
	costOf(wide.Schemas, "GET /v1/schemas/shop", ""),
	costOf(wide.Nothing, "GET /v1/schemas/shop/misc/b", ""),
	costOf(wide.Nothing, "DELETE /v1/schemas/shop/misc/b", ""),
	costOf(wide.Nothing, "PUT /v1/settings", `{"historyAgeMillis": 90000000$N}`),
	costOf(wide.Nothing, "GET /v1/settings", ""),
	costOf(wide.Nothing, "DELETE /v1/settings", ""),
	costOf(wide.Nothing, "PUT /v1/settings/shop", `{"quotaBytes": 10000000$N}`),
	costOf(wide.Nothing, "GET /v1/settings/shop", ""),
	costOf(wide.Nothing, "DELETE /v1/settings/shop", ""),
	costOf(wide.Namespaces, "GET /v1/namespaces?limit=1", ""),
	costOf(wide.Namespaces, "GET /v1/usage?history=1&parts=1", ""),
	costOf(wide.Nothing, "GET /v1/usage/shop?history=1&parts=1", ""),
	costOf(wide.Nothing, "PUT /v1/kv/other/a", "$N"),
	costOf(wide.Nothing, "POST /v1/purge/other", ""),
	costOf(wide.Nothing, "GET /v1/purge/other", ""),

	costOf(wide.Nothing, "GET /v1/access", ""),
	costOf(wide.Nothing, "PUT /v1/access", `{"mode": "enforced", "groups": {"g$N": ["user:ann"]},
		"rules": [{"who": ["token:app"], "may": ["read", "write", "rollback", "schemas", "settings", "access"], "keys": [""]}]}`),
	costOf(wide.Nothing, "PUT /v1/access/other", `{"auditReads": true}`),
	costOf(wide.Nothing, "GET /v1/access/other", ""),
	costOf(wide.Nothing, "DELETE /v1/access/other", ""),
	costOf(wide.Nothing, "GET /v1/whoami?namespace=shop", ""),
	costOf(wide.Nothing, "POST /v1/can-i", `{"right": "read", "namespace": "shop"}`),
	costOf(wide.Nothing, "GET /v1/cluster", ""),
	costOf(wide.Rules|wide.Namespaces, "GET /v1/cluster?limits=1&namespace=shop", ""),
	costOf(wide.Nothing, "GET /v1/login", ""),
	costOf(wide.Nothing, "GET /openapi.json", ""),
}

func TestEveryRouteHasACostRow(t *testing.T) {
	for _, route := range httpapi.Routes() {
		requests := func(row costRow) bool {
			method, target, _ := strings.Cut(row.line, " ")
			path, _, _ := strings.Cut(target, "?")
			pattern, _ := httpapi.PathOf(path)
			return method == route.Methods[0] && pattern == route.Path
		}
		if !slices.ContainsFunc(costRows, requests) {
			t.Errorf("%s %s has no row; add its smallest request to costRows", route.Methods[0], route.Path)
		}
	}
}

func TestCostOfRoutesInAWideStore(t *testing.T) {
	tier.Long(t)
	var steps []wide.Step
	for _, row := range costRows {
		steps = append(steps, wide.Step{Name: fmt.Sprintf("%s %.60s", row.line, row.body), GrowsWith: row.growsWith})
	}
	wide.Check(t, steps, 8<<10, func(t *testing.T, store *wide.Store) func(int, wide.Measure) {
		return func(round int, measure wide.Measure) {
			for i, row := range costRows {
				request, response := row.prepare(t, store, round)
				measure(i, func() { store.Handler.ServeHTTP(response, request) })
				if response.Code >= http.StatusMultipleChoices {
					t.Errorf("%s: status %d, want a success: %s", row.line, response.Code, response.Body)
				}
			}
		}
	})
}

func (row costRow) prepare(t *testing.T, store *wide.Store, round int) (*http.Request, streamRecorder) {
	fill := strings.NewReplacer(
		"$N", fmt.Sprint(round), "$REV", fmt.Sprint(store.Revision()), "$PREV", fmt.Sprint(store.Revision()-1)).Replace
	headers := []string{"Prefer: field-warnings=strict, keep-type, hide-sensitive", "Accept-Encoding: gzip"}
	if !strings.HasPrefix(row.line, "GET") {
		headers = append(headers, "Conclave-Reason: test")
	}
	for _, header := range row.headers {
		headers = append(headers, fill(header))
	}
	ctx, cancel := context.WithCancel(t.Context())
	response := streamRecorder{httptest.NewRecorder(), func() {}}
	if strings.HasPrefix(row.line, "GET /v1/watch/") {
		response.flushed = cancel
	}
	t.Cleanup(cancel)
	return wide.NewRequest(ctx, store.Token, fill(row.line), fill(row.body), headers...), response
}

// streamRecorder lets a test end a stream after its first events.
type streamRecorder struct {
	*httptest.ResponseRecorder
	flushed func()
}

func (r streamRecorder) Flush() {
	if r.Body.Len() > 0 {
		r.flushed()
	}
}
