package admin

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// OIDC describes the OpenID Connect provider at which people sign in.
type OIDC struct {
	// Issuer is the exact iss claim of the provider's ID tokens.
	Issuer string `json:"issuer"`
	// ClientID names a public client, which has no secret.
	ClientID string `json:"clientID"`
	// Scopes lists the scopes to request, to which openid is always added. The default is email, profile, groups
	// and offline_access, as far as the provider lists them.
	Scopes []string `json:"scopes,omitempty"`
	// NameClaim is email by default. Like GroupsClaim, it may be a path such as realm_access.roles.
	NameClaim string `json:"nameClaim,omitempty"`
	// GroupsClaim is groups by default.
	GroupsClaim string `json:"groupsClaim,omitempty"`
	// CA holds PEM certificates that replace the system's CAs for the provider.
	CA string `json:"ca,omitempty"`
}

// SignInStatus is a member's view of the provider.
type SignInStatus struct {
	Issuer string `json:"issuer"`
	// Digest is OIDC.Digest of the member's configuration.
	Digest string `json:"digest"`
	// Keys counts the provider's signing keys that the member holds.
	Keys int `json:"keys"`
	// Error says why the last attempt to fetch them failed.
	Error string `json:"error,omitempty"`
}

const (
	maxScopes   = 32
	maxURLBytes = 2048
)

var (
	// validWord matches printable ASCII without spaces, double quotes or backslashes, as in an OAuth scope.
	validWord = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[!#-\[\]-~]{1,253}$`)
	})
	// validHost matches a host name, an IPv4 address or a bracketed IPv6 address, with an optional port.
	validHost = regexp.MustCompile(`^([A-Za-z0-9][-A-Za-z0-9._]*|\[[0-9A-Fa-f:]+\])(:[0-9]+)?$`)
)

// Digest returns a short hash of all fields.
func (o *OIDC) Digest() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", *o))
	return hex.EncodeToString(sum[:8])
}

// Check returns an error that names the first invalid field.
func (o *OIDC) Check() error {
	if err := CheckProviderURL(o.Issuer); err != nil {
		return fmt.Errorf("issuer: %w", err)
	}
	invalid := func(word string) bool { return !validWord().MatchString(word) }
	switch {
	case strings.Contains(o.Issuer, "?") || strings.Contains(o.Issuer, "/.well-known/"):
		return errors.New("issuer: remove the query or /.well-known/ part; use the field issuer of the provider's discovery document")
	case invalid(o.ClientID):
		return errors.New("clientID must be 1 to 253 ASCII characters without spaces or quotes; copy it from the provider")
	case len(o.Scopes) > maxScopes || slices.ContainsFunc(o.Scopes, invalid):
		return fmt.Errorf("scopes is a list of at most %d single words, such as email and groups", maxScopes)
	case o.NameClaim != "" && invalid(o.NameClaim), o.GroupsClaim != "" && invalid(o.GroupsClaim):
		return errors.New("nameClaim and groupsClaim must each be the name or path of one claim, such as email or realm_access.roles")
	case o.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(o.CA)):
		return errors.New("ca has no certificate; give the CA in PEM")
	}
	return nil
}

// CheckProviderURL accepts an HTTPS URL, or an HTTP URL on loopback.
func CheckProviderURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || !isPlainURLText(text) || !validHost.MatchString(u.Host) || u.User != nil {
		return errors.New("expected a URL like https://login.example.com, without a user or a fragment")
	}
	address, _ := netip.ParseAddr(u.Hostname())
	isLoopback := address.IsLoopback() || u.Hostname() == "localhost"
	isLocalHTTP := u.Scheme == "http" && isLoopback
	if u.Scheme != "https" && !isLocalHTTP {
		return fmt.Errorf("%.200q must use https; only loopback may use http", text)
	}
	return nil
}

// isPlainURLText reports whether text is printable ASCII of at most maxURLBytes, without a space or a fragment.
func isPlainURLText(text string) bool {
	isForbidden := func(r rune) bool { return r <= ' ' || r > '~' || r == '#' }
	return len(text) <= maxURLBytes && !strings.ContainsFunc(text, isForbidden)
}
