package httpapi_test

import (
	"strings"
	"testing"
)

func TestAFailedConditionNamesBothRevisionsAndTheRemedy(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	a.put("a", "2")
	base := a.serve()
	for _, c := range []struct{ key, header, want string }{
		{"a", `If-Match: "1"`, "If-Match is revision 1, but the key is at revision 2"},
		{"a", "If-None-Match: *", "If-None-Match is *, but the key is at revision 2"},
		{"b", "If-Match: *", "If-Match is *, but the key does not exist"},
	} {
		got := send(t, base, jsonPut("/v1/kv/pay/"+c.key, "1", c.header)).problem(t).Detail
		if !strings.Contains(got, c.want+". Read again") {
			t.Errorf("%s: got %q, want %q and a remedy", c.header, got, c.want)
		}
	}
}

func TestRemedyHeaderRepeatsOnlyGeneralAdvice(t *testing.T) {
	a := newAPI(t, nil)
	missing := a.do(getOf("/v1/kv/pay/a"))
	advice := missing.header.Get("Conclave-Remedy")
	if detail := missing.problem(t).Detail; advice == "" || !strings.HasSuffix(detail, ". "+advice) {
		t.Errorf("Conclave-Remedy = %q, want the last sentence of %q", advice, detail)
	}
	if got := a.do(getOf("/v1/kv/pay/a?revision=x")).header.Get("Conclave-Remedy"); got != "" {
		t.Errorf("Conclave-Remedy of a malformed request = %q, want none", got)
	}
}
