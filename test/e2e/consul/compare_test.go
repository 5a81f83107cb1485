//go:build linux

package consul

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// exchange is a request and its summarized response. In a request, $MODIFY is the last
// ModifyIndex that was read, and $INDEX the last X-Consul-Index.
type exchange struct{ request, body, want string }

// sameAsConsul lists the exchanges in which the adapter and Consul agree.
var sameAsConsul = []exchange{
	{"GET kv/pay/db/url", "", "404 indexed"},
	{"GET kv/pay/?recurse", "", "404 indexed"},
	{"GET kv/pay/?keys", "", "404 indexed"},
	{"PUT kv/pay/db/url", "one", "200 true"},
	{"PUT kv/pay/db/pool/size?flags=0", "8", "200 true"},
	{"PUT kv/pay/db/pool/wait", "", "200 true"},
	{"PUT kv/pay/db2", "\xff\x00", "200 true"},
	{"PUT kv/pay/caf%C3%A9%20+%3F", "x", "200 true"},
	{"GET kv/pay/db/url", "", "200 indexed [pay/db/url=b25l]"},
	{"GET kv/pay%2Fdb%2Furl?unknown=1&dc=&index=&wait=", "", "200 indexed [pay/db/url=b25l]"},
	{"GET kv/pay/db/url?stale&dc=dc1", "", "200 indexed [pay/db/url=b25l]"},
	{"GET kv/pay/db/url?consistent&wait=10m", "", "200 indexed [pay/db/url=b25l]"},
	{"GET kv/pay/db/url?raw", "", "200 indexed one"},
	{"GET kv/pay/db2?raw", "", "200 indexed \xff\x00"},
	{"GET kv/pay/db/pool/wait", "", "200 indexed [pay/db/pool/wait=<nil>]"},
	{"GET kv/pay/db/pool/wait?raw", "", "200 indexed"},
	{"GET kv/pay/none?raw", "", "404 indexed"},
	{"GET kv/pay", "", "404 indexed"},
	{"GET kv/pay/db/", "", "404 indexed"},
	{"GET kv/pay/caf?recurse=", "", "200 indexed [pay/café +?=eA==]"},
	{"GET kv/pay/db?recurse=1&raw", "", "200 indexed [pay/db/pool/size=OA== pay/db/pool/wait=<nil> pay/db/url=b25l pay/db2=/wA=]"},
	{"GET kv/pay/db/?keys=True&recurse", "", "200 indexed [pay/db/pool/size pay/db/pool/wait pay/db/url]"},
	{"GET kv/pay/db/?keys&separator=/", "", "200 indexed [pay/db/pool/ pay/db/url]"},
	{"GET kv/pay/db?keys&separator=/", "", "200 indexed [pay/db/ pay/db2]"},
	{"GET kv/pay/db/?keys&separator=ol", "", "200 indexed [pay/db/pool pay/db/url]"},
	{"GET kv/pay?keys&separator=/", "", "200 indexed [pay/]"},
	{"GET kv/pay/db/pool/?keys", "", "200 indexed [pay/db/pool/size pay/db/pool/wait]"},
	{"PUT kv/other/key", "x", "200 true"},
	{"GET kv/pay/db/pool/?keys&index=$INDEX&wait=100ms", "", "200 same index [pay/db/pool/size pay/db/pool/wait]"},
	{"DELETE kv/pay/db/pool/wait", "", "200 true"},
	{"GET kv/pay/db/pool/?keys&index=$INDEX", "", "200 indexed [pay/db/pool/size]"},
	{"GET kv/pay/db/url?index=1", "", "200 indexed [pay/db/url=b25l]"},
	{"GET kv/pay/db/url?index=$INDEX&wait=100ms", "", "200 same index [pay/db/url=b25l]"},
	{"PUT kv/pay/db/url?cas=0", "two", "200 false"},
	{"PUT kv/pay/db/url?cas=1", "two", "200 false"},
	{"PUT kv/pay/db/url?cas=$MODIFY", "two", "200 true"},
	{"PUT kv/pay/db/url?cas=$MODIFY", "six", "200 false"},
	{"PUT kv/pay/new?cas=$MODIFY", "x", "200 false"},
	{"PUT kv/pay/new?cas=0", "x", "200 true"},
	{"DELETE kv/pay/db/url?cas=$MODIFY", "", "200 false"},
	{"DELETE kv/pay/db/url?cas=0", "", "200 false"},
	{"GET kv/pay/db/url?index=$INDEX", "", "200 indexed [pay/db/url=dHdv]"},
	{"DELETE kv/pay/db/url?cas=$MODIFY", "", "200 true"},
	{"DELETE kv/pay/db/url?cas=$MODIFY", "", "200 true"},
	{"DELETE kv/pay/db/url?cas=0", "", "200 true"},
	{"DELETE kv/pay/db/url", "", "200 true"},
	{"GET kv/pay/db/url?index=$INDEX", "", "404 indexed"},
	{"DELETE kv/pay/db?recurse", "", "200 true"},
	{"DELETE kv/pay/db?recurse", "", "200 true"},
	{"GET kv/pay/?keys", "", "200 indexed [pay/café +? pay/new]"},
	{"GET kv/pay/new?stale&consistent", "", "400"},
	{"GET kv/pay/new?index=x", "", "400"},
	{"GET kv/pay/new?index=1&wait=5", "", "400"},
	{"DELETE kv/pay/new?recurse&cas=1", "", "400"},
	{"GET kv/", "", "400"},
	{"POST kv/pay/new", "", "405"},
	{"PUT kv/pay/big", strings.Repeat("x", 2<<20+1), "413"},
	{"PUT kv/pay2/key", "x", "200 true"},
	{"GET kv/pay/new", "", "200 indexed [pay/new=eA==]"},
	{"PUT kv/pay/new", "x", "200 true"},
	{"PUT kv/pay/new?cas=$MODIFY", "x", "200 true"},
	{"GET kv/pay/new?index=$INDEX&wait=100ms", "", "200 same index [pay/new=eA==]"},
}

