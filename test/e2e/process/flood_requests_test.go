//go:build linux

package process

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A flood describes a request that many connections send at once. It is usually the largest of its kind that the
// route allows.
type flood struct {
	// route is a method and a path of the API document.
	route, variant string
	// target may hold {n}, which differs in each request. header has whole lines.
	target, header, body string
	// refusal has the codes that the request may get in a full store, separated by spaces.
	refusal string
	// If span isn't 0, {n} cycles through span numbers, starting at first. Then body may contain {n} too.
	first, span int64
}

// floodRevisions are the revisions before the last changes of two namespaces.
type floodRevisions struct{ many, long uint64 }

func joined(n int, item func(i int) string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ",")
}

func longKey(i int) string { return numbered(i, config.MaxKeyBytes) }

// padded fills a JSON document with spaces up to a size.
func padded(document string, size int) string {
	return document + strings.Repeat(" ", size-len(document))
}

func putAll(namespace string, n int, key func(i int) string, value string) string {
	return fmt.Sprintf(`{"namespace":%q,"then":[%s]}`, namespace,
		joined(n, func(i int) string { return fmt.Sprintf(`{"op":"put","key":%q,"text":%q}`, key(i), value) }))
}

var (
	largeObject = `{"a":[` + strings.Repeat(`{"a":{"a":{"a":1}}},`, 25_000) + `1]}`
	largeSchema = `{"properties":{` + joined(1900, func(i int) string {
		return fmt.Sprintf(`"p%d":{"description":%q}`, i, numbered(i, 100))
	}) + `}}`
	largeRules = `{"rules":[` + joined(access.MaxRules, func(i int) string {
		return fmt.Sprintf(`{"who":["anonymous"],"may":["read"],"keys":[%s]}`,
			joined(20, func(j int) string { return fmt.Sprintf(`"%d/%d"`, i, j) }))
	}) + `]}`
)

// largestRequests lists the floods. Those that need history come before the writes
// that prune it.
func largestRequests(before floodRevisions) []flood {
	return slices.Concat(largestReads(before), largestQuestions(), largestWrites(before))
}

// largestQuestions lists the floods that ask what readers would get.
func largestQuestions() []flood {
	// A YAML file of about 200 KiB.
	manyFields := "{" + joined(18_000, func(i int) string { return fmt.Sprintf("f%d: 1", i) }) + "}"
	return []flood{
		{route: "POST /v1/fields/{namespace}", target: "/v1/fields/many",
			body: `{"layers":["0/","1/"],"keys":[` + joined(1000, func(i int) string {
				return fmt.Sprintf(`{"name":"%d","fields":true}`, i)
			}) + `]}`},
		{route: "POST /v1/preview/{namespace}", target: "/v1/preview/many",
			body: `{"layers":["0/"],"writes":[{"op":"put","key":"0/a.yaml","text":"` + manyFields + `"}]}`},
		{route: "POST /v1/edit/{namespace}", target: "/v1/edit/many",
			body: `{"target":{"key":"0/a.yaml","text":"` + manyFields + `"},` +
				`"copy":{"layers":["0/"],"key":{"name":"a.yaml"},"field":"/f0","source":{"text":"f0: 2"}}}`},
	}
}

