package cli

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestContextFillsUnsetOptions(t *testing.T) {
	g := newAPIFixture(t)
	var tokens atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens.Add(int32(len(r.Header["Authorization"])))
		refuse(http.StatusNotFound, `"code":"not_found","title":"elsewhere"`)(w, r)
	}))
	defer other.Close()
	g.env = map[string]string{"XDG_CONFIG_HOME": t.TempDir()}
	g.want("context set prod", "", exitUsage, "--endpoint")
	g.want("context set prod --client-token-file missing --endpoint "+g.server.URL, "", exitUsage, "existing file")
	g.want("context set prod --client-token-file app --endpoint "+g.server.URL, "", 0, "context use prod")
	g.want("context set other --endpoint "+other.URL, "", 0, "")
	g.want("context use prd", "", exitUsage, `no context is named "prd"`)
	g.want("context use prod", "", 0, "")
	g.want("context list", "", 0, "*          prod")
	g.want("whoami --admin-token-file admin", "", 0, "admin")
	t.Chdir(t.TempDir())
	g.want("whoami", "", 0, "token:app")
	g.want("get pay k --endpoint "+other.URL, "", 1, "elsewhere")
	for variable, value := range map[string]string{"CONCLAVE_ENDPOINT": other.URL, "CONCLAVE_CONTEXT": "other"} {
		g.env[variable] = value
		g.want("get pay k", "", 1, "elsewhere")
		g.want("context use prod", "", 0, variable+" wins")
		delete(g.env, variable)
	}
	if tokens.Load() != 0 {
		t.Error("the context's token went to another cluster")
	}
	g.want("context delete other", "", 0, "")
	g.env["CONCLAVE_CONTEXT"] = "other"
	g.want("get pay k", "", exitUsage, `no context is named "other"`)
}
