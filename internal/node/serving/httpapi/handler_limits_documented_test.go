package httpapi_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// probe is a pair of requests: one exactly at a limit, and one just over it.
type probe struct {
	// limit is the name in docs/reference/limits.md.
	limit    string
	at, over request
	// status and code are expected for the request over the limit. The other request must succeed, or get
	// another code.
	status int
	code   string
	// says is a text that distinguishes this error from others with the same code.
	says string
}

// n is a name of some length.
func n(length int) string { return strings.Repeat("n", length) }

// asAdmin is the smallest request of the operation.
func (o operation) asAdmin(namespace, name string) request {
	q := request{method: o.method, target: o.aim(namespace, name)}
	switch {
	case o.JSON:
		q.header, q.body = []string{"Content-Type: application/json"}, "{}"
	case o.method == "PATCH":
		q.header, q.body = []string{"Content-Type: application/merge-patch+json", `If-Match: "1"`}, "{}"
	}
	return as(adminToken, q)
}

// probes returns a probe for each operation and each limit that a single request can reach.
func probes() (list []probe) {
	add := func(limit string, status int, code, says string, make func(n int) request, most int) {
		list = append(list, probe{
			limit: limit, at: make(most), over: make(most + 1), status: status, code: code, says: says,
		})
	}
	for _, o := range allOperations() {
		path := o.asAdmin
		with := func(header string) request {
			q := path("pay", "a")
			q.header = append(q.header, header)
			return q
		}
		asking := func(query string) request {
			q := path("pay", "a")
			q.target += "?" + query
			if strings.Contains(o.Path, "/diff/") && len(query) < 1000 {
				q.target += "&from=0"
			}
			return q
		}
		if o.method == "HEAD" {
			continue // Its response has no error code.
		}
		if strings.Contains(o.Path, "{namespace}") {
			add("namespace name", 400, "invalid_namespace", "", func(i int) request { return path(n(i), "a") }, 63)
		}
		for name, code := range map[string]string{"{key}": "invalid_key", "{prefix}": "invalid_prefix"} {
			if strings.Contains(o.Path, name) {
				add("key or prefix", 400, code, "", func(i int) request { return path("pay", n(i)) }, 512)
			}
		}
		if strings.Contains(o.Path, "{name}") {
			add("release name", 400, "invalid_release", "", func(i int) request { return path("pay", n(i)) }, 128)
		}
		if strings.Contains(o.Path, "{channel}") {
			add("channel name", 400, "invalid_channel", "", func(i int) request { return path("pay", n(i)) }, 63)
		}
		for _, parameter := range o.Query {
			switch parameter {
			case "prefix":
				add("key or prefix", 400, "invalid_prefix", "", func(i int) request { return asking("prefix=" + n(i)) }, 512)
			case "limit":
				add("maximum page size", 400, "invalid_limit", "", func(i int) request {
					return asking(fmt.Sprint("limit=", i))
				}, 1000)
				add("query", 400, "malformed", "8192", func(i int) request {
					return asking("limit=" + strings.Repeat("0", i-7) + "1")
				}, 8192)
			case "wait":
				add("wait for a change", 400, "unsupported", "", func(i int) request {
					q := asking(fmt.Sprintf("wait=%dms", i))
					q.header = []string{`If-None-Match: "none"`}
					if o.Path == "/v1/activity" {
						q.target, q.header = q.target+"&after=0", nil
					}
					return q
				}, 600_000)
			}
		}
		for _, name := range o.Headers {
			switch {
			case name == "Idempotency-Key":
				add("idempotency key", 400, "invalid_idempotency_key", "", func(i int) request {
					return with("Idempotency-Key: " + n(i))
				}, 255)
			case name == "If-None-Match" && o.method == "GET":
				add("entity tags in one header", 400, "malformed", "entity tags", func(i int) request {
					return with("If-None-Match: " + strings.TrimSuffix(strings.Repeat(`"x",`, i), ","))
				}, 32)
			}
		}
		if o.JSON && !strings.Contains(o.Path, "schemas") {
			list = append(list, jsonProbes(o, path("pay", "a"))...)
		}
	}
	return append(list, bodyProbes()...)
}

