package cli

import (
	"net/http"
	"strings"
	"testing"
)

func TestGetWarnsOfOldValue(t *testing.T) {
	for _, c := range []struct{ flag, consistency, staleness, want string }{
		{"--stale-if-error=1h", "linear", "", ""},
		{"--stale-if-error=1h", "local", "1200", "revision 48, up to 2s old"},
		{"--consistency=local", "local", "400", ""},
		{"--consistency=local", "local", "59500", "up to 1m0s old"},
		{"--consistency=local", "local", "unknown", "of unknown age"},
	} {
		node := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Conclave-Revision", "48")
			w.Header().Set("Conclave-Consistency", c.consistency)
			w.Header().Set("Conclave-Staleness-Ms", c.staleness)
			w.Write([]byte(`{"key":"k","text":"v"}`))
		}
		got := conclave(t, node, "", "get", "pay", "k", c.flag)
		unwanted := c.want == "" && got.err != ""
		if got.status != 0 || got.out != "v" || unwanted || !strings.Contains(got.err, c.want) {
			t.Errorf("%+v: got %+v, want the value and the warning %q", c, got, c.want)
		}
	}
}

func TestStaleIfErrorRejectsContradictions(t *testing.T) {
	for line, want := range map[string]string{
		"get pay k --stale-if-error=-1h":                    "at least 1s",
		"get pay k --stale-if-error=1h --consistency=local": "only to --consistency linear",
		"render pay --stale-if-error=1h --min-revision=3":   "only to --consistency linear",
		"render pay --stale-if-error=1h --timeout=1s":       "raise --timeout",
		"agent pay --stale-if-error=1h --wait=1s -- true":   "raise --wait",
		"agent pay --consistency=session -- true":           "expected linear or local",
	} {
		got := conclave(t, http.NotFound, "", strings.Fields(line)...)
		if got.status != exitUsage || !strings.Contains(got.err, want) {
			t.Errorf("%s: got %+v, want a usage error with %q", line, got, want)
		}
	}
}
