package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// unreadReply is a reply whose client reads nothing until resume is closed.
type unreadReply struct {
	http.ResponseWriter
	resume chan struct{}
}

func (u unreadReply) Write(data []byte) (int, error) {
	<-u.resume
	return len(data), nil
}

func TestUnreadLargePagesAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, resume := newAPI(t, nil), make(chan struct{})
		a.put("a", "1")
		large := request{method: "GET", target: "/v1/diff/pay?from=0&limit=1000"}
		for range gate.MaxLargeReads {
			go a.handler.ServeHTTP(unreadReply{httptest.NewRecorder(), resume},
				httptest.NewRequest("GET", "http://localhost/v1/keys/pay?limit=101", nil))
		}
		synctest.Wait()
		a.do(large).wantProblem(t, http.StatusServiceUnavailable, "overloaded")
		if r := a.do(request{method: "GET", target: "/v1/keys/pay?limit=100"}); r.status != http.StatusOK {
			t.Errorf("a page of the default size got %d", r.status)
		}
		close(resume)
		if r := a.do(large); r.status != http.StatusOK {
			t.Errorf("a large page after the others got %d", r.status)
		}
	})
}

func TestUnreadPreviewsOfRevertsAreLimitedAndBlockNoRevert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, resume := newAPI(t, nil), make(chan struct{})
		defer close(resume)
		body := fmt.Sprintf(`{"revision":%d}`, a.put("a", "1"))
		post := func(w http.ResponseWriter, query string) {
			r := httptest.NewRequest("POST", "http://localhost/v1/revert/pay"+query, strings.NewReader(body))
			r.Header.Set("Content-Type", "application/json")
			a.handler.ServeHTTP(w, r)
		}
		for range gate.MaxLargeReads {
			go post(unreadReply{httptest.NewRecorder(), resume}, "?dry-run=1")
		}
		synctest.Wait()
		preview, revert := httptest.NewRecorder(), httptest.NewRecorder()
		post(preview, "?dry-run=1")
		if post(revert, ""); preview.Code != http.StatusServiceUnavailable || revert.Code != http.StatusOK {
			t.Errorf("another preview got %d, and the revert %d: %s", preview.Code, revert.Code, revert.Body)
		}
	})
}