// differentFromConsul runs after sameAsConsul. Each entry also has Consul's response, and the start of its row
// in the manual.
var differentFromConsul = []struct {
	exchange
	consul, row string
}{
	{exchange{"GET kv/pay/new?raw&index=-1", "", "200 indexed x"}, "400", "`index=-1`"},
	{exchange{"GET kv/pay?keys&separator=/", "", "200 indexed [pay/]"}, "200 indexed [pay/ pay2/]", "Listing `pay`"},
	{exchange{"GET kv/?keys&separator=/", "", "400"}, "200 indexed [other/ pay/ pay2/]", "Listing the root"},
	{exchange{"PUT kv/pay/key?flags=7", "x", "400"}, "200 true", "Non-zero `flags`"},
	{exchange{"PUT kv/pay/db/", "", "400"}, "200 true", "Folder markers"},
	{exchange{"PUT kv/key", "x", "400"}, "200 true", "Keys without a namespace"},
	{exchange{"PUT kv/Pay_1/key", "x", "400"}, "200 true", "Keys without a namespace"},
	{exchange{"PUT kv/pay//url", "x", "400"}, "301", "Empty segments"},
	{exchange{"GET kv/pay/new?filter=x", "", "400"}, "200 indexed [pay/new=eA==]", "`filter`"},
	{exchange{"GET kv/pay/new?dc=dc2", "", "400"}, "500", "Another datacenter"},
	{exchange{"PUT kv/pay/big", strings.Repeat("x", 2<<20), "200 true"}, "413", "Values above 512 KiB"},
	{exchange{"PUT kv/pay/new?cas=x", "", "400"}, "500", "A malformed `cas`"},
	{exchange{"GET session/list", "", "501"}, "200 indexed []", "Sessions, locks"},
	{exchange{"PUT kv/pay/lock?release=00000000-0000-0000-0000-000000000000", "", "501"}, "200 false", "Sessions, locks"},
	{
		exchange{"PUT txn", `[{"KV":{"Verb":"delete","Key":"pay/none"}}]`, "501"},
		"200 map[Errors:<nil> Results:[]]",
		"Sessions, locks",
	},
}

