package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func anybodyMay(key string, rights ...access.Right) []access.Rule {
	return []access.Rule{{Who: []string{access.Anonymous}, May: rights, Keys: []string{key}}}
}

// newDemoAPI is an enforced store in which anybody may read pay/demo/, and demo/password is sensitive. The release v1
// and the channel live hold demo/. The channel safe holds demo/public/.
func newDemoAPI(t *testing.T) *api {
	a := newAPI(t, nil)
	a.putTogether(map[string]string{"demo/greeting": "Hello", "demo/public/a": "Hello", "demo/password": "hunter2"})
	a.do(jsonPut("/v1/releases/pay/v1", `{"prefix":"demo/"}`)).want(t, 201, "")
	for name, prefix := range map[string]string{"live": "demo/", "safe": "demo/public/"} {
		a.do(jsonPut("/v1/channels/pay/"+name, `{"prefix":"`+prefix+`"}`)).want(t, 200, "-")
		a.do(rolloutOf(name, `"start"`)).want(t, 200, "-")
	}
	a.protect(access.Enforced)
	a.setAccess("pay", access.Document{Rules: anybodyMay("demo/", access.Read), Sensitive: []string{"demo/password"}})
	a.handler.Drain() // It ends the watches.
	return a
}

// readsOf returns each kind of read of a key in a folder of pay, and of that folder.
func readsOf(folder, name, channel string) []request {
	reads := []request{
		jsonPost("/v1/batch", `{"items":[{"namespace":"pay","key":"`+folder+name+`"}]}`),
		jsonPost("/v1/batch", `{"items":[{"namespace":"pay","prefix":"`+folder+`"}]}`),
		txnPost(`"then":[{"op":"get","key":"` + folder + name + `"}]`),
		getOf("/v1/keys/pay?values=1&prefix="+folder, "Accept: application/x-ndjson"),
	}
	for _, target := range []string{
		"kv/pay/{folder}{name}", "kv/pay/{folder}{name}?revision=1", "kv/pay/{folder}{name}?release=v1",
		"history/pay/{folder}{name}", "keys/pay?values=1&prefix={folder}", "keys/pay?values=1&prefix={folder}&search=e",
		"keys/pay?values=1&prefix={folder}&release=v1", "render/pay?prefix={folder}",
		"render/pay?prefix={folder}&key={name}",
		"render/pay?prefix=demo/none/&overlay={folder}", "render/pay?prefix={folder}&release=v1",
		"render/pay?prefix={folder}&channel={channel}", "watch/pay?initial=1&prefix={folder}",
		"diff/pay?from=0&prefix={folder}", "diff/pay?from=0&to-release=v1&prefix={folder}",
	} {
		target = strings.NewReplacer("{folder}", folder, "{name}", name, "{channel}", channel).Replace(target)
		reads = append(reads, getOf("/v1/"+target, "Conclave-Optional: demo/none/"))
	}
	return reads
}

func TestRuleForAnonymousStopsAtSensitivePrefix(t *testing.T) {
	a := newDemoAPI(t)
	for token, status := range map[string]int{"": 401, appToken: 403} {
		for _, q := range readsOf("demo/", "password", "live") {
			got := a.do(as(token, q))
			got.want(t, status, "-")
			got.wantText(t, `prefix \"demo/password\" is sensitive, and a rule for anonymous stops at it`)
		}
		for _, target := range []string{
			"activity?values=1&events=1", "activity?values=1&namespace=pay&prefix=demo/", "channels", "namespaces",
			"channels/pay?prefix=demo/", "releases/pay?prefix=demo/", "revisions/pay?prefix=demo/",
			"readers/pay?prefix=demo/",
			"render/pay?channel=live", "render/pay?prefix=demo/&key=passwor",
			"render/pay?prefix=demo/&key=greeting&explain=1",
		} {
			got := a.do(as(token, getOf("/v1/"+target)))
			namesKey := got.status == 200 && strings.Contains(got.content(), "password")
			if namesKey || strings.Contains(got.body, "hunter2") {
				t.Errorf("%s: got %s, want nothing of the sensitive key", got.request.describe(), got.content())
			}
		}
	}
}