func largestReads(before floodRevisions) []flood {
	const lines, gzip = "Accept: application/x-ndjson\r\n", "Accept-Encoding: gzip\r\n"
	const key, keys, render = "GET /v1/kv/{namespace}/{key}", "GET /v1/keys/{namespace}", "GET /v1/render/{namespace}"
	const optional = "Conclave-Optional: *\r\n"
	const watch, diff = "GET /v1/watch/{namespace}", "GET /v1/diff/{namespace}"
	batch := func(item func(int) string) string { return padded(`{"items":[`+joined(256, item)+`]}`, 1<<20) }
	return []flood{
		{route: key, target: "/v1/kv/e2e/fill/0?meta=1"},
		{route: keys, variant: "page", target: "/v1/keys/long?limit=1000&values=1", header: gzip},
		{route: keys, variant: "stream", target: "/v1/keys/e2e?values=1", header: lines},
		{
			route:   keys,
			variant: "search that misses",
			target:  "/v1/keys/e2e?search=" + strings.Repeat("z", config.MaxSearchBytes),
		},
		{route: keys, variant: "search that hits", target: "/v1/keys/long?limit=1000&values=1&search=V"},
		{route: "POST /v1/batch", variant: "large reply", target: "/v1/batch", refusal: "reply_too_large",
			body: `{"items":[` + joined(256, func(int) string { return `{"namespace":"many","prefix":""}` }) + `]}`},
		{route: "POST /v1/batch", variant: "large body", target: "/v1/batch",
			body: batch(func(i int) string { return fmt.Sprintf(`{"namespace":"long","key":%q}`, longKey(i)) })},
		{route: render, variant: "many keys", target: "/v1/render/many?overlay={n}/&explain=1", header: gzip + optional},
		{route: render, variant: "large value", target: "/v1/render/docs?prefix=json/&overlay={n}/&format=yaml",
			header: optional},
		{
			route:   render,
			variant: "merged YAML",
			target:  "/v1/render/files?overlay={n}/&key=0.yaml&key=1.yaml",
			header:  optional,
			refusal: "memory_full overloaded",
		},
		{
			route:   render,
			variant: "variables",
			target:  "/v1/render/files?overlay={n}/&key=0.yaml&key=1.yaml&key=2.toml&key=3.properties&format=env",
			header:  optional,
			refusal: "memory_full overloaded",
		},
		{
			route:   render,
			variant: "tree",
			target:  "/v1/render/e2e?prefix=fill/&overlay={n}/&format=tree" + largestTree(),
			header:  gzip + optional,
		},
		{
			route:   render,
			variant: "wait for files",
			target:  "/v1/render/files?wait=1s" + mostSources(),
			header:  "If-None-Match: \"0\"\r\n",
		},
		{route: render, variant: "new readers", target: "/v1/render/long?prefix={n}" + strings.Repeat("p", 480),
			header: "Conclave-Reader: " + strings.Repeat("r", 253) + "\r\n" + optional},
		{route: "GET /v1/readers/{namespace}", target: "/v1/readers/long?limit=1000"},
		{route: watch, variant: "state", target: "/v1/watch/e2e?initial=1"},
		{route: watch, variant: "large revisions", target: fmt.Sprint("/v1/watch/many?from=", before.many)},
		{route: "GET /v1/history/{namespace}/{key}", target: "/v1/history/versions/k?limit=1000"},
		{route: "GET /v1/revisions/{namespace}", target: "/v1/revisions/long?limit=200"},
		{route: "GET /v1/activity", target: "/v1/activity?limit=200&values=1"},
		{route: "GET /v1/revision-at/{namespace}", target: "/v1/revision-at/long?time=2100-01-01T00:00:00Z"},
		{route: diff, variant: "many keys", target: fmt.Sprint("/v1/diff/many?limit=1000&from=", before.many)},
		{route: diff, variant: "long keys", target: fmt.Sprint("/v1/diff/long?limit=1000&from=", before.long)},
		{route: "GET /v1/channels", target: "/v1/channels?limit=1000"},
		{route: "GET /v1/channels/{namespace}", target: "/v1/channels/long"},
		{route: "GET /v1/channels/{namespace}/{channel}", target: "/v1/channels/long/c0"},
		{route: render, variant: "through a channel", target: "/v1/render/many?channel=live&prefix=0/"},
		{route: "GET /v1/releases/{namespace}", target: "/v1/releases/long"},
		{route: "GET /v1/releases/{namespace}/{name}", target: "/v1/releases/long/r0"},
		{route: "GET /v1/schemas/{namespace}", target: "/v1/schemas/checked"},
		{route: "GET /v1/schemas/{namespace}/{prefix}", target: "/v1/schemas/docs/json/"},
		{route: "GET /v1/settings", target: "/v1/settings"},
		{route: "GET /v1/settings/{namespace}", target: "/v1/settings/many"},
		{route: "GET /v1/namespaces", target: "/v1/namespaces?limit=1000"},
		{route: "GET /v1/pairs/{namespace}", target: "/v1/pairs/many?prefix=0/&overlay=1/"},
		{route: "GET /v1/usage", target: "/v1/usage?history=1"},
		{route: "GET /v1/usage/{namespace}", target: "/v1/usage/many"},
		{route: "GET /v1/purge/{namespace}", target: "/v1/purge/many"},
		{route: "GET /v1/access", target: "/v1/access"},
		{route: "GET /v1/access/{namespace}", target: "/v1/access/ruled"},
		{route: "GET /v1/whoami", target: "/v1/whoami?namespace=ruled"},
		{
			route:  "POST /v1/can-i",
			target: "/v1/can-i",
			body:   `{"right":"read","namespace":"ruled","as":"anonymous","policy":` + largeRules + `}`,
		},
		{route: "GET /v1/cluster", target: "/v1/cluster"},
		{route: "GET /v1/login", target: "/v1/login"},
		{route: "GET /openapi.json", target: "/openapi.json"},
		{route: "GET /console/", target: "/console/"},
	}
}