// replayer sends exchanges to one server.
type replayer struct {
	t             *testing.T
	address       string
	index, modify uint64
}

func (r *replayer) check(e exchange) {
	r.t.Helper()
	line := strings.NewReplacer("$INDEX", fmt.Sprint(r.index), "$MODIFY", fmt.Sprint(r.modify)).Replace(e.request)
	a := send(r.t, strings.Replace(line, " ", " http://"+r.address+"/v1/", 1),
		e.body, "Content-Type: application/x-www-form-urlencoded")
	got := strconv.Itoa(a.status)
	if strings.Contains(e.request, "$INDEX") && a.index == r.index {
		got += " same index"
	} else if a.index > 0 && a.header.Get("X-Consul-KnownLeader") == "true" && a.header.Get("X-Consul-LastContact") != "" {
		got += " indexed"
	}
	if a.status == 200 || a.status == 404 {
		got = strings.TrimSpace(got + " " + r.summarize(a))
	} else if a.status >= 400 && a.body == "" {
		got += " without a text"
	}
	if r.index = cmp.Or(a.index, r.index); got != e.want {
		r.t.Errorf("%s: got %q, want %q (%.200s)", line, got, e.want, a.body)
	}
}

// summarize shows a well-formed entry as KEY=VALUE, and anything else as it is.
func (r *replayer) summarize(a apiResponse) string {
	var document any
	if a.header.Get("Content-Type") != "application/json" || json.Unmarshal([]byte(a.body), &document) != nil {
		return a.body
	}
	items, _ := document.([]any)
	for i, item := range items {
		entry, _ := item.(map[string]any)
		created, _ := entry["CreateIndex"].(float64)
		modified, _ := entry["ModifyIndex"].(float64)
		if len(entry) == 6 && entry["Flags"] == 0.0 && entry["LockIndex"] == 0.0 &&
			0 < created && created <= modified && uint64(modified) <= a.index {
			items[i], r.modify = fmt.Sprint(entry["Key"], "=", entry["Value"]), uint64(modified)
		}
	}
	return fmt.Sprint(document)
}

func TestAdapterResponses(t *testing.T) {
	r := &replayer{t: t, address: startStore(t, 1).startAdapter().address}
	for _, e := range sameAsConsul {
		r.check(e)
	}
	for _, d := range differentFromConsul {
		r.check(d.exchange)
		if !strings.Contains(readFile("../../../docs/use/consul.md"), "\n| "+d.row) {
			t.Errorf("docs/use/consul.md doesn't list the difference %q", d.row)
		}
	}
	for path, want := range map[string]string{
		"agent/self": `200 "Datacenter":"dc1"`, "status/leader": `200 "a"`, "catalog/services": "200 {}",
	} {
		send(t, "GET http://"+r.address+"/v1/"+path, "").expect(t, want)
	}
}

func TestConsulResponses(t *testing.T) {
	tier.Release(t)
	program, port := tier.Program(t, "consul", "conda-forge: consul=1.7.3"), harness.Ports(t, 3)
	start(t, t.TempDir(), nil, program, "agent", "-dev", "-node=test", "-bind="+host, "-client="+host, "-hcl", fmt.Sprintf(
		"disable_update_check = true\ndisable_anonymous_signature = true\nconnect { enabled = false }\n"+
			"ports {\nhttp = %d\nserver = %d\nserf_lan = %d\nserf_wan = -1\ndns = -1\ngrpc = -1\n}", port, port+1, port+2))
	r := &replayer{t: t, address: fmt.Sprintf("%s:%d", host, port)}
	awaitText(t, func() string { return send(t, "GET http://"+r.address+"/v1/catalog/services", "").body }, `"consul"`)
	for _, e := range sameAsConsul {
		r.check(e)
	}
	for _, d := range differentFromConsul {
		r.check(exchange{d.request, d.body, d.consul})
	}
	t.Logf("EVIDENCE Consul and the adapter answer %d requests alike, and %d as the manual lists",
		len(sameAsConsul), len(differentFromConsul))
}
