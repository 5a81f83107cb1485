package node

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
)

func (c *testCluster) addOptionEdit(more func(i int, o *Options)) {
	before := c.editOptions
	c.editOptions = func(i int, o *Options) { before(i, o); more(i, o) }
}

func TestInitialAccessModeIsStoredOnce(t *testing.T) {
	c, issuer := newMixedCluster(t), identitytest.New(t)
	c.addOptionEdit(func(_ int, o *Options) { o.InitialAccessMode, o.IdentityFile = access.Enforced, issuer.File })
	c.startAll()
	c.call(0, http.MethodPut, "/v1/kv/test/a", "1", http.StatusUnauthorized)
	if a := c.status(0).Access; a.DefaultMode != "enforced" || !slices.Equal(a.KeyIDs, []string{issuer.KeyID}) {
		t.Errorf("status %+v", a)
	}
	for want, change := range map[string]admin.StoreChange{
		"use open, report": {AccessMode: "Open"},
		"separate request": {AccessMode: "open", HistoryRevisions: 5},
	} {
		if _, err := c.changeStore(0, change); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", change, err, want)
		}
	}
	c.awaitStatus(0, "the floor is stored", func(s *admin.Status) bool { return s.Access.MinimumMode == "enforced" })

	c.set(1, admin.StoreChange{AccessMode: "report"})
	before, _ := c.call(0, http.MethodPut, "/v1/kv/test/a", "1", http.StatusCreated)
	c.restart(0, 0, 0)
	c.set(1, admin.StoreChange{AccessMode: "report"})
	after, _ := c.call(0, http.MethodGet, "/v1/kv/test/a", "", http.StatusOK)
	if before.Get("Conclave-Revision") != after.Get("Conclave-Revision") {
		t.Errorf("a restart or an unchanged mode took a revision: %v, then %v", before, after)
	}
	c.await(0, 2, "/metrics", http.StatusOK, `conclave_access_default_mode{mode="report"} 1`)
}

func TestStoreGrowsUnderAccessControl(t *testing.T) {
	c := newMixedCluster(t)
	c.memory[0] = 256 << 20
	c.startAll()
	small := c.set(0, admin.StoreChange{AccessMode: "enforced"})
	c.restart(0, 0, 0)
	c.awaitStatus(0, "the quota grows", func(s *admin.Status) bool { return s.Store.QuotaBytes > small.QuotaBytes })
}

func TestClientCertificatesOverTLS(t *testing.T) {
	c := newMixedCluster(t)
	k, ops, foreign := newKeyring(c.testCluster), newCA(t), newCA(t)
	opsDir := t.TempDir()
	k.put(opsDir, k.request(), ops)
	c.addOptionEdit(func(i int, o *Options) {
		if i == 0 {
			o.HTTP, o.HTTPS, o.OpsTLS = Off, c.at(0, 0), opsDir
		}
	})
	for i := range 3 {
		c.start(i)
	}
	c.await(1, 2, "/readyz", http.StatusOK, "")
	holder := func(role pki.Role, ca *pki.CA) *http.Client {
		return k.caller(new(k.request(pki.Identity{Cluster: k.cluster, Role: role, Name: "ci"})), ca, k.authority, ops)
	}
	mesh := k.caller(new(k.request()), foreign, k.authority)
	insisting := mesh.Transport.(*http.Transport).TLSClientConfig
	insisting.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &insisting.Certificates[0], nil
	}
	for client, want := range map[*http.Client]string{
		holder(pki.RoleUser, k.authority):  `"user:ci"`,
		holder(pki.RoleAdmin, ops):         `"admin"`,
		holder(pki.RoleAdmin, k.authority): "is not trusted",
		k.caller(nil, k.authority):         `"anonymous"`,
		mesh:                               `"anonymous"`,
	} {
		code, body := http.StatusServiceUnavailable, ""
		for attempt := 0; code == http.StatusServiceUnavailable && attempt < 1000 &&
			bounded.Sleep(t.Context(), replicator.Tick); attempt++ {
			code, body = sendWithClient(t, client, http.MethodGet, "https://"+c.at(0, 0)+"/v1/whoami", "")
		}
		if !strings.Contains(body, want) {
			t.Errorf("whoami = %d %s, want %s", code, body, want)
		}
	}
	if code, body := sendWithClient(t, holder(pki.RoleUser, ops), http.MethodGet,
		"https://"+c.at(0, 2)+"/admin/v1/status", ""); code != http.StatusUnauthorized {
		t.Errorf("a user at /admin: %d %s", code, body)
	}
}

func TestConsoleCanBeTurnedOff(t *testing.T) {
	c := newMixedCluster(t)
	c.addOptionEdit(func(i int, o *Options) { o.NoConsole = i == 1 })
	c.startAll()
	c.await(0, 0, "/console/", http.StatusOK, "<html")
	c.await(1, 0, "/console/", http.StatusNotFound, "")
}

func TestBadAccessOptionsNameTheRemedy(t *testing.T) {
	for want, o := range map[string]Options{
		"use open, report or enforced": {InitialAccessMode: "strict"},
		"set admin-token-file":         {InitialAccessMode: access.Enforced},
		"use allowed or refused":       {PlaintextTokens: "true"},
	} {
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate = %v, want %q", err, want)
		}
	}
}

func TestOpenNodeWarnsOnceBeyondLoopback(t *testing.T) {
	for name, test := range map[string]struct {
		host string
		mode access.Mode
		want int
	}{
		"open on all addresses": {host: "0.0.0.0", mode: access.Open, want: 1},
		"open on loopback":      {host: "127.0.0.1"},
		"enforced":              {host: "0.0.0.0", mode: access.Enforced},
	} {
		t.Run(name, func(t *testing.T) {
			logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { logFile.Close() })
			c := newMixedCluster(t)
			c.addOptionEdit(func(i int, o *Options) {
				o.InitialAccessMode, o.Insecure = test.mode, true
				o.statusPollInterval = 10 * time.Millisecond
				if i == 0 {
					o.HTTP = strings.Replace(o.HTTP, "127.0.0.1", test.host, 1)
					o.Logger = slog.New(slog.NewTextHandler(logFile, nil))
				}
			})
			c.startAll()
			countWarnings := func() int {
				text, _ := os.ReadFile(logFile.Name())
				return strings.Count(string(text), "no access rules")
			}
			c.awaitStatus(0, "the warning is logged", func(*admin.Status) bool { return countWarnings() >= test.want })
			time.Sleep(100 * time.Millisecond) // Let further polls pass.
			if got := countWarnings(); got != test.want {
				t.Errorf("got %d warnings, want %d", got, test.want)
			}
		})
	}
}
