package compat

import (
	"fmt"
	"strings"
)

// writeReleaseScenario makes the writes of feature level 4 and returns the requests that show them.
func (n *node) writeReleaseScenario(namespace string) (probes []request) {
	keyed := func(status int, method, path, body string) string {
		r := request{
			method, path, headers{"Authorization": "Bearer " + adminToken, "Idempotency-Key": fmt.Sprint(len(probes))}, body,
		}
		probes = append(probes, r)
		return n.expect(status, r).Header["Conclave-Revision"]
	}
	releases, key := "/v1/releases/"+namespace, "/v1/kv/"+namespace+"/app/url"
	first := keyed(201, "PUT", key, "1")
	var puts []string
	for i := range 129 {
		puts = append(puts, fmt.Sprintf(`{"op":"put","key":"app/%d","text":"v"}`, i))
	}
	keyed(200, "POST", "/v1/txn", `{"namespace":"`+namespace+`","if":[`+strings.Repeat(`{"key":"x","exists":false},`, 999)+
		`{"key":"x","exists":true}],"else":[`+strings.Join(puts, ",")+`]}`)
	keyed(201, "PUT", releases+"/past", `{"prefix":"app/","revision":`+first+`}`)
	keyed(201, "PUT", releases+"/whole", `{}`)
	keyed(409, "PUT", releases+"/whole", `{}`)
	keyed(201, "PUT", releases+"/gone", `{}`)
	keyed(204, "DELETE", releases+"/gone", "")
	keyed(404, "DELETE", releases+"/gone", "")
	keyed(200, "POST", "/v1/rollback/"+namespace, `{"prefix":"app/","toRelease":"past"}`)
	reads := gets(releases, key+"?release=past",
		"/v1/diff/"+namespace+"?prefix=app/&from-release=past&to-release=whole&limit=1000")
	for _, r := range reads {
		n.expect(200, r)
	}
	return append(probes, reads...)
}
