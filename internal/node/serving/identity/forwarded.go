package identity

import (
	"crypto/x509"
	"fmt"
)

// ForwardedCredentials are a client's unverified credentials on their way to a peer, which
// verifies them. They travel as JSON, so the field names are part of the format.
type ForwardedCredentials struct {
	// Authorization has bytes, because JSON would alter a string that isn't UTF-8.
	Authorization []byte
	Assertion     []string
	// Secure makes the peer treat the credentials as sent over TLS. It is set if the client used TLS. It is also
	// set if the node requires TLS for tokens, but exempts this client because it came over loopback.
	Secure bool
	// Certificates is the client's chain in DER. The sender has checked only that the client has the key.
	Certificates [][]byte
}

// NeedTLS reports whether the credentials may be forwarded only if the members use TLS among themselves. The
// peer can't verify Secure, or that the client has its certificate's key. It must take the sender's word, and
// only TLS proves that the sender is a member.
func (f *ForwardedCredentials) NeedTLS() bool { return f.Secure || len(f.Certificates) > 0 }

// Forwarded returns credentials in the form for a peer. The authenticator may be nil.
func (a *Authenticator) Forwarded(c Credentials) ForwardedCredentials {
	refusesPlaintext := a != nil && a.refusesPlaintext(a.trust.Load())
	// The peer can't see that the client came over loopback, and would refuse its token as sent without TLS.
	needsLoopback := c.authorization != "" && refusesPlaintext && c.fromLoopback()
	forwarded := ForwardedCredentials{
		Authorization: []byte(c.authorization),
		Assertion:     c.assertion,
		Secure:        c.tls || needsLoopback,
	}
	for _, certificate := range c.certificates {
		forwarded.Certificates = append(forwarded.Certificates, certificate.Raw)
	}
	return forwarded
}

// Parse returns the credentials for Identify.
func (f *ForwardedCredentials) Parse() (Credentials, error) {
	c := Credentials{authorization: string(f.Authorization), assertion: f.Assertion, tls: f.Secure}
	for _, der := range f.Certificates {
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return Credentials{}, fmt.Errorf("parse a forwarded certificate: %w", err)
		}
		c.certificates = append(c.certificates, certificate)
	}
	return c, nil
}
