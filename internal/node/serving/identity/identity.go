package identity

import (
	"cmp"
	"crypto/x509"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// MaxTokenBytes limits a bearer token.
	MaxTokenBytes = 8 << 10
	// MaxCachedTokens is the default and the limit of Options.CachedTokens.
	MaxCachedTokens = 20_000
)

// Options configure an Authenticator. The zero value accepts only store tokens, which the store's access
// document lists.
type Options struct {
	// File holds an admin.IdentityFile. It may be missing.
	File           string
	AdminTokenFile string
	// OperatorTokenFile holds the operator's tokens. They are valid only with access.AssertionHeader, which
	// names the Kubernetes resource that the operator acts for.
	OperatorTokenFile string
	// ClusterID is the cluster that certificates must name.
	ClusterID string
	// UserCAs may issue users' certificates. AdminCAs may issue admins' too. Either
	// may be nil or return nil. A changed set of CAs must be a new pool.
	UserCAs, AdminCAs func() *x509.CertPool
	// PlaintextTokens says whether tokens may be sent without TLS: Allowed or Refused, in any letter case. It
	// overrides the identity file's field of that name. If neither is set, they are refused if HTTPS is true.
	// Clients on loopback are always exempt.
	PlaintextTokens string
	// HTTPS is set if the node serves HTTPS.
	HTTPS bool
	// CachedTokens limits the cache of verified ServiceAccount tokens.
	CachedTokens int
	Now          func() time.Time
	Logger       *slog.Logger
}

// Authenticator identifies callers. It is safe for concurrent use.
type Authenticator struct {
	options Options
	// trust holds the current keys, tokens and CAs. reloadMu serializes its replacements.
	trust    atomic.Pointer[trust]
	reloadMu sync.Mutex

	// verifySlots is a semaphore with a slot for each CPU.
	verifySlots chan struct{}
	// pending counts the JWT verifications that are running or waiting.
	pending            atomic.Int64
	verifications      atomic.Uint64
	lastUnknownKeyTime atomic.Pointer[time.Time]
}

// New returns an Authenticator that has read its files once. An unusable file is only logged, so that other
// credentials keep working.
func New(o Options) *Authenticator {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	o.CachedTokens = min(cmp.Or(o.CachedTokens, MaxCachedTokens), MaxCachedTokens)
	if o.Now == nil {
		o.Now = time.Now
	}
	a := &Authenticator{options: o, verifySlots: make(chan struct{}, runtime.GOMAXPROCS(0))}
	a.trust.Store(&trust{keys: new(loadedFile), changed: make(chan struct{})})
	a.Reload()
	return a
}

var anonymous = access.Caller{Name: access.Anonymous}

// Identify returns the caller, who is anonymous without credentials. A token takes
// precedence over a certificate. The credential fails from Caller.Expires on.
//
// Every error is an *Error, and comes with the anonymous caller. The exception is a valid token that was sent
// without TLS (cause Plaintext). Such a token is refused only where the access rules are enforced, so its holder
// is returned with the error.
func (a *Authenticator) Identify(c Credentials, policy *access.Policy) (access.Caller, error) {
	if c.empty() {
		return anonymous, nil
	}
	t, now := a.trust.Load(), a.options.Now()
	var caller access.Caller
	var err *Error
	switch {
	// The operator acts for a Kubernetes resource.
	case c.Asserts():
		caller, err = t.identifyAssertion(&c)
	case c.authorization != "":
		caller, err = a.identifyBearer(t, c.connection, c.authorization, policy, now)
	default:
		caller, err = a.identifyCertificate(t, c.connection, c.certificates, now)
	}
	switch {
	case err != nil:
		return anonymous, err
	case !caller.Expires.IsZero() && !now.Before(caller.Expires):
		return anonymous, expired(caller.Expires, now).withCaller(&caller)
	case policy.Revoked(caller):
		remedy := "ask an admin for a new one"
		if strings.HasPrefix(caller.Name, "serviceaccount:") {
			remedy = "get a new one, or replace the pod"
		} else if strings.HasPrefix(caller.Name, access.PersonPrefix) {
			remedy = signInAgain
		}
		return anonymous, fail(Revoked, "this credential of %s is revoked; %s", caller.Name, remedy).withCaller(&caller)
	case !c.tls && a.refusesPlaintext(t) && !c.fromLoopback():
		return caller, fail(Plaintext, "the token was sent without TLS; use the HTTPS port").withCaller(&caller)
	}
	return caller, nil
}

// identifyBearer returns the holder of a bearer token. It looks tokens up by SHA-256, so its timing reveals
// nothing about a valid token.
func (a *Authenticator) identifyBearer(
	t *trust, c *connection, header string, policy *access.Policy, now time.Time,
) (access.Caller, *Error) {
	scheme, token, _ := strings.Cut(header, " ")
	token = strings.TrimSpace(token)
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return anonymous, fail(Malformed, "the Authorization header has no bearer token; send Authorization: Bearer TOKEN")
	}
	if len(token) > MaxTokenBytes {
		return anonymous, fail(Malformed, "the token has %d bytes and the limit is %d; check the token file, or filter the groups at the sign-in provider",
			len(token), MaxTokenBytes)
	}
	sum := c.hash(header, token)
	// Try the caches of verified ServiceAccount tokens and ID tokens first.
	if caller := t.keys.cache.get(sum); caller != nil && now.Before(caller.Expires) {
		return *caller, nil
	}
	if t.provider != nil {
		if caller := t.provider.state.Load().keys.cache.get(sum); caller != nil && now.Before(caller.Expires) {
			return *caller, nil
		}
	}
	if t.admins[sum] {
		return access.Caller{Name: access.Admin}, nil
	}
	// A token with two dots is a JWT. Check JWTs before the store's tokens, so that a record in the store can't
	// give a pod's token another identity.
	if strings.Count(token, ".") == 2 {
		return a.identifyJWT(t, token, sum, now)
	}
	if caller, ok := policy.Token(sum); ok {
		return caller, nil
	}
	// The token lacks the prefix of store tokens, so it may be a valid admin token that this node couldn't load.
	if t.adminError != "" && !strings.HasPrefix(token, access.TokenPrefix) {
		return anonymous, fail(NoKeys, "this node can't read its admin token file; its log names the problem")
	}
	return anonymous, fail(UnknownToken, "the token is unknown or was removed; create one with conclave access token create, or read the current admin token")
}

// refusesPlaintext reports whether tokens need TLS or loopback. See Options.PlaintextTokens.
func (a *Authenticator) refusesPlaintext(t *trust) bool {
	if setting := cmp.Or(a.options.PlaintextTokens, t.keys.file.PlaintextTokens); setting != "" {
		return !strings.EqualFold(setting, admin.PlaintextAllowed)
	}
	return a.options.HTTPS
}