// jsonProbes returns the probes for the limits of a JSON body.
func jsonProbes(o operation, q request) []probe {
	bodied := func(body string) request {
		q.body = body
		return q
	}
	nested := func(i int) request { return bodied(strings.Repeat("[", i) + strings.Repeat("]", i)) }
	items := func(i int) request {
		return bodied("[" + strings.TrimSuffix(strings.Repeat("1,", i), ",") + "]")
	}
	limit, most := "settings body", 4<<10
	switch o.Path {
	case "/v1/access", "/v1/access/{namespace}":
		return []probe{
			{
				limit: "access document", at: bodied(strings.Repeat(" ", 256<<10)),
				over: bodied(strings.Repeat(" ", 256<<10+1)), status: 413, code: "too_large",
			},
		}
	case "/v1/releases/{namespace}/{name}":
		limit = "release body"
	case "/v1/channels/{namespace}/{channel}", "/v1/rollouts/{namespace}/{channel}":
		limit, most = "channel or rollout body", 16<<10
	case "/v1/can-i":
		limit, most = "can-i body", 272<<10
	case "/v1/txn", "/v1/check":
		limit, most = "transaction body", 8<<20
	case "/v1/fields/{namespace}", "/v1/edit/{namespace}":
		limit, most = "body of a question about fields", 2<<20
	case "/v1/preview/{namespace}":
		limit, most = "preview body", 8<<20
	case "/v1/batch":
		limit, most = "batch body", 1<<20
	case "/v1/rollback/{namespace}", "/v1/revert/{namespace}":
		limit, most = "body of a rollback", 16<<10
	}
	return []probe{
		{
			limit: "JSON depth in a request", at: nested(16), over: nested(17), status: 400, code: "malformed",
			says: "nested",
		},
		{
			limit: "array items in a request", at: items(1024), over: items(1025), status: 400, code: "malformed",
			says: "items",
		},
		{
			limit: limit, at: bodied(strings.Repeat(" ", most)), over: bodied(strings.Repeat(" ", most+1)), status: 413,
			code: "too_large",
		},
	}
}

// bodyProbes returns the probes for the limits of individual operations' bodies.
func bodyProbes() (list []probe) {
	add := func(limit string, status int, code string, make func(n int) request, most int) {
		list = append(list, probe{limit: limit, at: make(most), over: make(most + 1), status: status, code: code})
	}
	add("value", 413, "too_large",
		func(i int) request { return request{method: "PUT", target: "/v1/kv/pay/v", body: n(i)} }, config.MaxValueBytes)
	add("value", 413, "too_large",
		func(i int) request { return txnPost(`"then":[{"op":"put","key":"v","text":"` + n(i) + `"}]`) }, config.MaxValueBytes)
	add("media type", 400, "invalid_media_type", func(i int) request {
		return request{method: "PUT", target: "/v1/kv/pay/v", header: []string{"Content-Type: a/" + n(i-2)}}
	}, 255)
	add("schema", 413, "too_large", func(i int) request {
		return jsonPut("/v1/schemas/pay/s/", "{}"+strings.Repeat(" ", i-2))
	}, 256<<10)
	add("key or prefix", 400, "invalid_key", func(i int) request {
		return jsonPost("/v1/batch", `{"items":[{"namespace":"pay","key":"`+n(i)+`"}]}`)
	}, 512)
	add("key or prefix", 400, "invalid_prefix", func(i int) request {
		return jsonPost("/v1/rollback/pay", `{"to":0,"prefix":"`+n(i)+`"}`)
	}, 512)
	add("namespace name", 400, "invalid_namespace", func(i int) request {
		return jsonPost("/v1/txn", `{"namespace":"`+n(i)+`","then":[{"op":"get","key":"a"}]}`)
	}, 63)
	add("rollback reason", 400, "invalid_reason", func(i int) request {
		return jsonPost("/v1/rollback/pay", `{"to":0,"reason":"`+n(i)+`"}`)
	}, 1024)
	each := func(i int, one func(int) string) string {
		var all []string
		for k := range i {
			all = append(all, one(k))
		}
		return strings.Join(all, ",")
	}
	add("batch items", 400, "malformed", func(i int) request {
		return jsonPost("/v1/batch", `{"items":[`+each(i, func(int) string { return `{"namespace":"pay","key":"a"}` })+`]}`)
	}, 256)
	add("operations or conditions per transaction", 400, "invalid_transaction", func(i int) request {
		return txnPost(`"then":[` + each(i, func(k int) string { return fmt.Sprintf(`{"op":"get","key":"k%d"}`, k) }) + `]`)
	}, 1000)
	add("operations or conditions per transaction", 400, "invalid_transaction", func(i int) request {
		return txnPost(`"if":[` + each(i,
			func(k int) string { return fmt.Sprintf(`{"key":"k%d","exists":false}`, k) }) + `],"then":[{"op":"get","key":"a"}]`)
	}, 1000)
	return list
}