// largestTree names as many of the largest values as an archive can hold.
func largestTree() (query string) {
	for i := range min(config.MaxRenderBytes/config.MaxValueBytes-1, 8) {
		query += fmt.Sprint("&key=", i)
	}
	return query
}

// mostSources names 72 keys that don't exist.
func mostSources() (query string) {
	for i := range 8 {
		query += fmt.Sprintf("&overlay=%s/&key={n}-%s", numbered(i, 20), numbered(i, 12))
	}
	return query
}

func largestWrites(before floodRevisions) []flood {
	const rollback, key = "POST /v1/rollback/{namespace}", " /v1/kv/{namespace}/{key}"
	back := padded(fmt.Sprintf(`{"to":%d}`, before.many), 16<<10)
	revert := fmt.Sprintf(`{"revision":%d}`, before.long)
	gets := `{"namespace":"long","then":[` + joined(1000, func(i int) string {
		return fmt.Sprintf(`{"op":"get","key":%q}`, longKey(i))
	}) + `]}`
	return []flood{
		{route: rollback, variant: "dry run", target: "/v1/rollback/many?dry-run=1", body: back},
		{route: rollback, target: "/v1/rollback/many", body: back},
		{
			route:   "POST /v1/rollouts/{namespace}/{channel}",
			target:  "/v1/rollouts/many/live",
			body:    padded(`{"action":"start"}`, 16<<10),
			refusal: "quota_exceeded",
		},
		{
			route:   "PUT /v1/channels/{namespace}/{channel}",
			target:  "/v1/channels/long/c{n}",
			body:    padded(largePolicy, 16<<10),
			refusal: "too_many",
		},
		{route: "DELETE /v1/channels/{namespace}/{channel}", target: "/v1/channels/long/c{n}", refusal: "no_channel"},
		{
			route:   "PUT /v1/releases/{namespace}/{name}",
			target:  "/v1/releases/many/r{n}",
			body:    `{"prefix":"0/"}`,
			refusal: "quota_exceeded",
		},
		{route: "DELETE /v1/releases/{namespace}/{name}", target: "/v1/releases/long/r{n}"},
		{
			route:  "PUT /v1/schemas/{namespace}/{prefix}",
			target: "/v1/schemas/docs/json/",
			body:   padded(largeSchema, config.MaxSchemaBytes),
		},
		{
			route:  "PUT" + key,
			target: "/v1/kv/e2e/fill/0",
			header: "Content-Type: application/octet-stream\r\n",
			body:   numbered(0, config.MaxValueBytes),
		},
		{route: "PUT" + key, variant: "under a schema", target: "/v1/kv/docs/json/1", body: largeObject},
		{
			route:  "PATCH" + key,
			target: "/v1/kv/docs/json/1",
			header: "If-Match: *\r\nContent-Type: application/merge-patch+json\r\n",
			body:   largeObject,
		},
		{route: "POST /v1/revert/{namespace}", variant: "dry run", target: "/v1/revert/long?dry-run=1", body: revert},
		{route: "POST /v1/revert/{namespace}", target: "/v1/revert/long", body: revert, refusal: "revision_mismatch"},
		{route: "POST /v1/check", target: "/v1/check", body: padded(putAll("long", 1000, longKey, numbered(0, 3500)), 8<<20)},
		{route: "POST /v1/txn", variant: "gets", target: "/v1/txn", body: gets},
		{route: "POST /v1/txn", variant: "puts", target: "/v1/txn", refusal: "quota_exceeded",
			body: padded(putAll("long", 1000, longKey, numbered(0, 3500)), 8<<20)},
		{route: "PUT /v1/access", target: "/v1/access", body: padded(largeRules, access.MaxDocumentBytes)},
		{
			route:  "PUT /v1/access/{namespace}",
			target: "/v1/access/ruled{n}",
			body:   padded(largeRules, access.MaxDocumentBytes),
		},
		{route: "DELETE /v1/access/{namespace}", target: "/v1/access/ruled{n}"},
		{route: "DELETE /v1/schemas/{namespace}/{prefix}", target: "/v1/schemas/checked/" + longKey(0)},
		{route: "PUT /v1/settings/{namespace}", target: "/v1/settings/n{n}", body: padded(`{"quotaBytes":1048576}`, 4<<10)},
		{route: "DELETE /v1/settings/{namespace}", target: "/v1/settings/n{n}", refusal: "settings_not_found"},
		{route: "POST /v1/purge/{namespace}", target: "/v1/purge/many"},
		{route: "PUT /v1/settings", target: "/v1/settings", body: padded(`{}`, 4<<10)},
		{route: "DELETE /v1/settings", target: "/v1/settings"},
		{route: "DELETE" + key, target: "/v1/kv/e2e/fill/{n}"},
	}
}

