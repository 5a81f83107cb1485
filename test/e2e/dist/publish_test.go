//go:build linux

package dist

import (
	"cmp"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// uploadRegistry is an OCI registry that accepts pushes, and keeps only the digest of each upload.
type uploadRegistry struct{ digestByPath sync.Map }

func (u *uploadRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		w.Header().Set("Location", r.URL.Path+"upload")
		w.WriteHeader(http.StatusAccepted)
	case http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		u.digestByPath.Store(r.URL.Path, fmt.Sprintf("sha256:%x", sha256.Sum256(body)))
		w.WriteHeader(http.StatusCreated)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// A registry on loopback may have TLS or not, and Helm tries only one scheme.
func TestPushChartUsesPlainHTTPOnlyOnRequest(t *testing.T) {
	tier.Long(t)
	helm := tier.Program(t, cmp.Or(os.Getenv("HELM"), "helm"), "or its path in HELM; conda-forge: kubernetes-helm")
	registry := new(uploadRegistry)
	secure, plain := httptest.NewTLSServer(registry), httptest.NewServer(registry)
	defer secure.Close()
	defer plain.Close()
	home := t.TempDir()
	ca := filepath.Join(home, "ca.crt")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	if err := os.WriteFile(ca, certificate, 0o600); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		server            *httptest.Server
		folder, plainHTTP string
		wantPushed        bool
	}{
		{secure, "tls", "", true},
		{plain, "requested", "1", true},
		{plain, "unrequested", "", false},
	} {
		charts := test.server.Listener.Addr().String() + "/" + test.folder
		cmd := exec.Command("sh", "-euc", `. tools/lib.sh; push_chart; echo "$chart_digest"`)
		cmd.Dir = checkout
		cmd.Env = []string{
			"PATH=" + os.Getenv("PATH"), "HOME=" + home, "SSL_CERT_FILE=" + ca, "PLAIN_HTTP=" + test.plainHTTP,
			"IMAGE=registry.example/conclave:v1.2.3", "VERSION=v1.2.3", "digest=", "helm=" + helm, "charts=" + charts,
		}
		output, err := cmd.CombinedOutput()

		digest, isPushed := registry.digestByPath.Load("/v2/" + test.folder + "/conclave/manifests/1.2.3")
		printsDigest := err == nil && strings.TrimSpace(string(output)) == digest
		if isPushed != test.wantPushed || printsDigest != test.wantPushed {
			t.Errorf("push_chart to %s with PLAIN_HTTP=%q = %v, and the registry has the digest %v; want pushed: %t\n%s",
				test.server.URL, test.plainHTTP, err, digest, test.wantPushed, output)
		}
	}
}
