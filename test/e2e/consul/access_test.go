//go:build linux

package consul

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAccessRulesApplyToSidecarAndGateway(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 1, "--initial-access-mode", "enforced")
	app, writer := s.cli("access", "token", "create", "app"), s.cli("access", "token", "create", "writer")
	s.setRules(`{"who": ["token:app"], "may": ["read"], "keys": ["db/", "app.json"]},
		{"who": ["token:app", "token:writer"], "may": ["write"], "keys": ["db/out/"]},
		{"who": ["token:owner"], "may": ["read", "write"], "keys": ["cache/"]}`)
	for _, path := range []string{"pay/db/url", "pay/db2", "pay/app.json", "pay/app.json.old", "shop/key"} {
		s.put(path, "1")
	}
	sidecar := s.startAdapter("--client-token-file", writeFile(t, t.TempDir(), "token", app))
	gateway := s.startAdapter("--forward-tokens")
	// The sidecar must ignore its caller's token.
	forms := map[*adapter]string{sidecar: "X-Consul-Token: " + adminToken, gateway: "X-Consul-Token: " + app}
	for a, token := range forms {
		a.expect("GET pay/db/url?raw", "", "200 1", token)
		a.expect("GET pay/db?keys", "", `200 ["pay/db/url"]`, token)
		a.expect("PUT pay/db/out/key", "1", "200 true", token)
		a.expect("DELETE pay/db/out/?recurse", "", "200 true", token)
		for _, line := range []string{"GET pay/db2", "GET pay/none", "GET pay?recurse",
			"GET pay/?keys", "GET shop/key", "GET pay/db2?index=1",
			"PUT pay/db/url", "PUT pay/db/url?cas=0", "DELETE pay/db/url", "DELETE pay/db/url?cas=0", "DELETE pay/db/?recurse"} {
			a.expect(line, "", "403 Permission denied: ", token)
		}
		result := a.block("pay/app.json?raw", a.kv("GET pay/app.json", "", token).index, token)
		value := strconv.Quote(a.address)
		s.put("pay/app.json", value)
		result().expect(t, "200 "+value)
	}

	owner := "X-Consul-Token: " + s.cli("access", "token", "create", "owner")
	s.put("pay/cache/size", "1")
	s.put("pay/cache2", "1")
	gateway.expect("DELETE pay/cache?recurse", "", "200 true", owner)
	gateway.expect("GET pay/cache?keys&token="+adminToken, "", `200 ["pay/cache2"]`)

	gateway.expect("GET pay/db/url?token="+app, "", "200")
	gateway.expect("GET pay/db/url", "", "200", "Authorization: Bearer "+app)
	for _, query := range []string{"", "token=wrong", "token=two%0Alines", "token=" + writer} {
		gateway.expect("GET pay/db/url?"+query, "", "403 Permission denied: ")
	}
	gateway.expect("GET pay/db/url", "", "403 --forward-tokens and send X-Consul-Token")
	sidecar.expect("GET pay/db2", "", "403 add a rule with conclave access")
	sidecar.expect("GET pay.none/db/url", "", "400 conclave release list")
	sidecar.expect("PUT url", "1", "400 names only a namespace")
	gateway.expect("PUT pay/db/out/key?token="+writer, "1", "200 true")
	gateway.expect("DELETE pay/db/out/key?cas=2&token="+writer, "", "200 false")
	gateway.expect("DELETE pay/db/out/key?token="+writer, "", "200 true")

	index := s.put("pay/db/url", "2")
	results := []func() apiResponse{
		sidecar.block("pay/db/url?raw", index), gateway.block("pay/db?recurse", index, forms[gateway]),
	}
	s.cli("access", "token", "delete", "app")
	s.put("pay/db/url", "3")
	for _, result := range results {
		result().expect(t, "403 Permission denied: ")
	}
	send(t, "GET "+sidecar.status+"/readyz", "").expect(t, "503 Permission denied")

	s.nodes[0].Kill()
	gateway.expect("GET pay/db/url?token="+writer, "", "503 unavailable")
	if log := sidecar.Output() + gateway.Output(); !strings.Contains(log, "request failed") ||
		strings.Contains(log, writer) || strings.Contains(log, app) {
		t.Errorf("want a logged failure without a token:\n%s", log)
	}
}

