package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

// ErrCALost means that the CA of existing certificates is missing or unreadable. A new CA would split the
// cluster into members with old and with new certificates, so an administrator must decide.
var ErrCALost = errors.New("the CA of the certificates is lost")

// Policy decides when a cluster's CAs and leaf certificates are renewed.
//
// Both are renewed after two thirds of their lifetime. A CA is rotated in three steps, Overlap apart: the new CA
// joins the bundle, then it issues all leaves, then the old CA leaves the bundle. Next derives the current step
// from the certificates' timestamps.
//
// A certificate that isn't valid yet means that its issuer's clock was ahead, or that the local clock is behind.
// It is replaced in two cases: if the replacement would still be valid when it begins (isPostdated), or if a recent
// renewal request shows that the local clock is right (isForcedBeforeValid).
type Policy struct {
	// CALifetime and LeafLifetime are the validity periods. LeafLifetime plus twice Overlap must be at most a
	// third of CALifetime, so that a CA outlives its leaves. A third of LeafLifetime must be at least twice
	// Overlap, which leaves time to renew a leaf and to reload it.
	CALifetime, LeafLifetime time.Duration
	// Overlap is the time between the steps of a CA rotation. All holders must reload their files within it.
	Overlap time.Duration
	// Skew backdates each certificate's NotBefore, to tolerate clock skew. It must be less than a third of
	// LeafLifetime.
	Skew time.Duration
	// RenewCAsBefore and RenewLeavesBefore force the renewal of CAs and leaves that were issued before that
	// time. A future time has no effect yet.
	RenewCAsBefore, RenewLeavesBefore time.Time
}

// DefaultPolicy renews certificates every two months and the CA after six
// years and eight months.
var DefaultPolicy = Policy{
	CALifetime:   10 * 365 * 24 * time.Hour,
	LeafLifetime: 90 * 24 * time.Hour,
	Overlap:      24 * time.Hour,
	Skew:         time.Hour,
}

// Validate returns an error if the durations break the rules in the fields' comments.
func (p Policy) Validate() error {
	if p.CALifetime <= 0 || p.LeafLifetime <= 0 || p.Overlap <= 0 || p.Skew < 0 {
		return errors.New("certificate policy: lifetimes and overlap must be positive, and skew must not be negative")
	}
	caOutlivesLeaves := 3*(p.LeafLifetime+2*p.Overlap) <= p.CALifetime
	overlapFitsLeaf := 6*p.Overlap <= p.LeafLifetime
	skewFitsLeaf := 3*p.Skew < p.LeafLifetime
	if !caOutlivesLeaves || !overlapFitsLeaf || !skewFitsLeaf {
		return fmt.Errorf("certificate policy: CA lifetime %v is too short for leaf lifetime %v, or that is too short for overlap %v or skew %v",
			p.CALifetime, p.LeafLifetime, p.Overlap, p.Skew)
	}
	return nil
}

// State holds a cluster's CAs and certificates. The zero value means that none has been issued.
type State struct {
	// CAs lists the trusted CAs with their keys, oldest first.
	CAs []Pair
	// Leaves are the certificates, by the names of their holders.
	Leaves map[string]Pair
	// Trust is set only while the user supplies the CA (see Follow), or during the return from such a CA. Next
	// ignores it and returns none.
	Trust Trust
}

// Bundle returns the certificates of all trusted CAs, as the content of FileCABundle.
func (s State) Bundle() []byte {
	if !s.Trust.Since.IsZero() {
		return s.Trust.Bundle
	}
	var all []byte
	for _, a := range s.CAs {
		all = append(all, a.Certificate...)
	}
	return all
}

// Next returns the state after all renewals that are due at now. It doesn't modify its arguments. wanted lists
// the required leaves by holder, and the policy overrides their validity periods. A leaf that is unreadable or
// doesn't match its request is reissued.
//
// The caller must store the CAs before the leaves, because a leaf is useless without its CA.
func (p Policy) Next(now time.Time, state State, wanted map[string]Request) (State, error) {
	if err := p.Validate(); err != nil {
		return State{}, err
	}
	cas, err := parseCAs(state)
	if err != nil {
		return State{}, err
	}
	trusted, possibleSigners := p.usableCAs(now, cas)

	// Step 1 of a rotation: add a new CA to the bundle.
	if p.needsNewCA(now, possibleSigners) {
		newCA, err := NewCA("conclave", now.Add(-p.Skew), now.Add(p.CALifetime))
		if err != nil {
			return State{}, err
		}
		trusted = sortByAge(append(trusted, newCA))
		possibleSigners = append(possibleSigners, newCA)
	}

	// Step 2: once the new CA has been trusted for Overlap, it becomes the signer, and reissues all leaves.
	signer := p.signer(now, possibleSigners)
	leaves, lastIssued, err := p.renewLeaves(now, signer, state.Leaves, wanted)
	if err != nil {
		return State{}, err
	}

	// Step 3: all holders have had time to load the signer's leaves, so drop the older CAs.
	if now.Sub(lastIssued) >= p.Overlap {
		trusted = slices.DeleteFunc(trusted, func(a *CA) bool {
			return a.certificate.NotBefore.Before(signer.certificate.NotBefore)
		})
	}
	next := State{Leaves: leaves}
	for _, a := range trusted {
		next.CAs = append(next.CAs, a.Pair)
	}
	return next, nil
}

