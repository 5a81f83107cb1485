package raftcluster

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

func TestKeySetMustHoldTheKeyOfTheOperatorsToken(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"issuer":"https://127.0.0.1:1","keys":[{"kid":"api","use":"sig"}]}`)
	}))
	defer api.Close()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the operator sends its token to the issuer")
		}
		switch base := "https://" + r.Host; r.URL.Path {
		case "/good" + discoveryPath, "/renamed" + discoveryPath:
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, base+"/good", base+"/keys")
		case "/keys":
			fmt.Fprint(w, `{"keys":[{"kid":"cloud"}]}`)
		case "/plain":
			http.Redirect(w, r, api.URL, http.StatusFound)
		default:
			http.NotFound(w, r)
		}
	}))
	defer issuer.Close()
	const account = "system:serviceaccount:a:b"
	for name, c := range map[string]struct{ kid, iss, sub, jwksURL, keys, problem string }{
		"listed by the API server": {"api", "/absent", account, "", "api", ""},
		"listed by the issuer":     {"cloud", "/good", account, "", "cloud", ""},
		"listed at jwksURL":        {"cloud", "/absent", account, issuer.URL + "/keys", "cloud", ""},
		"a person's token":         {"other", "/absent", "ann", "", "api", ""},
		"listed nowhere": {"other", "/good", account, "", "",
			`key "other" of the operator's own token is missing`},
		"no discovery document":     {"cloud", "/absent", account, "", "", "set the chart value jwksURL"},
		"another issuer's document": {"cloud", "/renamed", account, "", "", "names another issuer"},
		"a wrong jwksURL":           {"api", "/good", account, issuer.URL + "/keys", "", "is missing"},
		"plain HTTP":                {"api", "/good", account, api.URL, "", "https URL"},
		"a redirect to plain HTTP":  {"api", "/good", account, issuer.URL + "/plain", "", "https URL"},
	} {
		encode := base64.RawURLEncoding.EncodeToString
		token := encode(fmt.Appendf(nil, `{"kid":%q}`, c.kid)) + "." +
			encode(fmt.Appendf(nil, `{"iss":%q,"sub":%q,"aud":["api-audience"]}`, issuer.URL+c.iss, c.sub)) + ".signature"
		source := keySource{
			apiServer: discovery.NewDiscoveryClientForConfigOrDie(&rest.Config{Host: api.URL, BearerToken: token}).RESTClient(),
			token:     "expired", tokenFile: filepath.Join(t.TempDir(), "token"),
			jwksURL: c.jwksURL, transport: issuer.Client().Transport,
		}
		noError(t, os.WriteFile(source.tokenFile, []byte(token), 0o600))
		got := source.current(t.Context(), &plan.Observed{Cluster: &v1.RaftCluster{}, Now: time.Now()})
		if strings.Join(slices.Sorted(maps.Keys(got.Keys)), " ") != c.keys ||
			!strings.Contains(got.ReadError, c.problem) || (got.ReadError == "") != (c.problem == "") ||
			slices.Contains(got.APIAudiences, "api-audience") != (c.sub == account) ||
			(c.keys == "cloud" && got.Issuer != issuer.URL+c.iss) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
