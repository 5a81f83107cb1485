package identity

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/pki"
	"github.com/conclave-dev/conclave/pkg/access"
)

type testCA struct {
	*pki.CA
	t    *testing.T
	pool *x509.CertPool
}

func newCA(t *testing.T) *testCA {
	authority, err := pki.NewCA("test", time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour))
	check(t, err)
	pool, err := pki.ParseCABundle(authority.Pair.Certificate)
	check(t, err)
	return &testCA{authority, t, pool}
}

func (ca *testCA) current() *x509.CertPool { return ca.pool }

// connect returns a request on a new connection with a one-hour certificate.
func (ca *testCA) connect(cluster string, role pki.Role, name string) *http.Request {
	pair, err := ca.Issue(pki.Request{
		Identities: []pki.Identity{{Cluster: cluster, Role: role, Name: name}},
		NotBefore:  time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour),
	})
	check(ca.t, err)
	parsed, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	check(ca.t, err)
	r := &http.Request{TLS: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{parsed.Leaf}}}
	return r.WithContext(ConnContext(ca.t.Context(), nil))
}

func TestCertificateRolesAndCAs(t *testing.T) {
	users, admins, foreign := newCA(t), newCA(t), newCA(t)
	f := newFixture(t, func(o *Options) { o.UserCAs, o.AdminCAs = users.current, admins.current })
	f.accepts(users.connect("ours", pki.RoleUser, "ci"), "user:ci")
	f.accepts(admins.connect("ours", pki.RoleUser, "admin"), "user:admin")
	f.accepts(admins.connect("ours", pki.RoleAdmin, "ops"), access.Admin)
	f.accepts(admins.connect("ours", pki.RoleNode, "a"), access.Anonymous)
	f.accepts(admins.connect("ours", pki.RoleOperator, ""), access.Anonymous)
	f.accepts(admins.connect("theirs", pki.RoleAdmin, "ops"), access.Anonymous)
	f.accepts(foreign.connect("theirs", pki.RoleUser, "ci"), access.Anonymous)
	f.refuses(users.connect("ours", pki.RoleAdmin, "ops"), Issuer)
	f.refuses(users.connect("ours", pki.RoleUser, "-ci"), Malformed)
	r := foreign.connect("ours", pki.RoleUser, "ci")
	f.refuses(r, Issuer)
	r.Header = withBearer(f.issuer.Token(account)).Header
	f.accepts(r, checkout)
}

func TestConnectionIsVerifiedOnceAndStillLosesItsIdentity(t *testing.T) {
	for cause, end := range map[Cause]func(*fixture, *testCA){
		Expired: func(f *fixture, _ *testCA) { f.now = f.now.Add(2 * time.Hour) },
		Issuer:  func(f *fixture, ca *testCA) { ca.pool = nil; f.Reload() },
		Revoked: func(f *fixture, _ *testCA) {
			f.policy = f.policy.With("", &access.Document{
				Revocations: []access.Revocation{{Who: "user:ci", IssuedBefore: f.now}},
			})
		},
	} {
		ca := newCA(t)
		f := newFixture(t, func(o *Options) { o.UserCAs = ca.current })
		r := ca.connect("ours", pki.RoleUser, "ci")
		f.now = f.now.Add(-time.Hour)
		f.refuses(r, NotYetValid)
		f.now = f.now.Add(time.Hour)
		f.accepts(r, "user:ci")
		f.accepts(r, "user:ci")
		if n := f.Status().Verifications; n != 1 {
			t.Errorf("%d verifications", n)
		}
		end(f, ca)
		f.refuses(r, cause)
	}
}
