package httpapi_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const compactPageType = "application/vnd.conclave.page.v1"

// A pageTransport passes a client's requests to a handler, and checks the form of each page.
type pageTransport struct {
	a *api
	// form is the media type that pages must have. For JSON, the transport removes the client's Accept header.
	form string
}

func (p pageTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if p.form != compactPageType {
		r.Header.Del("Accept")
	}
	w := httptest.NewRecorder()
	p.a.handler.ServeHTTP(w, r)
	if got := w.Header().Get("Content-Type"); w.Code == 200 && got != p.form {
		p.a.t.Errorf("GET %s is %s, want %s", r.URL, got, p.form)
	}
	return w.Result(), nil
}

// A listResult is all that a caller of List learns.
type listResult struct {
	Page     *sdk.Page
	Standing sdk.Standing
	Status   int
	Code     string
}

func (a *api) listAs(form, token string, o sdk.ListOptions) (result listResult) {
	store, err := sdk.New(sdk.Options{
		Endpoints: []string{"http://localhost"}, Token: token, Attempts: 1,
		HTTPClient: &http.Client{Transport: pageTransport{a, form}},
	})
	if err != nil {
		a.t.Fatal(err)
	}
	o.Standing = &result.Standing
	result.Page, err = store.List(a.t.Context(), "pay", o)
	if failure, failed := errors.AsType[*sdk.Error](err); failed {
		result.Status = failure.Status
		result.Code = string(failure.Code)
	}
	return result
}

func pickOne[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// putRandomKeys writes keys of several types and authors. Their values are empty, text or binary.
func (a *api) putRandomKeys(random *rand.Rand, count int) {
	for range count {
		key := pickOne(random, "", "app/", "app/db/", "app/größe/", "ops/") + fmt.Sprint("k", random.IntN(12))
		unit := pickOne(random, "v", "\"<\n\u2028", "\x00\xff")
		value := strings.Repeat(unit, pickOne(random, 0, 1, 127, 128, 1000))
		mediaType := pickOne(random, "text/plain", "application/octet-stream", `text/x-a; b="c"`)
		ctx := config.WithAuthority(a.t.Context(), config.Authority{Author: pickOne(random, "", "token:app", "user:zoë")})
		put := config.Put{Namespace: "pay", Key: key, Value: []byte(value), MediaType: mediaType}
		if _, err := a.store.Put(ctx, put); err != nil {
			a.t.Fatalf("Put(pay/%s): %v", key, err)
		}
	}
}

func TestCompactPageEqualsJSON(t *testing.T) {
	a := newAPI(t, nil)
	a.protect(access.Enforced)
	a.grant("app/", access.Read)
	random := rand.New(rand.NewPCG(1, 2))
	a.putRandomKeys(random, 120)
	statuses := map[int]int{}
	authors := map[string]bool{}
	for range 150 {
		token := pickOne(random, adminToken, adminToken, appToken, appToken, "")
		o := sdk.ListOptions{
			Prefix:    pickOne(random, "", "app/", "app/db/", "app/none", "ops/"),
			Delimiter: pickOne(random, "", "/"),
			Limit:     pickOne(random, 0, 3, 20, config.MaxListLimit, config.MaxListLimit+1),
			Values:    pickOne(random, true, false),
		}
		o.Revision = pickOne(random, 0, 0, a.store.Revision()/2, a.store.Revision()+1)
		for {
			want := a.listAs("application/json", token, o)
			if diff := cmp.Diff(want, a.listAs(compactPageType, token, o), cmp.Comparer(equalBytes)); diff != "" {
				t.Fatalf("List(%+v) with token %q (-JSON +compact):\n%s", o, token, diff)
			}
			statuses[want.Status]++
			if want.Page == nil {
				break
			}
			for _, e := range want.Page.Entries {
				authors[e.Author] = true
			}
			if want.Page.Next == "" {
				break
			}
			o.Cursor = want.Page.Next
		}
	}
	if statuses[0] < 50 || statuses[400] == 0 || statuses[401] == 0 || statuses[403] == 0 || len(authors) != 3 {
		t.Errorf("the listings had the statuses %v and authors %v, want 50 pages, a 400, 401 and 403, and 3 authors",
			statuses, authors)
	}
}

// equalBytes tells nil from empty, like cmp, which is slow because it compares byte by byte.
func equalBytes(a, b []byte) bool { return string(a) == string(b) && (a == nil) == (b == nil) }

func TestCompactPageEndsAtTheLimitOfValues(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", strings.Repeat("a", config.MaxValueBytes))
	a.put("b", "b")
	o := sdk.ListOptions{Values: true}
	got := a.listAs(compactPageType, "", o)
	if got.Page == nil || len(got.Page.Entries) != 1 || got.Page.Next == "" {
		t.Fatalf("List = %.300v, want one entry and a cursor", fmt.Sprint(got))
	}
	if diff := cmp.Diff(a.listAs("application/json", "", o), got, cmp.Comparer(equalBytes)); diff != "" {
		t.Errorf("List (-JSON +compact):\n%.2000s", diff)
	}
}

func TestCompactPageOnlyOnRequest(t *testing.T) {
	a := withSecrets(t)
	const accept = "Accept: " + compactPageType + ", application/json;q=0.9"
	for _, c := range []struct {
		request request
		want    string
	}{
		{getOf("/v1/keys/pay"), "application/json"},
		{getOf("/v1/keys/pay", "Accept: */*"), "application/json"},
		{getOf("/v1/keys/pay", "Accept: "+compactPageType+";q=0.5, application/json"), "application/json"},
		{getOf("/v1/keys/pay?times=1", accept), "application/json"},
		{getOf("/v1/keys/pay?values=1", accept, "Prefer: hide-sensitive"), "application/json"},
		{getOf("/v1/keys/pay?values=1", accept), compactPageType},
	} {
		got := a.app(c.request)
		got.want(t, 200, "-")
		got.wantHeader(t, map[string]string{"Content-Type": c.want, "Vary": "Accept", access.SensitiveHeader: "pay/secrets/"})
	}
}
