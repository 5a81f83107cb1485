package httpapi_test

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// withRelease makes release v1 of all of pay.
func withRelease(a *api) {
	a.do(jsonPut("/v1/releases/pay/v1", "{}")).want(a.t, 201, "")
}

// afterRelease runs withRelease before each case's fault.
func afterRelease(list []statusCase) []statusCase {
	for i, d := range list {
		list[i].fault, list[i].prepare = nil, func(a *api) {
			if withRelease(a); d.fault != nil {
				a.fake.set(d.fault)
			}
			if d.prepare != nil {
				d.prepare(a)
			}
		}
	}
	return list
}

// usesOfRelease are the requests that name an existing release.
func usesOfRelease(name string) []request {
	return []request{
		getOf("/v1/releases/pay/" + name), getOf("/v1/kv/pay/a?release=" + name), oneKey("?release=" + name),
		getOf("/v1/keys/pay?release=" + name), getOf("/v1/render/pay?release=" + name),
		getOf("/v1/diff/pay?from-release=" + name), getOf("/v1/diff/pay?from=0&to-release=" + name),
		getOf("/v1/pairs/pay?release=" + name),
		jsonPost("/v1/rollback/pay", `{"toRelease":"`+name+`"}`),
		jsonPost("/v1/rollback/pay?dry-run=1", `{"toRelease":"`+name+`"}`),
	}
}

func releaseCases() (list []statusCase) {
	const v1, v2 = "/v1/releases/pay/v1", "/v1/releases/pay/v2"
	add := func(status int, code string, requests ...request) *statusCase {
		for _, q := range requests {
			list = append(list, failure(q.method+" "+q.target+" "+code, nil, q, status, code, "rejected", status == 504))
		}
		return &list[len(list)-1]
	}
	add(200, "", append(usesOfRelease("v1"), getOf("/v1/releases/pay"))...)
	add(201, "", jsonPut(v2, `{"prefix":"a","revision":1}`))
	add(204, "", deleteOf(v1))
	add(404, "no_release", append(usesOfRelease("v2"), deleteOf(v2), deleteOf(v1+"?prefix=a"), getOf(v1+"?prefix=a"))...)
	add(400, "invalid_release", append(usesOfRelease(""), deleteOf(v1+"/x"), jsonPut(v1+"!", "{}"))...)
	add(400, "invalid_release", jsonPost("/v1/rollback/pay", `{"to":1,"toRelease":"v1"}`))
	add(400, "malformed", jsonPut(v2, `{"revision":0}`), oneKey("?release=v1&revision=1"),
		getOf("/v1/kv/pay/a?release=v1&wait=1s"), getOf("/v1/diff/pay?from=1&from-release=v1"))
	add(400, "invalid_namespace", getOf("/v1/releases/P"), getOf("/v1/releases/P/v"),
		deleteOf("/v1/releases/P/v"), jsonPut("/v1/releases/P/v", "{}"))
	add(400, "invalid_prefix", getOf("/v1/releases/pay?prefix=/"), getOf(v1+"?prefix=/"),
		deleteOf(v1+"?prefix=/"), jsonPut(v2, `{"prefix":"/"}`))
	add(400, "invalid_idempotency_key", deleteOf(v1, "Idempotency-Key: é"), jsonPut(v2, "{}", "Idempotency-Key: é"))
	add(400, "invalid_revision", jsonPut(v2, `{"revision":18446744073709551615}`))
	add(404, "key_not_found", jsonPut(v2, `{"prefix":"typo/"}`))
	add(409, "release_exists", jsonPut(v1, "{}"))
	add(410, "pruned", jsonPut(v2, `{"revision":1}`)).prepare = resetHistory
	add(413, "too_large", jsonPut(v2, "{}"+strings.Repeat(" ", 4<<10)))
	add(415, "unsupported_encoding", jsonPut(v2, "{}", "Content-Encoding: gzip"))
	add(415, "unsupported_media_type", request{method: "PUT", target: v2, body: "{}"})
	add(504, "revision_not_reached", jsonPut(v2, `{"revision":99}`))
	add(507, "too_many", jsonPut(v2, "{}")).fault = func(f *fakeReplicator) { f.outcome = config.OutcomeTooMany }
	add(507, "quota_exceeded", jsonPut(v2, "{}")).prepare = func(a *api) {
		a.do(jsonPut("/v1/settings/pay", `{"quotaBytes":4096}`))
	}
	return afterRelease(list)
}
