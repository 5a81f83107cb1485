package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// maxTrustedCAs limits the size of a bundle whose CA keeps changing. The oldest CAs are dropped first.
const maxTrustedCAs = 8

// ErrCAUnusable means that a supplied CA can't issue certificates.
var ErrCAUnusable = errors.New("the CA can't issue certificates")

// Trust is the rotation state of a cluster whose CA the user supplies and renews.
type Trust struct {
	// Bundle holds the trusted CA certificates as PEM, oldest first.
	Bundle []byte
	// Since is when the newest CA joined the bundle.
	Since time.Time
}

// Follow returns the state after all renewals that are due at now, for a CA that the user supplies. wanted lists
// the required leaf certificates by holder. Follow never needs an earlier CA's key.
//
// A new CA joins the bundle at once. Certificates of an earlier CA stay in use for Overlap, or for half of their
// remaining lifetime if that half is shorter. One more Overlap after their replacement, the earlier CA leaves the
// bundle.
//
// The bundle holds the supplied CA itself, even if it is an intermediate. Its root may sign for other parties,
// which the cluster must not trust. Each leaf then carries the chain, for clients that trust only the root.
//
// The returned state doesn't contain the supplied CA's key. The operator saves the state in its own Secrets, so a copy
// there would expose the user's key in a second place.
func (p Policy) Follow(now time.Time, supplied Pair, state State, wanted map[string]Request) (State, error) {
	ca, chain, err := parseSuppliedCA(supplied, now)
	if err != nil {
		return State{}, fmt.Errorf("%w: %w", ErrCAUnusable, err)
	}
	trusted, since := p.addToTrust(now, state.Trust, ca)
	next := State{Leaves: map[string]Pair{}, Trust: Trust{Since: since}}

	// Earlier CAs can be dropped once the current CA and every leaf have been in place for Overlap.
	rotationDone := now.Sub(since) >= p.Overlap
	for name, request := range wanted {
		leaf := parseLeaf(state.Leaves[name])
		if leaf != nil && matchesRequest(leaf, request) && p.staysInUse(now, leaf, ca, trusted, since) {
			next.Leaves[name] = state.Leaves[name]
			rotationDone = rotationDone && now.Sub(p.issuedAt(leaf)) >= p.Overlap
			continue
		}
		pair, err := p.issueLeaf(now, ca, request)
		if err != nil {
			return State{}, fmt.Errorf("%w: %w", ErrCAUnusable, err)
		}
		if err := ca.verify(pair, now); err != nil {
			return State{}, fmt.Errorf("%w: the certificate of %s would be invalid: %w", ErrCAUnusable, name, err)
		}
		pair.Certificate = append(pair.Certificate, chain...)
		next.Leaves[name] = pair
		rotationDone = false
	}
	for _, c := range trusted {
		if !rotationDone || c.Equal(ca.certificate) {
			next.Trust.Bundle = append(next.Trust.Bundle, encodeCertificate(c.Raw)...)
		}
	}
	return next, nil
}

// addToTrust returns the bundle's unexpired CAs, with ca added if it is new. since is when the newest CA joined.
func (p Policy) addToTrust(now time.Time, trust Trust, ca *CA) (trusted []*x509.Certificate, since time.Time) {
	hasExpired := func(c *x509.Certificate) bool { return now.After(c.NotAfter) }
	trusted = slices.DeleteFunc(parseBundle(trust.Bundle), hasExpired)
	isNew := !slices.ContainsFunc(trusted, ca.certificate.Equal)
	if isNew {
		trusted = append(trusted, ca.certificate)
		if excess := len(trusted) - maxTrustedCAs; excess > 0 {
			trusted = trusted[excess:]
		}
	}
	// Start the overlap now if the CA is new, or if the recorded start is missing or is in the future.
	if isNew || trust.Since.IsZero() || trust.Since.After(now.Add(p.Skew)) {
		return trusted, now.UTC().Truncate(time.Second)
	}
	return trusted, trust.Since
}

