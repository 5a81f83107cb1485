package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestSettingsCommandsWarnOnStandardError(t *testing.T) {
	handle := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Conclave-Revision", "7")
		w.Header().Set("Etag", `"7"`)
		w.Header().Set("Conclave-Warning", "too large")
		switch r.Method {
		case http.MethodGet:
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"quotaBytes":1073741824}`)
		case http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		}
	}
	for args, out := range map[string]string{
		"get": "1GiB", "get -o json": `"warning":"too large"`, "set --quota 1GiB": "7\n", "reset": "7\n",
	} {
		got := conclave(t, handle, "", strings.Fields("settings "+args)...)
		if got.status != 0 || got.err != "warning: too large\n" || !strings.Contains(got.out, out) {
			t.Errorf("%s: got %+v, want the result and the node's warning", args, got)
		}
	}
}

func TestAQuotaBelowTheUsageWarns(t *testing.T) {
	got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Conclave-Revision", "7")
		w.Header().Set("Etag", `"7"`)
		if r.Method == http.MethodGet {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"bytes":2097152,"quotaBytes":1048576}`)
		}
	}, "", "settings", "set", "--quota", "1MiB")
	if got.status != 0 || !strings.Contains(got.err, "200.0% of the quota, so writes that add data fail") {
		t.Errorf("got %+v, want success and a warning about the quota", got)
	}
}
