package httpapi_test

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	liveChannel = "/v1/channels/pay/live"
	liveRollout = "/v1/rollouts/pay/live"
)

// withChannel makes the channel live on all of pay, with the stable release first.
func withChannel(a *api) {
	a.do(jsonPut("/v1/releases/pay/first", "{}")).want(a.t, 201, "")
	a.do(jsonPut(liveChannel, "{}"))
	a.do(jsonPost(liveRollout, `{"action":"start","release":"first"}`))
}

// afterChannel runs withChannel and changes a key before each case's fault.
func afterChannel(list []statusCase) []statusCase {
	for i, d := range list {
		list[i].fault, list[i].prepare = nil, func(a *api) {
			withChannel(a)
			if a.do(request{method: "PUT", target: "/v1/kv/pay/b", body: "2"}); d.fault != nil {
				a.fake.set(d.fault)
			}
			if d.prepare != nil {
				d.prepare(a)
			}
		}
	}
	return list
}

func channelCases() (list []statusCase) {
	const other, start = "/v1/channels/pay/other", `{"action":"start"}`
	add := func(status int, code string, requests ...request) []statusCase {
		for _, q := range requests {
			list = append(list, failure(q.method+" "+q.target+" "+code, nil, q, status, code, "rejected", status == 504))
		}
		return list[len(list)-len(requests):]
	}
	act := func(body string, header ...string) request {
		q := jsonPost(liveRollout, body)
		q.header = append(q.header, header...)
		return q
	}
	uses := func(path string) []request {
		return []request{
			getOf("/v1/channels/" + path), deleteOf("/v1/channels/" + path), jsonPost("/v1/rollouts/"+path, start),
		}
	}
	add(200, "", getOf("/v1/channels/pay"), getOf(liveChannel), jsonPut(other, "{}"),
		act(start), getOf("/v1/render/pay?channel=live"))
	add(204, "", deleteOf(liveChannel))
	add(400, "invalid_namespace", append(uses("P/live"), getOf("/v1/channels/P"), jsonPut("/v1/channels/P/live", "{}"))...)
	add(400, "invalid_prefix",
		append(uses("pay/live?prefix=/"), getOf("/v1/channels/pay?prefix=/"), jsonPut(other, `{"prefix":"/"}`))...)
	add(400, "invalid_channel", append(uses("pay/a!"), getOf("/v1/render/pay?channel="),
		jsonPut(other, `{"steps":["2"]}`), jsonPut(other, `{"steps":[]}`))...)
	add(400, "invalid_release", act(`{"action":"start","release":"!"}`))
	add(400, "malformed", getOf("/v1/render/pay?channel=live&release=v1"),
		jsonPut(other+"?prefix=a", "{}"), act(`{"action":"go"}`),
		act(`{"action":"undo","now":true}`), act(`{"action":"pass"}`), act(`{"action":"withdraw","reason":"a\nb"}`),
		act(`{"action":"start","release":"v1","revision":1}`))
	add(404, "no_channel", append(uses("pay/other"), getOf("/v1/render/pay?channel=other"))...)
	add(404, "no_channel", uses("pay/live?prefix=a")...)
	add(404, "no_release", act(`{"action":"start","release":"v2"}`))
	add(404, "key_not_found", jsonPost("/v1/rollouts/pay/empty", start))[0].prepare = func(a *api) {
		a.do(jsonPut("/v1/channels/pay/empty", `{"prefix":"none/"}`))
	}
	add(409, "channel_state", act(`{"action":"promote"}`), act(`{"action":"withdraw"}`),
		act(`{"action":"undo"}`), jsonPut(liveChannel, `{"prefix":"a"}`))
	const hold = `{"action":"hold","reason":"a restore"}`
	add(400, "malformed", act(`{"action":"hold"}`), act(`{"action":"fail"}`), act(`{"action":"pending"}`))
	held := func(a *api) { a.do(act(hold)) }
	add(409, "channel_state", act(start))[0].prepare = held
	list = append(list,
		failure("a held channel", nil, getOf("/v1/render/pay?channel=live"), 503, "channel_held", "rejected", true))
	list[len(list)-1].prepare = held
	add(409, "release_in_use", deleteOf("/v1/releases/pay/first"))
	add(200, "", act(`{"action":"start","revision":5}`))[0].prepare = func(a *api) {
		a.do(jsonPut("/v1/releases/pay/live-r5", `{"prefix":"a"}`))
	}
	// The name with a suffix is taken too.
	add(409, "release_exists", act(start))[0].fault = func(f *fakeReplicator) { f.outcome = config.OutcomeReleaseExists }
	add(410, "pruned", act(`{"action":"start","revision":1}`))[0].prepare = resetHistory
	const stale = `If-Match: "77"`
	add(412, "revision_mismatch", jsonPut(liveChannel, "{}", stale), deleteOf(liveChannel, stale), act(start, stale))
	add(413, "too_large", jsonPut(other, "{}"+strings.Repeat(" ", 16<<10)), act(start+strings.Repeat(" ", 16<<10)))
	add(415, "unsupported_encoding", jsonPut(other, "{}", "Content-Encoding: gzip"), act(start, "Content-Encoding: gzip"))
	add(415, "unsupported_media_type", request{method: "PUT", target: other, body: "{}"}, request{
		method: "POST", target: liveRollout, body: start,
	})
	add(504, "revision_not_reached", act(`{"action":"start","revision":99}`))
	for i, late := 0, add(504, "not_caught_up", jsonPut(other, "{}"),
		deleteOf(liveChannel), act(start)); i < len(late); i++ {
		late[i].fault = func(f *fakeReplicator) { f.barrier = config.ErrNotCaughtUp }
	}
	for _, q := range []request{jsonPut(other, "{}"), act(start)} {
		add(507, "too_many", q)[0].fault = func(f *fakeReplicator) { f.outcome = config.OutcomeTooMany }
		add(507, "quota_exceeded", q)[0].prepare = func(a *api) { a.do(jsonPut("/v1/settings/pay", `{"quotaBytes":4096}`)) }
	}
	return afterChannel(list)
}
