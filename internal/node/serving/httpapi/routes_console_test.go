package httpapi_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestTheConsoleIsServedBehindTheHostAndOriginChecks(t *testing.T) {
	a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) {
		o.Console = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.URL.Path) })
	})
	browser := request{method: "GET", target: "/", header: []string{"Accept: text/html,*/*;q=0.8"}}
	for _, q := range []request{browser, {method: "GET", target: "/console"}} {
		a.do(q).wantHeader(t, map[string]string{"Location": "console/"})
		newAPI(t, nil).do(q).wantProblem(t, 404, "no_such_endpoint")
	}
	a.do(request{method: "GET", target: "/console/app.js"}).want(t, 200, "/console/app.js")
	a.do(request{method: "GET", target: "/", header: []string{"Accept: */*"}}).wantProblem(t, 404, "no_such_endpoint")
	a.do(request{method: "GET", target: "/console/", header: []string{"Host: other.example"}}).wantProblem(t,
		421, "unknown_host")
	a.do(jsonPost("/console/x", "{}", "Sec-Fetch-Site: cross-site")).wantProblem(t, 403, "cross_origin")
}