func TestRuleForAnonymousServesTheKeysBesideSensitivePrefix(t *testing.T) {
	a := newDemoAPI(t)
	for _, q := range append(readsOf("demo/public/", "a", "safe"),
		getOf("/v1/kv/pay/demo/greeting"), getOf("/v1/render/pay?prefix=demo/&key=greeting&channel=live"),
		getOf("/v1/activity?values=1&namespace=pay")) {
		a.do(q).wantText(t, "Hello")
	}
	a.do(getOf("/v1/namespaces")).wantText(t, `"pay"`)
	a.do(getOf("/v1/channels")).wantText(t, `"safe"`)
	send(t, a.serve(), as(appToken, getOf("/v1/whoami?namespace=pay"))).wantText(t,
		`"grants":[{"may":["read"],"keys":["demo/"],"stopsAt":["demo/password"]}]`)
}

func TestSensitivePrefixIsServedByNameOrByARuleForAPart(t *testing.T) {
	a := newDemoAPI(t)
	rules := anybodyMay("demo/", access.Read)
	rules[0].Who = append(rules[0].Who, "token:app")
	a.setAccess("pay", access.Document{Rules: rules, Sensitive: []string{"demo/password"}})
	for _, q := range readsOf("demo/", "password", "live") {
		a.do(q).want(t, 401, "-")
		a.app(q).wantText(t, "hunter2")
	}
	a.setAccess("pay", access.Document{Rules: anybodyMay("demo/", access.Read), Sensitive: []string{""}})
	for _, q := range readsOf("demo/", "password", "live") {
		a.do(q).wantText(t, "hunter2")
	}
}

func TestRuleForAnonymousStopsAtAnEqualSensitivePrefix(t *testing.T) {
	a := newDemoAPI(t)
	for _, test := range []struct{ key, sensitive string }{
		{"demo/", "demo/"}, {"demo/", "demo"}, {"demo/password", "demo/password"}, {"", ""},
	} {
		rules := anybodyMay(test.key, access.Read)
		a.setAccess("pay", access.Document{Rules: rules, Sensitive: []string{test.sensitive}})
		for _, q := range readsOf("demo/", "password", "live") {
			a.do(q).want(t, 401, "-")
		}
		a.do(getOf("/v1/kv/pay/demo/password")).wantText(t, "a rule for anonymous stops at it")
		a.app(getOf("/v1/whoami?namespace=pay")).wantText(t, `"stopsAt":["`+test.sensitive+`"]`)
	}
}

func TestNewSensitivePrefixEndsAnonymousWatchAndWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		rules := anybodyMay("demo/", access.Read)
		a.setAccess("pay", access.Document{Rules: rules})
		from := fmt.Sprint("&from=", a.store.Revision())
		enclosing := a.watch(t, getOf("/v1/watch/pay?prefix=demo/"+from))
		beside := a.watch(t, getOf("/v1/watch/pay?prefix=demo/public/"+from))
		wait := a.watch(t, getOf("/v1/kv/pay/demo/password?wait=10m", `If-None-Match: "0"`))
		a.commitUnseen(func() {
			a.setAccess("pay", access.Document{Rules: rules, Sensitive: []string{"demo/password"}})
		})
		a.put("demo/password", "hunter2") // Both revisions appear together.
		enclosing.want("bye forbidden")
		beside.want()
		if !wait.over() || wait.status != 401 {
			t.Errorf("the wait has status %d, want it ended with 401", wait.status)
		}
	})
}

// advisedSpec matches the part of a 401 that goes into a RaftCluster.
var advisedSpec = regexp.MustCompile(`store: \{.*\}`)

