package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
)

// searchPages follows a search to its end and returns the keys of each page.
func searchPages(t *testing.T, a *api, query string) (pages []string) {
	t.Helper()
	base := a.serve()
	for cursor := ""; ; {
		got := send(t, base, request{method: "GET", target: "/v1/keys/pay?" + query + cursor})
		var p page
		if err := json.Unmarshal([]byte(got.body), &p); err != nil || got.status != 200 {
			t.Fatal(got.body, err)
		}
		var keys []string
		for _, e := range p.Entries {
			keys = append(keys, e.Key)
		}
		if pages = append(pages, strings.Join(keys, " ")); p.Next == "" {
			return pages
		}
		cursor = "&cursor=" + p.Next
	}
}

func TestSearchMatchesKeysAndTextInAnyCase(t *testing.T) {
	a := newAPI(t, nil)
	a.putTogether(map[string]string{
		"a/Pool": "1", "b": "none", "c": "the POOL", "d": "pool\xff", "e": "pool", "f": "οδος",
	})
	for query, want := range map[string]string{
		"search=pOOl": "a/Pool c e", "search=pool&limit=1": "a/Pool|c|e", "search=pool&limit=2": "a/Pool c|e",
		"search=pool&prefix=a/": "a/Pool", "search=.*": "", "search=" + url.QueryEscape("ΟΔΟΣ"): "f",
	} {
		if got := strings.Join(searchPages(t, a, query), "|"); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	for query, code := range map[string]string{
		"a&delimiter=/": "unsupported",
		n(513):          "malformed",
		"%ff":           "malformed",
		"a&limit=-1":    "invalid_limit",
	} {
		a.do(request{method: "GET", target: "/v1/keys/pay?search=" + query}).wantProblem(t, 400, code)
	}
}

func TestSearchDoesBoundedWorkPerPage(t *testing.T) {
	a := newAPI(t, nil)
	for i := range 8001 {
		a.put(fmt.Sprintf("%04d", i), "v")
	}
	for query, want := range map[string]string{"search=7999": "7999|", "search=8000": "|8000"} {
		if got := strings.Join(searchPages(t, a, query), "|"); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}