// usableCAs returns the CAs that stay in the bundle, and those among them that may sign. It modifies cas.
func (p Policy) usableCAs(now time.Time, cas []*CA) (trusted, possibleSigners []*CA) {
	// Stop trusting an expired CA. Also drop a CA that isn't valid yet, but only if a recent renewal request
	// proves that the local clock is right.
	trusted = slices.DeleteFunc(cas, func(ca *CA) bool {
		return now.After(ca.NotAfter()) || p.isForcedBeforeValid(now, ca.certificate, p.RenewCAsBefore)
	})
	// Without that proof, a CA from the future stays trusted, since the local clock may be the wrong one. It
	// doesn't sign, though, unless a new CA would have expired before it begins.
	for _, ca := range trusted {
		if !isPostdated(now, ca.certificate, p.CALifetime) {
			possibleSigners = append(possibleSigners, ca)
		}
	}
	return trusted, possibleSigners
}

// needsNewCA reports whether no CA may sign, or the newest one is due for renewal.
func (p Policy) needsNewCA(now time.Time, possibleSigners []*CA) bool {
	if len(possibleSigners) == 0 {
		return true
	}
	newest := possibleSigners[len(possibleSigners)-1]
	return p.needsRenewal(now, newest.certificate, p.RenewCAsBefore)
}

// renewLeaves returns a leaf for each wanted holder: the stored leaf if it can stay, or else a new one from signer.
// lastIssued is when the newest leaf was issued, or now if none is wanted.
func (p Policy) renewLeaves(
	now time.Time, signer *CA, stored map[string]Pair, wanted map[string]Request,
) (leaves map[string]Pair, lastIssued time.Time, err error) {
	leaves = map[string]Pair{}
	lastIssued = now
	for i, name := range slices.Sorted(maps.Keys(wanted)) {
		leaf := parseLeaf(stored[name])
		if leaf != nil && p.canKeepLeaf(now, leaf, signer, wanted[name]) {
			leaves[name] = stored[name]
			if issuedAt := p.issuedAt(leaf); i == 0 || issuedAt.After(lastIssued) {
				lastIssued = issuedAt
			}
			continue
		}
		leaves[name], err = p.issueLeaf(now, signer, wanted[name])
		if err != nil {
			return nil, time.Time{}, fmt.Errorf("certificate of %s: %w", name, err)
		}
		lastIssued = now
	}
	return leaves, lastIssued, nil
}

// canKeepLeaf reports whether a leaf needs no renewal, comes from the current signer and still matches its request.
func (p Policy) canKeepLeaf(now time.Time, leaf *x509.Certificate, signer *CA, request Request) bool {
	if isPostdated(now, leaf, p.LeafLifetime) || p.needsRenewal(now, leaf, p.RenewLeavesBefore) {
		return false
	}
	isFromSigner := leaf.CheckSignatureFrom(signer.certificate) == nil
	return isFromSigner && matchesRequest(leaf, request)
}

// issueLeaf issues the requested leaf with the policy's validity period.
func (p Policy) issueLeaf(now time.Time, signer *CA, request Request) (Pair, error) {
	request.NotBefore = now.Add(-p.Skew)
	request.NotAfter = now.Add(p.LeafLifetime)
	return signer.Issue(request)
}

// needsRenewal reports whether two thirds of a certificate's lifetime have passed, or its renewal is forced.
func (p Policy) needsRenewal(now time.Time, c *x509.Certificate, requestedAt time.Time) bool {
	issuedAt := p.issuedAt(c)
	lifetime := c.NotAfter.Sub(issuedAt)
	dueAt := issuedAt.Add(lifetime / 3 * 2)
	return p.isRenewalForced(now, c, requestedAt) || now.After(dueAt)
}

