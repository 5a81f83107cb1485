package httpapi_test

import (
	"strings"
	"testing"
)

func TestASessionThatARestoreLostHasItsOwnCause(t *testing.T) {
	a := newAPI(t, nil)
	a.do(request{method: "PUT", target: "/v1/kv/pay/db", body: "1"})
	if err := a.fake.state.Reopen(1); err != nil {
		t.Fatal(err)
	}
	for query, lost := range map[string]bool{"consistency=session&min-revision=100": true, "revision=100": false} {
		got := a.do(getOf("/v1/kv/pay/db?" + query))
		if got.want(t, 410, "-"); strings.Contains(got.body, `"cause":"session_lost"`) != lost {
			t.Errorf("%s: body %s, want the cause session_lost: %v", query, got.body, lost)
		}
	}
}