// largePolicy has the most reporters that a channel may have.
var largePolicy = `{"reporters":[` + joined(config.MaxChannelItems, func(i int) string {
	return `"user:` + numbered(i, 200) + `"`
}) + `]}`

// callAsAdmin sends a request as admin until it succeeds.
func (c *cluster) callAsAdmin(line, body string) apiResponse {
	c.t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(100 * time.Millisecond) {
		a := c.call(c.nodes[0], apiCall{token: adminToken, line: line, body: body})
		if succeeded(a) {
			return a
		}
		if (a.status/100 == 4 && a.status != http.StatusTooManyRequests) || time.Now().After(deadline) {
			c.t.Fatalf("%.80s: %.500s", line, a)
		}
	}
}

// fillForFloods fills history and the quota, and gives each route its largest answer.
func (c *cluster) fillForFloods() (before floodRevisions) {
	c.awaitPut(c.nodes[0], "small", "small")
	large := &dataset{cluster: c, size: config.MaxValueBytes}
	large.fill(10)
	large.churn(c.nodes, 64)
	manyKeys := func(thousands int, value string) (revision uint64) {
		for t := range thousands {
			revision = c.callAsAdmin("POST /v1/txn",
				putAll("many", 1000, func(i int) string { return fmt.Sprintf("%d/k%d-%d", t/10, t, i) }, value)).revision
		}
		return revision
	}
	before.many = manyKeys(tier.Size(10, 50), "old")
	c.callAsAdmin("PUT /v1/channels/many/live", `{"prefix":"0/"}`)
	c.callAsAdmin("POST /v1/rollouts/many/live", `{"action":"start"}`)
	for i := range config.MaxChannels {
		c.callAsAdmin(fmt.Sprint("PUT /v1/channels/long/c", i), largePolicy)
	}
	manyKeys(config.MaxRevisionChanges/1000, "new")
	before.long = c.callAsAdmin("POST /v1/txn", putAll("long", 1000, longKey, numbered(0, 1000))).revision
	for round := range 20 {
		c.callAsAdmin("POST /v1/txn",
			putAll("long", 100, func(i int) string { return longKey(round%10*100 + i) }, numbered(round+1, 1000)))
	}
	for i := range tier.Size(100, 1000) {
		c.callAsAdmin("PUT /v1/kv/versions/k", numbered(i, 2000))
		c.callAsAdmin(fmt.Sprintf("PUT /v1/kv/%s/k", numbered(i, config.MaxNamespaceBytes)), "v")
	}
	for i := range tier.Size(20, config.MaxReleases) {
		c.callAsAdmin(fmt.Sprint("PUT /v1/releases/long/r", i), fmt.Sprintf(`{"prefix":%q}`, longKey(i%1000)))
	}
	for i := range tier.Size(20, config.MaxSchemas) {
		c.callAsAdmin("PUT /v1/schemas/checked/"+longKey(i), "{}")
	}
	for name, line := range map[string]string{
		"0.yaml": "a%d: 1 #c\n", "1.yaml": "b%d: 1 #c\n", "2.toml": "c%d=1\n", "3.properties": "d%d=1\n",
	} {
		var file strings.Builder
		for i := range 62_000 { // Together they have nearly the most values of one file.
			fmt.Fprintf(&file, line, i)
		}
		c.callAsAdmin("POST /v1/txn", putAll("files", 1, func(int) string { return name }, file.String()))
	}
	c.callAsAdmin("PUT /v1/kv/docs/json/1", largeObject)
	c.callAsAdmin("PUT /v1/schemas/docs/json/", largeSchema)
	c.callAsAdmin("PUT /v1/settings/many", `{"quotaBytes":1073741824}`)
	c.callAsAdmin("PUT /v1/access", largeRules)
	c.callAsAdmin("PUT /v1/access/ruled", largeRules)
	_, full := c.from64Clients(c.nodes, 10_000, "quota_exceeded", func(i int) request {
		return request{method: http.MethodPut, key: fmt.Sprint("rest/", i), value: numbered(i, 256<<10)}
	})
	if !full {
		c.t.Fatal("the store never reached its quota")
	}
	return before
}