func TestAdvisedRuleAllowsTheRead(t *testing.T) {
	type read struct {
		request
		namespace string
		keys      []string
	}
	reads := []read{
		{getOf("/v1/render/pay?prefix=base/&overlay=prod/"), "pay", []string{"base/", "prod/"}},
		{getOf("/v1/render/pay?prefix=base/&overlay=prod/&key=a.yaml"), "pay", []string{"base/a.yaml", "prod/a.yaml"}},
		{getOf("/v1/keys/pay"), "pay", []string{""}},
		{oneKey(""), "pay", []string{"a"}},
	}
	for _, namespace := range []string{"default", "123", "no", "1e3"} {
		reads = append(reads, read{getOf("/v1/kv/" + namespace + "/a"), namespace, []string{"a"}})
	}
	for _, key := range []string{
		"demo/greeting", "010", "null", "it's", `"a\b"`, "a], may: [write", "a: b #c",
		" <&> ", "grüße", "a\u2028b\u202e",
	} {
		reads = append(reads, read{getOf("/v1/kv/pay/" + url.PathEscape(key)), "pay", []string{key}})
	}
	for _, r := range reads {
		a := newEnforcedAPI(t)
		got := a.do(r.request)
		got.wantProblem(t, 401, "unauthenticated")
		got.wantText(t, "conclave access edit "+r.namespace)
		var spec struct {
			Store struct{ Namespaces []map[string]any }
		}
		text := advisedSpec.FindString(got.problem(t).Detail)
		want := []map[string]any{{"name": r.namespace, "rules": []any{
			map[string]any{"who": []any{"anonymous"}, "may": []any{"read"}, "keys": anyList(r.keys)},
		}}}
		err := yaml.UnmarshalStrict([]byte(text), &spec)
		if err != nil || !reflect.DeepEqual(spec.Store.Namespaces, want) {
			t.Fatalf("%s: the advice %q gives %v, %v; want %v", r.describe(), text, spec, err, want)
		}
		rules, _ := json.Marshal(map[string]any{"rules": want[0]["rules"]})
		a.do(as(adminToken, jsonPut("/v1/access/"+r.namespace, string(rules)))).want(t, 201, "-")
		if got := a.do(r.request); got.status != 200 && got.status != 404 {
			t.Errorf("%s: status %d with the advised rule, want 200 or 404; body %s", r.describe(), got.status, got.body)
		}
	}
}

func anyList(texts []string) (list []any) {
	for _, text := range texts {
		list = append(list, text)
	}
	return list
}

func TestAdvisedRuleCanBeCopiedFromTheRawBody(t *testing.T) {
	newEnforcedAPI(t).do(getOf("/v1/kv/default/demo/greeting")).wantText(t,
		` store: {namespaces: [{name: 'default', rules: [{who: [anonymous], may: [read], keys: ['demo/greeting']}]}]} `)
}

func TestNoRuleIsAdvisedForWritesOrSensitiveKeys(t *testing.T) {
	a := newEnforcedAPI(t)
	a.setAccess("shop", access.Document{Sensitive: []string{"db/password"}})
	requests := []request{
		getOf("/v1/kv/shop/db/password"), getOf("/v1/render/shop?prefix=db/"), getOf("/v1/keys/shop"),
		getOf("/v1/render/shop?prefix=app/&overlay=db/"), getOf("/v1/keys/pay?prefix=db"), getOf("/v1/kv/pay/a*"),
		getOf("/v1/usage"), getOf("/v1/settings/pay"), getOf("/v1/access/pay"), getOf("/v1/cluster"),
		jsonPost("/v1/batch", `{"items":[{"namespace":"pay","key":"a"},{"namespace":"web","key":"a"}]}`),
		getOf("/v1/render/pay?channel=live"),
		revertPost("?dry-run=1", "1"), as(appToken, getOf("/v1/kv/pay/a")), as("wrong", getOf("/v1/kv/pay/a")),
	}
	for _, q := range validRequests() {
		if q.method != "GET" && !slices.Contains([]string{"/v1/batch", "/v1/fields/pay", "/v1/preview/pay"}, q.target) {
			requests = append(requests, as("", q))
		}
	}
	for _, q := range requests {
		got := a.do(q)
		if !slices.Contains([]int{401, 403}, got.status) || strings.Contains(got.body, "who:") {
			t.Errorf("%s: status %d, body %s; want a denial without a rule", q.describe(), got.status, got.body)
		}
	}
	if got := a.do(getOf("/v1/keys/shop")); strings.Contains(got.body, "password") {
		t.Errorf("a caller without any access got %s, want no name of a sensitive prefix", got.body)
	}
}
