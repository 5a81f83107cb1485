package identity

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// maxChain limits the certificates that a client presents.
	maxChain = 8
	// failureTTL is how long a connection caches a failed verification. The certificate may become valid later.
	failureTTL = time.Second
)

// certificateResult is the result for a connection's certificate under two sets of CAs.
type certificateResult struct {
	userCAs, adminCAs *x509.CertPool
	caller            access.Caller
	err               *Error
	// validUntil is zero if the result never expires.
	validUntil time.Time
}

// isValid reports whether a cached result still holds: the CAs are the same, and the result hasn't expired.
func (r *certificateResult) isValid(t *trust, now time.Time) bool {
	if r.userCAs != t.userCAs || r.adminCAs != t.adminCAs {
		return false
	}
	return r.validUntil.IsZero() || now.Before(r.validUntil)
}

// identifyCertificate returns the holder of a client certificate. It caches the result in the connection, which
// may be nil.
func (a *Authenticator) identifyCertificate(
	t *trust, c *connection, chain []*x509.Certificate, now time.Time,
) (access.Caller, *Error) {
	if c == nil {
		return a.verifyCertificate(t, chain, now)
	}
	result := c.certificate.Load()
	if result == nil || !result.isValid(t, now) {
		result = &certificateResult{userCAs: t.userCAs, adminCAs: t.adminCAs}
		result.caller, result.err = a.verifyCertificate(t, chain, now)
		result.validUntil = result.caller.Expires
		if result.err != nil {
			result.validUntil = now.Add(failureTTL)
		}
		c.certificate.Store(result)
	}
	return result.caller, result.err
}

// verifyCertificate verifies a chain and returns its holder. A certificate that names no user or admin of this
// cluster, such as a service mesh's, counts as anonymous.
func (a *Authenticator) verifyCertificate(t *trust, chain []*x509.Certificate, now time.Time) (access.Caller, *Error) {
	leaf := chain[0]
	id, ok := pki.Holder(leaf, a.options.ClusterID, pki.RoleAdmin, pki.RoleUser)
	switch {
	case !ok:
		return anonymous, nil
	case now.Before(leaf.NotBefore):
		return anonymous, notYetValid(leaf.NotBefore, now)
	case !now.Before(leaf.NotAfter):
		return anonymous, expired(leaf.NotAfter, now)
	case len(chain) > maxChain:
		return anonymous, fail(Malformed, "the chain has %d certificates; the limit is %d", len(chain), maxChain)
	}
	caller := access.Caller{
		Name:    access.Admin,
		TokenID: fmt.Sprintf("certificate:%.64s:%.40s", id.Name, leaf.SerialNumber.Text(16)),
		Issued:  leaf.NotBefore,
	}
	// Only the admin CAs may issue an admin's certificate. A user's may come from either set. The users' CA may be
	// company-wide, so it must not be able to create an admin.
	roots := []*x509.CertPool{t.adminCAs}
	flag := "--ops-tls"
	if id.Role == pki.RoleUser {
		caller.Name = "user:" + id.Name
		roots = append(roots, t.userCAs)
		flag = "--client-tls"
		if access.CheckSubject(caller.Name) != nil {
			return anonymous, fail(Malformed, "a user's name starts with a letter or digit and has at most 253 bytes; reissue the certificate")
		}
	}
	a.verifications.Add(1)
	err := errors.New("the node has no CA")
	for _, pool := range roots {
		if pool == nil { // Verify would use the system's CAs.
			continue
		}
		if caller.Expires, err = verifyChain(chain, pool, now); err == nil {
			return caller, nil
		}
	}
	return anonymous, fail(Issuer, "the certificate of %s is not trusted: %.200s; issue it for clientAuth from a CA in ca.crt of %s",
		caller.Name, err, flag)
}

// verifyChain verifies a client's chain, and returns the earliest expiry of its certificates.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) (time.Time, error) {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	verified, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return time.Time{}, err
	}
	end := chain[0].NotAfter
	for _, c := range verified[0] {
		if c.NotAfter.Before(end) {
			end = c.NotAfter
		}
	}
	return end, nil
}