// testedElsewhere maps the limits that a single request can't reach to their tests, here or in pkg/config.
var testedElsewhere = map[string]string{
	"releases per namespace":                  "TestTheLimitsOfANamespaceFollowTheLevel",
	"channels per namespace":                  "TestTheLimitsOfANamespaceFollowTheLevel",
	"schemas per namespace":                   "TestStoredDataLimitsAreExact",
	"idempotency keys per namespace":          "TestIdempotencyRecordLimitPerNamespace",
	"keys per revision":                       "TestStoredDataLimitsAreExact",
	"bytes per revision":                      "TestStoredDataLimitsAreExact",
	"default store quota":                     "TestAQuotaThatIsFullIs507AndDeletesGoOn",
	"default history age":                     "TestHistoryIsKeptForSevenDaysOrTenThousandRevisions",
	"default history revisions":               "TestHistoryIsKeptForSevenDaysOrTenThousandRevisions",
	"default history size":                    "TestHistoryStaysWithinItsBytesAndStopsNoWrite",
	"default page size":                       "TestAllPagesOfAListingAreOfOneRevision",
	"values per page, after the first":        "TestAPageOfAHistoryIsLimitedInBytes",
	"non-streamed reply":                      "TestTheReplyToABatchHasALimit",
	"streamed listing":                        "TestAStreamThatIsNotReadIsCutOffWithoutItsEnd",
	"bookmark interval":                       "TestAWatchTellsHowFarItHasCome",
	"time for a watcher to read 64 KiB":       "TestAStuckReaderIsDroppedAndASlowOneIsNot",
	"read timeout":                            "TestIdenticalRendersShareOneDocument",
	"write timeout":                           "TestEveryStatusIsAnsweredAsDocumented",
	"request headers":                         "TestAmbiguousRequestsSmuggleNothing",
	"connections per node":                    "TestIdleConnectionsAreDisplaced",
	"concurrent requests per node":            "TestRequestsAtATimeAreLimited",
	"streamed listings per node":              "TestStreamsDoNotCountAsRequests",
	"watches and long polls per node":         "TestWatchSlotsAreLimitedAndReleased",
	"concurrent renders and patches per node": "TestIdenticalRendersShareOneDocument",
	"render cache per node":                   "TestRenderedPrefixesInMemoryAreLimitedTogether",
	"buffered request bodies per node":        "TestBodiesInMemoryAreLimitedTogether",
	"buffered replies per node":               "TestRepliesInMemoryAreLimitedTogether",

	"pages with `limit` above 100 and previews of reverts, per node": "TestUnreadLargePagesAreLimited",
	"reverts and their dry runs per node":                            "TestRevertsAboveTheLimitWaitAndAreRefused",
	"searches per node":                                              "TestThirdSearchWaitsAndIsRefused",
	"rollbacks, their dry runs and new releases per node":            "TestThirdBulkWriteWaitsAndIsRefused",
}

