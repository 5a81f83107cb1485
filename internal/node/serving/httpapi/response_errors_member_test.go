package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRefusalOfOneMemberSendsClientElsewhere(t *testing.T) {
	paused := &problem.Error{Kind: problem.Paused, Detail: "paused", Err: config.ErrOverloaded}
	for _, c := range []struct {
		refusal error
		status  int
		code    string
	}{
		{paused, http.StatusServiceUnavailable, "overloaded"},
		{config.ErrMemberDiskFull, http.StatusInsufficientStorage, "disk_full"},
	} {
		a := newAPI(t, nil)
		a.fake.set(func(f *fakeReplicator) { f.refusal = c.refusal })
		got := a.do(jsonPut("/v1/kv/pay/a", "1"))
		got.wantHeader(t, map[string]string{"Connection": "close"})
		body := got.problem(t)
		if got.status != c.status || body.Code != c.code || body.Outcome != "rejected" || !body.Retryable {
			t.Errorf("%v: got %d %+v, want %d %s, rejected and retryable", c.refusal, got.status, body, c.status, c.code)
		}
		if !strings.HasSuffix(body.Detail, c.refusal.Error()) {
			t.Errorf("%v: the detail is %q, want it without the code's general remedy", c.refusal, body.Detail)
		}
	}
}
