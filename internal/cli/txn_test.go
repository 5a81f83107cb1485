package cli

import "testing"

func TestTxnKeepsMediaTypes(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay a --value 1 --type application/json", "", 0, "")
	g.want("put pay b --value 1 --type application/json", "", 0, "")
	const txn = `{"then":[{"op":"put","key":"a","text":"2"},{"op":"put","key":"b","text":"2","type":"text/plain"},{"op":"put","key":"c","text":"2"}]}`
	if first, again := g.want("txn pay - --idempotency-key k", txn, 0, ""),
		g.want("txn pay - --idempotency-key k", txn, 0, ""); first != again {
		t.Errorf("the repeat gave %+v, want %+v", again, first)
	}
	g.want("render pay", "", 0, `{"a":2,"b":"2","c":"2"}`)
	g.want("access set pay -", "mode: enforced\nrules: [{who: [token:app], may: [write], keys: ['']}]", 0, "")
	g.want("txn pay -"+asApp, txn, 0, "can't keep its key's media type")
}
