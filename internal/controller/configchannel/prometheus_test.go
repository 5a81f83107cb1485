package configchannel

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestRunQueryResults(t *testing.T) {
	success := func(kind, result string) string {
		return fmt.Sprintf(`{"status": "success", "data": {"resultType": %q, "result": %s}}`, kind, result)
	}
	vector := func(samples ...string) string {
		for i, sample := range samples {
			pod, value, _ := strings.Cut(sample, "=")
			samples[i] = fmt.Sprintf(`{"metric": {"pod": %q, "team": "private"}, "value": [1, %q]}`, pod, value)
		}
		return success("vector", "["+strings.Join(samples, ",")+"]")
	}
	one := vector("a=1", "b=1")
	const passes = `lacking [], failing []`
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, one, passes},
		{200, vector("=1"), passes},
		{200, success("scalar", `[1, "1"]`), passes},
		{200, vector("a=1", "b=0", "b=0"), `lacking [], failing ["b"]`},
		{200, vector("other=0"), `lacking [], failing [""]`},
		{200, vector("a=1"), `lacking ["b"], failing []`},
		{200, vector(), `lacking [""], failing []`},
		{200, success("vector", `null`), `lacking [""], failing []`},
		{200, `{"isPartial": true, ` + one[1:], "partial"},
		{200, `{"isPartial": false, ` + one[1:], passes},
		{200, `{"warnings": ["remote read of private failed"], ` + one[1:], "adds a warning"},
		{200, `{"warnings": ["PromQL info: metric might not be a counter"], ` + one[1:], passes},
		{200, vector("a=NaN"), "NaN, as a ratio does without traffic"},
		{200, vector("a=0.5"), "neither"},
		{200, success("vector", `[{"histogram": [1, {}]}]`), "neither"},
		{200, success("vector", `{}`), "malformed"},
		{200, success("matrix", `[]`), "instant vector"},
		{200, success("string", `[1, "1"]`), "instant vector"},
		{200, "<html>", "no query result"},
		{200, one + strings.Repeat(" ", maxReplyBytes), "exceeds 1 MiB"},
		{302, one, "status 302"},
		{400, `{"status": "error", "errorType": "bad_data", "error": "1:3: parse error"}`, "1:3: parse error"},
		{422, `{"status": "error", "errorType": "execution", "error": "duplicate series {team=private}"}`, `"execution"`},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/base/api/v1/query" || r.PostFormValue("query") != "a+b&c(a|b)" ||
				r.PostFormValue("time") != "2001-09-09T01:46:40Z" {
				t.Errorf("got %s with %v", r.URL, r.PostForm)
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			_, _ = w.Write([]byte(c.body))
		}))
		answer := newPrometheus(PrometheusOptions{URL: server.URL + "/base/"}).runQuery(t.Context(),
			"a+b&c$readers", []string{"a", "b"}, time.Unix(1e9, 0))
		server.Close()
		got := cmp.Or(answer.Problem, fmt.Sprintf("lacking %q, failing %q", answer.Lacking, answer.Failing))
		if !strings.Contains(got, c.want) || strings.Contains(got, "private") {
			t.Errorf("%d %.100s: got %+v", c.status, c.body, got)
		}
	}
}

func TestReadersMatchExactly(t *testing.T) {
	expression := expandReaders("$readers:80", []string{"a.b", "c-1", `x"|.*\`})
	if strings.ContainsAny(expression, "\"'`\\") {
		t.Errorf("%s would need quoting", expression)
	}
	matcher := regexp.MustCompile("^(?:" + expression + ")$") // Prometheus anchors it too.
	for name, want := range map[string]bool{
		"a.b:80": true, "c-1:80": true, "axb:80": false, "c-10:80": false, "a.b": false, "other:80": false,
	} {
		if matcher.MatchString(name) != want {
			t.Errorf("%s matches %s: %v", expression, name, !want)
		}
	}
}
