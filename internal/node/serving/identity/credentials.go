package identity

import (
	"crypto/x509"
	"net/http"
	"net/netip"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
)

// Credentials are the parts of a request that identify its caller. They don't refer to
// the request, so a watch can keep them. The zero value is anonymous.
type Credentials struct {
	authorization string
	// assertion holds access.AssertionHeader, in which the operator names the resource that it acts for. It is
	// nil without that header.
	assertion    []string
	tls          bool
	certificates []*x509.Certificate
	remoteAddr   string
	// connection is nil without ConnContext.
	connection *connection
}

// CredentialsOf returns a request's credentials without checking them.
func CredentialsOf(r *http.Request) Credentials {
	c := Credentials{assertion: r.Header[access.AssertionHeader], tls: r.TLS != nil, remoteAddr: r.RemoteAddr}
	if lines := r.Header["Authorization"]; len(lines) > 0 {
		c.authorization = lines[0]
	}
	if c.tls {
		c.certificates = r.TLS.PeerCertificates
	}
	if !c.empty() {
		c.connection, _ = r.Context().Value(connectionKey{}).(*connection)
	}
	return c
}

// Asserts reports whether the request claims to act for a Kubernetes resource.
func (c *Credentials) Asserts() bool { return c.assertion != nil }

// HasStoreToken reports whether the token looks like a token issued by the store.
func (c *Credentials) HasStoreToken() bool {
	return strings.Contains(c.authorization, access.TokenPrefix)
}

// Trim frees the connection's copy of an earlier request's token. Call it before a long wait.
func (c *Credentials) Trim() {
	if c.connection != nil {
		c.connection.lastToken.Store(nil)
	}
}

func (c *Credentials) empty() bool {
	return c.authorization == "" && !c.Asserts() && len(c.certificates) == 0
}

func (c *Credentials) fromLoopback() bool {
	remote, err := netip.ParseAddrPort(c.remoteAddr)
	return err == nil && remote.Addr().IsLoopback()
}

// HasToken reports whether the request has an Authorization header, which overrides a certificate.
func (c *Credentials) HasToken() bool { return c.authorization != "" }