// Resume switches from a supplied CA back to a CA that the policy creates, in the same steps as Follow. Once the
// result's Trust is zero, the caller goes back to calling Next.
func (p Policy) Resume(now time.Time, state State, wanted map[string]Request) (State, error) {
	// Create or renew only the policy's own CA, without leaves. Then rotate to it as if the user had supplied
	// it.
	own, err := p.Next(now, State{CAs: state.CAs}, nil)
	if err != nil {
		return State{}, err
	}
	newest := own.CAs[len(own.CAs)-1]
	next, err := p.Follow(now, newest, state, wanted)
	if err != nil {
		return State{}, err
	}
	next.CAs = own.CAs
	// The rotation is over once the bundle holds only that CA.
	if bytes.Equal(next.Trust.Bundle, newest.Certificate) {
		next.Trust = Trust{}
	}
	return next, nil
}

// staysInUse reports whether a leaf needs no replacement yet. since is when the newest CA joined the bundle.
func (p Policy) staysInUse(
	now time.Time, leaf *x509.Certificate, ca *CA, trusted []*x509.Certificate, since time.Time,
) bool {
	signedBy := func(c *x509.Certificate) bool {
		return bytes.Equal(leaf.RawIssuer, c.RawSubject) && leaf.CheckSignatureFrom(c) == nil
	}
	switch {
	case isPostdated(now, leaf, p.LeafLifetime), p.isForcedBeforeValid(now, leaf, p.RenewLeavesBefore):
		// The leaf isn't valid yet, because its issuer's clock was ahead.
		return false
	case !signedBy(ca.certificate):
		// The leaf is from an earlier CA. Keep it while that CA is trusted, so that all holders can load the new
		// bundle first, but replace it well before it expires.
		remainingLifetime := leaf.NotAfter.Sub(since)
		keepFor := min(p.Overlap, remainingLifetime/2)
		return slices.ContainsFunc(trusted, signedBy) && now.Sub(since) < keepFor
	case leaf.NotAfter.Equal(ca.NotAfter()):
		// No leaf outlasts its CA, so a renewal wouldn't extend this leaf. Renew it only on request.
		return !p.isRenewalForced(now, leaf, p.RenewLeavesBefore)
	}
	return !p.needsRenewal(now, leaf, p.RenewLeavesBefore)
}

// parseSuppliedCA parses a supplied CA, and checks that it is valid now. chain holds the intermediates to append
// to each leaf, as PEM.
func parseSuppliedCA(pair Pair, now time.Time) (ca *CA, chain []byte, err error) {
	if ca, err = ParseCA(pair); err != nil {
		return nil, nil, err
	}
	if c := ca.certificate; now.Before(c.NotBefore) || now.After(c.NotAfter) {
		return nil, nil, fmt.Errorf("it is valid only from %s to %s",
			c.NotBefore.UTC().Format(time.RFC3339), c.NotAfter.UTC().Format(time.RFC3339))
	}
	for _, c := range parseBundle(pair.Certificate) {
		// Skip the root, whose issuer is itself.
		if !bytes.Equal(c.RawIssuer, c.RawSubject) {
			chain = append(chain, encodeCertificate(c.Raw)...)
		}
	}
	return ca, chain, nil
}

// verify checks a new certificate as a peer would. A CA's name constraints or key
// usage can rule it out.
func (a *CA) verify(pair Pair, now time.Time) error {
	keyPair, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.certificate)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := keyPair.Leaf.Verify(x509.VerifyOptions{
			Roots:       roots,
			CurrentTime: now,
			KeyUsages:   []x509.ExtKeyUsage{usage},
		}); err != nil {
			return err
		}
	}
	return nil
}

// parseBundle returns the readable certificates of a PEM text.
func parseBundle(text []byte) (certificates []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, c)
		}
	}
	return certificates
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// Trusted returns the number of CAs in Bundle.
func (s State) Trusted() int { return len(parseBundle(s.Bundle())) }