// testSources is the text of all tests here and in pkg/config.
func testSources(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range []string{
		"*_test.go", "../gate/*_test.go", "../../../../pkg/config/*_test.go", "../../../../pkg/config/internal/*/*_test.go",
	} {
		names, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
	}
	return all.String()
}

func TestEveryDocumentedLimitHasTest(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	met, rows, sources := map[string]bool{}, 0, testSources(t)
	for _, p := range probes() {
		met[p.limit] = true
	}
	_, table, _ := strings.Cut(string(page), "## Store and HTTP")
	table, _, _ = strings.Cut(table, "\n## ")
	for line := range strings.Lines(table) {
		name, _, isRow := strings.Cut(strings.TrimPrefix(line, "| "), " | ")
		if !isRow || name == "what" {
			continue
		}
		if rows++; !met[name] && testedElsewhere[name] == "" {
			t.Errorf("no test covers the limit %q", name)
		}
	}
	for name, test := range testedElsewhere {
		if !strings.Contains(table, "| "+name+" | ") || !strings.Contains(sources, "func "+test+"(") {
			t.Errorf("the limit %q or its test %s is gone", name, test)
		}
	}
	if rows < 40 {
		t.Errorf("only %d limits are documented: is it still a table?", rows)
	}
}

func TestEveryLimitOfARequestIsMetExactly(t *testing.T) {
	a := newAPI(t, nil)
	if _, err := a.store.Put(t.Context(),
		config.Put{Namespace: "pay", Key: "a", Value: []byte(`{}`), MediaType: "application/json"}); err != nil {
		t.Fatal(err)
	}
	base := a.serve()
	for _, p := range probes() {
		at, over := p.at, p.over
		if strings.Contains(at.target, "/watch/") {
			at.method = "HEAD" // or it would not end
		}
		name := fmt.Sprintf("%s: %s %.40s", p.limit, over.method, over.target)
		got := send(t, base, at)
		if got.status >= 400 && got.header.Get("Content-Type") == "application/problem+json" && at.method != "HEAD" {
			if reached := got.problem(t); reached.Code == p.code && (p.says == "" || strings.Contains(reached.Detail, p.says)) {
				t.Errorf("%s: a request exactly at the limit got %s, want no error about this limit", name, got.body)
			}
		}
		got = send(t, base, over)
		if got.status != p.status {
			t.Fatalf("%s: one over the limit: %s: status %d, want %d %s; body %.300q",
				p.limit, over.describe(), got.status, p.status, p.code, got.body)
		}
		got.wantProblem(t, p.status, p.code)
		if problem := got.problem(t); !strings.Contains(problem.Detail, p.says) || problem.Outcome != "rejected" {
			t.Errorf("%s: a request over the limit got %s, want outcome rejected and a detail with %q",
				name, got.body, p.says)
		}
		if t.Failed() {
			t.Fatal(name)
		}
	}
}

func TestStoredDataLimitsAreExact(t *testing.T) {
	a := newAPI(t, nil)
	base := a.serve()
	for i := range 256 {
		a.do(jsonPut(fmt.Sprintf("/v1/schemas/pay/s%d/", i), "{}")).want(t, 201, "")
	}
	send(t, base, jsonPut("/v1/schemas/pay/one-more/", "{}")).wantProblem(t, 507, "too_many")
	send(t, base, jsonPut("/v1/schemas/pay/s1/", "true")).want(t, 200, "")

	back := func(prefix string, to uint64) request {
		return jsonPost("/v1/rollback/pay", fmt.Sprintf(`{"to":%d,"prefix":%q}`, to, prefix))
	}
	before := a.store.Revision()
	for i := range config.MaxRevisionChanges {
		a.put(fmt.Sprint("many/", i), "")
	}
	last := a.put("many/one-more", "")
	send(t, base, back("many/", before)).wantProblem(t, 413, "too_large")
	a.remove("many/one-more")
	send(t, base, back("many/", before)).want(t, 200,
		fmt.Sprintf(`{"to":%d,"revision":%d,"changed":%d}`, before, last+2, config.MaxRevisionChanges))

	var full uint64
	for i := range 5 {
		full = a.put(fmt.Sprint("big/", i), strings.Repeat("v", config.MaxRevisionBytes/5-128-len("big/0text/plain")))
	}
	for i := range 5 {
		a.put(fmt.Sprint("big/", i), "")
	}
	send(t, base, back("big/", full)).want(t, 200, "-")
	full = a.put("big/more", strings.Repeat("v", 10))
	for i := range 5 {
		a.put(fmt.Sprint("big/", i), "")
	}
	a.remove("big/more")
	send(t, base, back("big/", full)).wantProblem(t, 413, "too_large")
}

