package httpapi_test

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

const revisionAt = "/v1/revision-at/pay?time=2100-01-01T00:00:00Z"

func checkPost(rest string, header ...string) request {
	return jsonPost("/v1/check", `{"namespace":"pay",`+rest+`}`, header...)
}

func revertPost(query, revision string, header ...string) request {
	return jsonPost("/v1/revert/pay"+query, `{"revision":`+revision+`}`, header...)
}

// linearFaults are the faults of a read that has no parameter for its consistency.
func linearFaults() (list []statusCase) {
	for _, d := range readFaults() {
		if d.target == "" {
			list = append(list, d)
		}
	}
	return list
}

func changeCases() (list []statusCase) {
	var prepare func(*api)
	add := func(status int, code string, requests ...request) {
		for _, d := range errorCases(status, code, requests...) {
			d.prepare, d.retry = prepare, status == 503 || status == 504
			list = append(list, d)
		}
	}
	const op = `{"op":"put","key":"a","text":"2"}`
	check, revert := checkPost(`"then":[`+op+`]`), revertPost("", "1")
	add(200, "", check, revertPost("?dry-run=1", "1"), getOf("/v1/activity?values=1"),
		getOf("/v1/activity?after=1&wait=1ms"),
		getOf(revisionAt), getOf("/v1/keys/pay?times=1"))
	add(400, "malformed", getOf("/v1/activity?since=1h"), getOf("/v1/activity?wait=1s"),
		getOf("/v1/revision-at/pay"), revertPost("", "0"),
		revertPost("", "1", "Conclave-Reason: 50% more"), revertPost("", "1", "Conclave-Reason: a%0Ab"),
		revertPost("", "1", "Conclave-Reason: %FF"),
		revertPost("", "1", "Conclave-Reason: "+strings.Repeat("x", config.MaxReasonBytes+1)),
		revertPost("", "1", "Conclave-Reason: a", "Conclave-Reason: b"))
	add(400, "unsupported", getOf("/v1/activity?after=1&wait=1s&limit=101"),
		getOf("/v1/keys/pay?times=1", "Accept: application/x-ndjson"), revertPost("?dry-run=1", "1", "Idempotency-Key: x"))
	add(400, "invalid_namespace", getOf("/v1/activity?namespace="),
		getOf("/v1/revision-at/Pay"), jsonPost("/v1/revert/Pay", "{}"),
		jsonPost("/v1/check", `{"namespace":"Pay","then":[`+op+`]}`))
	add(400, "invalid_prefix", getOf("/v1/activity?prefix=/"))
	add(400, "invalid_limit", getOf("/v1/activity?limit=1001"))
	add(400, "invalid_key", checkPost(`"then":[{"op":"get","key":""}]`))
	add(400, "invalid_media_type", checkPost(`"then":[{"op":"put","key":"a","type":"text","text":""}]`))
	add(400, "invalid_transaction", checkPost(`"then":[]`))
	add(400, "invalid_operation", checkPost(`"then":[`+op+`,`+op+`]`))
	add(400, "invalid_revision", revertPost("", "2"), jsonPost("/v1/revert/shop", `{"revision":1}`))
	add(400, "invalid_idempotency_key", revertPost("", "1", "Idempotency-Key:  "))
	add(413, "too_large", checkPost(strings.Repeat(" ", 8<<20)), revertPost("", strings.Repeat(" ", 16<<10)))
	for _, q := range []request{check, revert} {
		q.header = nil
		add(415, "unsupported_media_type", q)
		q.header = []string{"Content-Encoding: gzip"}
		add(415, "unsupported_encoding", q)
	}
	add(200, "", revert)
	prepare = func(a *api) { a.put("a", "later") }
	add(412, "revision_mismatch", revert)
	prepare = resetHistory
	add(410, "pruned", revert, revertPost("", "1", "Idempotency-Key: x"),
		getOf("/v1/revision-at/pay?time=1970-01-01T00:00:00Z"))
	prepare = func(a *api) {
		a.do(jsonPut("/v1/kv/pay/a", "2"))
		a.do(jsonPut("/v1/schemas/pay/", `{"type":"number"}`))
	}
	add(422, "schema_violation", revertPost("", "2"), revertPost("?dry-run=1", "2"))
	prepare = func(a *api) { a.fake.set(func(f *fakeReplicator) { f.outcome = config.OutcomeQuota }) }
	add(507, "quota_exceeded", revert)
	prepare = func(a *api) {
		a.fake.set(func(f *fakeReplicator) { f.outcome = config.OutcomeSchemaRace })
	}
	add(503, "schema_race", revert)
	prepare = func(a *api) { a.fake.set(func(f *fakeReplicator) { f.barrier = config.ErrNotCaughtUp }) }
	add(504, "not_caught_up", revert)
	prepare = func(a *api) { a.fake.set(func(f *fakeReplicator) { f.barrier = errBroken }) }
	add(500, "internal", revert)
	prepare = func(a *api) { a.protect(access.Enforced) }
	add(403, "forbidden", as(appToken, getOf("/v1/activity?namespace=pay")), as(appToken, getOf(revisionAt)))
	prepare = nil
	add(507, "memory_full",
		checkPost(`"then":[{"op":"put","key":"a","type":"application/json","text":"`+strings.Repeat(" ", 1<<20)+`1"}]`))
	list[len(list)-1].options = func(o *config.StoreOptions, _ *httpapi.Options) {
		o.Memory.Reserve = func(int64) (func(), error) { return nil, config.ErrMemoryFull }
	}
	return list
}