func TestWebPagesAreRefused(t *testing.T) {
	a := startStore(t, 1).startAdapter("--hosts", "consul.shop.svc")
	a.expect("PUT pay/page", "<script>", "403 another origin", "Origin: http://other.example")
	a.expect("GET pay/page", "", "421 --hosts", "Host: other.example")
	a.expect("PUT pay/page", "<script>", "200 true", "Host: Consul.shop.svc.:8501")
	header := a.expect("GET pay/page?raw", "", "200 <script>").header
	if header.Get("Content-Type") != "text/plain" || header.Get("X-Content-Type-Options") != "nosniff" ||
		header.Get("Cross-Origin-Resource-Policy") != "same-origin" ||
		header.Get("Content-Security-Policy") != "sandbox" {
		t.Errorf("a browser could run a raw value: %v", header)
	}
}

func TestTheGatewayServesTLSAndUsesNoTokenOfItsOwn(t *testing.T) {
	s, dir := startStore(t, 1, "--initial-access-mode", "enforced"), t.TempDir()
	lender := httptest.NewTLSServer(http.NotFoundHandler()) // only for its certificate
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	must(t, err)
	address, roots := newAddress(t), x509.NewCertPool()
	roots.AddCert(lender.Certificate())
	p := start(t, dir, s.env(), conclave(t), "consul", "--forward-tokens", "--listen", address,
		"--tls-cert", writeFile(t, dir, "tls.crt",
			string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}))),
		"--tls-key", writeFile(t, dir, "tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))))
	awaitText(t, p.Output, "serving")
	secure := http.Client{
		Transport: &http.Transport{
			DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "example.com"},
		},
	}
	for token, want := range map[string]int{"": 403, adminToken: 404} {
		response, err := secure.Get("https://" + address + "/v1/kv/pay/key?token=" + token)
		must(t, err)
		must(t, response.Body.Close())
		if response.StatusCode != want {
			t.Errorf("token %q: got %s, want %d", token, response.Status, want)
		}
		writeFile(t, dir, "tls.key", "half written") // The last good pair stays in use.
	}
}

func TestHarmfulWriteNeedsForce(t *testing.T) {
	a := startStore(t, 1).startAdapter()
	a.expect("PUT pay/app.json", `{"pool":`, "400 doesn't parse as json")
	a.expect("GET pay/app.json", "", "404")
	a.expect("PUT pay/app.json", `{"pool":`, "200 true", "Conclave-Force: true")
}

func TestFileThatArrivesAsAFormNeedsForce(t *testing.T) {
	const form, joined = "Content-Type: application/x-www-form-urlencoded", "host=dbport=5432"
	a := startStore(t, 1).startAdapter()
	a.expect("PUT pay/app.properties", "host=db", "200 true", form)
	a.expect("PUT pay/app.properties", joined, "400 lost its line breaks", form)
	a.expect("PUT pay/app.properties", "a=1b=2", "400 lost its line breaks", "Content-Type: text/plain",
		"User-Agent: curl/8.14.1")
	a.expect("PUT pay/app.properties", "--x\r\n", "400 curl -F", "Content-Type: multipart/form-data; boundary=x")
	a.expect("GET pay/app.properties?raw", "", "200 host=db")
	a.expect("PUT pay/app.properties", joined, "200 true", form, "Conclave-Force: true")
	a.expect("PUT pay/app.properties", joined, "200 true", form) // The value is the same.
	a.expect("PUT pay/other.properties", joined, "200 true", "Content-Type: text/plain")
	a.expect("PUT pay/db/options", joined, "200 true", form)
}