// allowForRaceDetector extends the timeouts in a build with -race, which parses about 15 times slower.
// Any other build must answer within the defaults.
func allowForRaceDetector(_ *config.StoreOptions, o *httpapi.Options) {
	if tier.HasRaceDetector() {
		o.ReadTimeout = time.Minute
		o.WriteTimeout = time.Minute
	}
}

// TestHostileDocumentsAreRefused sends what makes careless readers of JSON, YAML and
// patterns use up time, stack or memory.
func TestHostileDocumentsAreRefused(t *testing.T) {
	a := newAPI(t, allowForRaceDetector)
	a.putJSON("a", `{"x":"`+strings.Repeat("a", 50_000)+`"}`)
	base := a.serve()
	deep := strings.Repeat("[", 500_000) + strings.Repeat("]", 500_000)
	bomb := "a: &a [x,x,x,x,x,x,x,x,x]\n"
	for c := 'b'; c < 'k'; c++ {
		bomb += fmt.Sprintf("%c: &%c [%s]\n", c, c, strings.TrimSuffix(strings.Repeat("*"+string(c-1)+",", 9), ","))
	}
	send(t, base, jsonPut("/v1/schemas/pay/", deep[450_000:550_000])).wantProblem(t, 400, "invalid_schema")
	for _, schema := range []string{
		`{"pattern":"(a{1,1000}){1,1000}"}`, `{"pattern":"(?=a)"}`, `{"pattern":"((("}`,
		`{"$ref":"file:///etc/passwd"}`, `{"$dynamicRef":"http://evil.example/"}`,
	} {
		send(t, base, jsonPut("/v1/schemas/pay/", schema)).wantProblem(t, 400, "invalid_schema")
	}
	// RE2 takes linear time. A backtracking engine would never finish this pattern.
	send(t, base, jsonPut("/v1/schemas/pay/", `{"properties":{"x":{"pattern":"^(a+)+$"}}}`)).want(t, 201, "")
	send(t, base, patchOf(`{"y":1}`, "If-Match: *")).want(t, 200, "")
	for mediaType, body := range map[string]string{"application/json": deep, "application/yaml": bomb} {
		q := request{method: "PUT", target: "/v1/kv/pay/hostile", header: []string{"Content-Type: " + mediaType}, body: body}
		send(t, base, q).wantProblem(t, 422, "schema_violation")
	}
	send(t, base, patchOf(strings.Repeat(`{"a":`, 200_000)+"1"+strings.Repeat("}", 200_000), "If-Match: *")).wantProblem(t,
		400, "invalid_merge_patch")
	send(t, base, request{method: "DELETE", target: "/v1/schemas/pay/"}).want(t, 204, "")
	if _, err := a.store.Put(t.Context(),
		config.Put{Namespace: "pay", Key: "hostile", Value: []byte(bomb), MediaType: "application/yaml"}); err != nil {
		t.Fatal(err)
	}
	send(t, base, request{method: "GET", target: "/v1/render/pay?prefix=" + url.QueryEscape("host")}).wantProblem(t,
		409, "render_conflict")
	for _, cursor := range []string{"x", "AAAA", strings.Repeat("A", 4000), "gqFh", "!!!!", url.QueryEscape("\x00\xff")} {
		for _, target := range []string{"/v1/keys/pay?cursor=", "/v1/history/pay/a?cursor=", "/v1/diff/pay?from=0&cursor="} {
			send(t, base, request{method: "GET", target: target + cursor}).wantProblem(t, 400, "invalid_cursor")
		}
	}
}
