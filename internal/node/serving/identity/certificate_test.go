package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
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

// newChain returns a root CA, and the chain of user:ci behind an intermediate CA. The intermediate expires in an
// hour, and the other two certificates in a day.
func newChain(t *testing.T) (*x509.CertPool, []*x509.Certificate) {
	t.Helper()
	var issuer *x509.Certificate
	var issuerKey *ecdsa.PrivateKey
	// issue signs a certificate with the previous one. The first signs itself.
	issue := func(name string, lifetime time.Duration, template *x509.Certificate) *x509.Certificate {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(t, err)
		template.Subject, template.BasicConstraintsValid = pkix.Name{CommonName: name}, true
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(lifetime)
		if issuer == nil {
			issuer, issuerKey = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), issuerKey)
		check(t, err)
		issuer, err = x509.ParseCertificate(der)
		check(t, err)
		issuerKey = key
		return issuer
	}
	roots := x509.NewCertPool()
	roots.AddCert(issue("root", 24*time.Hour, &x509.Certificate{IsCA: true}))
	intermediate := issue("intermediate", time.Hour, &x509.Certificate{IsCA: true})
	user := pki.Identity{Cluster: "ours", Role: pki.RoleUser, Name: "ci"}
	leaf := issue("ci", 24*time.Hour, &x509.Certificate{URIs: []*url.URL{user.URI()}})
	return roots, []*x509.Certificate{leaf, intermediate}
}

// withChain returns a request on a new connection.
func withChain(t *testing.T, chain []*x509.Certificate) *http.Request {
	t.Helper()
	r := &http.Request{TLS: &tls.ConnectionState{PeerCertificates: chain}}
	return r.WithContext(ConnContext(t.Context(), nil))
}

func TestCertificateExpiresWithIntermediateCA(t *testing.T) {
	roots, chain := newChain(t)
	f := newFixture(t, func(o *Options) { o.UserCAs = func() *x509.CertPool { return roots } })
	f.refuses(withChain(t, chain[:1]), Issuer)

	r, end := withChain(t, chain), chain[1].NotAfter
	if got := f.accepts(r, "user:ci").Expires; !got.Equal(end) {
		t.Errorf("Expires = %v, want the intermediate CA's %v", got, end)
	}
	f.now = end.Add(-time.Second)
	f.accepts(r, "user:ci")
	f.now = end.Add(time.Second)
	f.refuses(r, Issuer)
}

func TestCertificateChainLimit(t *testing.T) {
	roots, chain := newChain(t)
	f := newFixture(t, func(o *Options) { o.UserCAs = func() *x509.CertPool { return roots } })
	ofLength := func(length int) *http.Request {
		return withChain(t, slices.Concat(chain[:1], slices.Repeat(chain[1:], length-1)))
	}
	f.accepts(ofLength(maxChain), "user:ci")
	f.refuses(ofLength(maxChain+1), Malformed)
}

func TestForwardedCertificateIsVerifiedByPeer(t *testing.T) {
	roots, chain := newChain(t)
	sender := newFixture(t) // It trusts no CA.
	encoded, err := json.Marshal(sender.Forwarded(CredentialsOf(withChain(t, chain))))
	check(t, err)
	var forwarded ForwardedCredentials
	check(t, json.Unmarshal(encoded, &forwarded))
	credentials, err := forwarded.Parse()
	check(t, err)

	peer := newFixture(t, func(o *Options) { o.UserCAs = func() *x509.CertPool { return roots } })
	want := peer.accepts(withChain(t, chain), "user:ci")
	if got, err := peer.Identify(credentials, peer.policy); err != nil || got != want {
		t.Errorf("Identify = %+v, %v; want %+v, as without forwarding", got, err, want)
	}
	peer = newFixture(t, func(o *Options) { o.UserCAs = newCA(t).current })
	if got, err := peer.Identify(credentials, peer.policy); err == nil || got != anonymous {
		t.Errorf("Identify with another CA = %+v, %v; want anonymous and an error", got, err)
	}

	forwarded.Certificates[0] = forwarded.Certificates[0][:100]
	if _, err := forwarded.Parse(); err == nil {
		t.Error("Parse accepted a truncated certificate, want an error")
	}
}
