package configchannel

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	password       = "private: password"
	passwordBcrypt = "$2b$04$abcdefghijklmnopqrstuuCUYvBbdPD1PXXtUhB7xJcnM6n95TGuS"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mount replaces the files of a directory.
func mount(t *testing.T, dir string, files map[string]string) {
	must(t, os.RemoveAll(dir))
	must(t, os.MkdirAll(filepath.Join(dir, "..data"), 0o700)) // The kubelet adds it.
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

// askWith runs a query after a change of the Secret. The answer, from which statuses and events
// are made, must hold neither a credential nor the address.
func askWith(t *testing.T, p *prometheus, s secret, query string) string {
	mount(t, p.secretDir, s)
	answer := p.runQuery(t.Context(), query, nil, time.Time{})
	if text := fmt.Sprint(answer); strings.Contains(text, "private") || strings.Contains(text, "127.0.0.1") {
		t.Errorf("the answer reveals too much: %s", text)
	}
	return cmp.Or(answer.Problem, fmt.Sprintf("%d failing, %d lacking", len(answer.Failing), len(answer.Lacking)))
}

func TestTheSecretGivesHeadersOrNamesItsMistake(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer private" || r.Header.Get("X-Scope-Orgid") != "shop" {
			http.Error(w, fmt.Sprintf(`{"errorType": "bad_data", "error": %q}`, r.Header.Get("Authorization")),
				http.StatusForbidden)
			return
		}
		_, _ = w.Write([]byte(`{"status": "success", "data": {"resultType": "scalar", "result": [1, "1"]}}`))
	}))
	defer server.Close()
	p := newPrometheus(PrometheusOptions{URL: server.URL, SecretDir: t.TempDir()})
	for want, s := range map[string]secret{
		"0 failing, 0 lacking": {"token": "\ufeffprivate\r\n", "header.X-Scope-OrgID": "shop\n", "other": ""},
		"status 403":           {"token": "private"},
		"none of the keys":     {"Token": "private"},
		"empty key token":      {"token": "\n"},
		"control character":    {"token": "private\nprivate"},
		"add the other":        {"password": password},
		"remove one":           {"token": "private", "username": "u", "password": password},
		"no PEM certificate":   {"ca.crt": "private"},
	} {
		if got := askWith(t, p, s, "1"); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", s, got, want)
		}
	}
}

// startPrometheus runs a server that requires TLS and the password. It returns the URL and the CA.
func startPrometheus(t *testing.T) (url, ca string) {
	program := harness.ExternalProgram(t, "Debian: prometheus", "prometheus", "--version")
	from, until := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	authority, err := pki.NewCA("monitoring", from, until)
	must(t, err)
	pair, err := authority.Issue(pki.Request{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: from, NotAfter: until})
	must(t, err)
	address := harness.Address(t)

	server := exec.CommandContext(t.Context(), program,
		"--config.file=config.yaml", "--web.config.file=web.yaml", "--storage.tsdb.path=data",
		"--web.listen-address="+address, "--log.level=error")
	server.Dir, server.Stderr = t.TempDir(), t.Output()
	mount(t, server.Dir, map[string]string{
		"config.yaml": "{}", "tls.crt": string(pair.Certificate), "tls.key": string(pair.Key),
		"web.yaml": "{tls_server_config: {cert_file: tls.crt, key_file: tls.key}, basic_auth_users: {conclave: '" +
			passwordBcrypt + "'}}",
	})
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	return "https://" + address, string(authority.Pair.Certificate)
}

func TestChecksReachPrometheusBehindTLSAndAPassword(t *testing.T) {
	tier.Long(t)
	url, ca := startPrometheus(t)
	p := newPrometheus(PrometheusOptions{URL: url, SecretDir: t.TempDir()})
	right := secret{"ca.crt": ca, "username": "conclave", "password": password + "\n"}
	harness.Until(t, "a check passes", func() bool {
		return askWith(t, p, right, "vector(1) < bool 2") == "0 failing, 0 lacking"
	})
	for want, s := range map[string]secret{
		"1 failing":             right,
		"status 401":            {"ca.crt": ca, "username": "conclave", "password": "private, but old"},
		"prometheus.secretName": {"ca.crt": ca},
		"certificate":           {"username": "conclave", "password": password},
	} {
		if got := askWith(t, p, s, "vector(3) < bool 2"); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
