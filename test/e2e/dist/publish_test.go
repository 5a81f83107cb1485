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
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// uploadRegistry is just enough of an OCI registry for a push. It keeps each upload under its path.
type uploadRegistry struct{ uploads sync.Map }

func (u *uploadRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	stored, exists := u.uploads.Load(r.URL.Path)
	switch {
	case r.Method == http.MethodPost:
		w.Header().Set("Location", r.URL.Path+"upload")
		w.WriteHeader(http.StatusAccepted)
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		u.uploads.Store(r.URL.Path, body)
		w.WriteHeader(http.StatusCreated)
	case exists:
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		w.Write(stored.([]byte))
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

		manifest, isPushed := registry.uploads.Load("/v2/" + test.folder + "/conclave/manifests/1.2.3")
		printsDigest := isPushed && string(output) == fmt.Sprintf("sha256:%x\n", sha256.Sum256(manifest.([]byte)))
		if isPushed != test.wantPushed || printsDigest != isPushed || isPushed != (err == nil) {
			t.Errorf("push_chart to %s with PLAIN_HTTP=%q = %v, pushed: %t, want %t\n%s",
				test.server.URL, test.plainHTTP, err, isPushed, test.wantPushed, output)
		}
	}
}