// isRenewalForced reports whether a renewal that was requested at requestedAt applies to c. It does if that time
// has come and c was issued earlier, or if isForcedBeforeValid says so.
func (p Policy) isRenewalForced(now time.Time, c *x509.Certificate, requestedAt time.Time) bool {
	if p.isForcedBeforeValid(now, c, requestedAt) {
		return true
	}
	// Certificates hold whole seconds.
	return !requestedAt.After(now) && p.issuedAt(c).Before(requestedAt.Truncate(time.Second))
}

// isForcedBeforeValid reports whether c isn't valid yet, and a renewal was requested within the last Overlap. If
// c isn't valid yet, either its issuer's clock was ahead, or the local clock is behind. A request whose time is
// just before now shows that the local clock is right, so c can safely be replaced.
func (p Policy) isForcedBeforeValid(now time.Time, c *x509.Certificate, requestedAt time.Time) bool {
	notValidYet := now.Before(c.NotBefore)
	requestedRecently := !requestedAt.After(now) && now.Sub(requestedAt) < p.Overlap
	return notValidYet && requestedRecently
}

// isPostdated reports whether c should be replaced because it isn't valid yet, as happens if the issuer's clock
// was ahead. The local clock might be behind instead. So isPostdated returns false if a replacement with the
// given lifetime would expire before c begins: other machines would reject that replacement.
func isPostdated(now time.Time, c *x509.Certificate, lifetime time.Duration) bool {
	notValidYet := now.Before(c.NotBefore)
	replacementExpires := now.Add(lifetime)
	return notValidYet && c.NotBefore.Before(replacementExpires)
}

// issuedAt returns when a certificate was issued, by undoing the backdating of NotBefore.
func (p Policy) issuedAt(c *x509.Certificate) time.Time { return c.NotBefore.Add(p.Skew) }

// signer returns the CA that should issue leaves: the newest CA that has been in the bundle for Overlap, or else
// the oldest CA.
func (p Policy) signer(now time.Time, cas []*CA) *CA {
	for _, a := range slices.Backward(cas) {
		if now.Sub(p.issuedAt(a.certificate)) >= p.Overlap {
			return a
		}
	}
	return cas[0]
}

// parseCAs parses the state's CAs, and returns them oldest first. Every error wraps ErrCALost.
func parseCAs(state State) ([]*CA, error) {
	if len(state.CAs) == 0 && len(state.Leaves) > 0 {
		return nil, ErrCALost
	}
	var found []*CA
	for _, pair := range state.CAs {
		a, err := ParseCA(pair)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCALost, err)
		}
		found = append(found, a)
	}
	return sortByAge(found), nil
}

// sortByAge sorts CAs in place, oldest first, and returns them.
func sortByAge(cas []*CA) []*CA {
	slices.SortStableFunc(cas, func(a, b *CA) int { return a.certificate.NotBefore.Compare(b.certificate.NotBefore) })
	return cas
}

// parseLeaf returns a pair's certificate, or nil if the pair is malformed or its key doesn't match.
func parseLeaf(pair Pair) *x509.Certificate {
	keyPair, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		return nil
	}
	return keyPair.Leaf
}

// matchesRequest reports whether leaf has exactly the identities, DNS names and IP addresses of r.
func matchesRequest(leaf *x509.Certificate, r Request) bool {
	byText := func(a, b Identity) int { return strings.Compare(a.String(), b.String()) }
	actual := slices.SortedFunc(slices.Values(Identities(leaf)), byText)
	requested := slices.SortedFunc(slices.Values(r.Identities), byText)
	if !slices.Equal(actual, requested) {
		return false
	}
	actualNames := slices.Sorted(slices.Values(leaf.DNSNames))
	requestedNames := slices.Sorted(slices.Values(r.DNSNames))
	return slices.Equal(actualNames, requestedNames) && slices.EqualFunc(leaf.IPAddresses, r.IPs, net.IP.Equal)
}

// Expires returns the earliest expiry of the wanted leaves. ok is false if one is missing or unreadable, or if
// none is wanted.
func (s State) Expires(wanted map[string]Request) (first time.Time, ok bool) {
	for name := range wanted {
		leaf := parseLeaf(s.Leaves[name])
		if leaf == nil {
			return time.Time{}, false
		}
		if !ok || leaf.NotAfter.Before(first) {
			first, ok = leaf.NotAfter, true
		}
	}
	return first, ok
}
