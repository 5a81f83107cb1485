package identity

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/trust/tokenfile"
)

const reloadInterval = time.Second

// trust is a snapshot of the keys, tokens and CAs that the node trusts. It is immutable, except for the cache in
// keys and the provider's state.
type trust struct {
	// provider is the OpenID Connect provider at which people sign in. It is nil unless keys.file names one.
	provider *provider
	// keys is the last valid identity file, with the keys that sign ServiceAccount tokens.
	keys *loadedFile
	// admins and operators hold the SHA-256 of each accepted token.
	admins, operators map[[32]byte]bool
	// keysError and adminError say why the identity file and the admin token file are unusable, or are empty.
	keysError, adminError string
	userCAs, adminCAs     *x509.CertPool
	// changed is closed when another snapshot replaces this one.
	changed chan struct{}
}

// Run reloads the files every second, and keeps the provider's keys current, until ctx ends.
func (a *Authenticator) Run(ctx context.Context) {
	for {
		p := a.trust.Load().provider
		if p != nil {
			p.refreshIfDue(a.options.Now())
		}
		if !bounded.SleepAligned(ctx, reloadInterval) {
			if p != nil {
				p.stop()
			}
			return
		}
		a.Reload()
	}
}

// Changed returns a channel that closes at the next change of keys, token files
// or CAs. A long request must then call Identify again.
func (a *Authenticator) Changed() <-chan struct{} { return a.trust.Load().changed }

// Reload reads the files. If the identity file is unusable, its last good version stays in use. If the admin
// token file is unusable, all admin tokens are refused, as on the operations port.
func (a *Authenticator) Reload() {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	o := &a.options
	old := a.trust.Load()
	next := &trust{
		keys:     old.keys,
		provider: old.provider,
		userCAs:  pool(o.UserCAs),
		adminCAs: pool(o.AdminCAs),
		changed:  make(chan struct{}),
	}
	if keys, err := readKeys(o.File, old.keys); err != nil {
		next.keysError = "identity file " + o.File + ": " + err.Error()
		if next.keysError != old.keysError {
			logUnusable(o.Logger, next.keysError, old.keys)
		}
	} else if keys != old.keys {
		next.keys = keys
		next.provider = a.providerFor(keys.file.OIDC, old.provider)
		logLoaded(o.Logger, keys)
	}
	var err error
	if next.admins, err = readTokens(o.AdminTokenFile); err != nil {
		next.adminError = err.Error()
		if next.adminError != old.adminError {
			o.Logger.Error("admin tokens are refused until their file is fixed", "error", err)
		}
	}
	next.operators, _ = readTokens(o.OperatorTokenFile) // The operations port reports an unusable file.
	if !next.equal(old) {
		a.trust.Store(next)
		close(old.changed)
	}
}

// providerFor returns the provider for a configuration, or nil if there is no configuration. It reuses current, with
// its keys, if the configuration is unchanged, and otherwise stops it.
func (a *Authenticator) providerFor(config *admin.OIDC, current *provider) *provider {
	if current != nil {
		if reflect.DeepEqual(config, &current.config) {
			return current
		}
		current.stop()
	}
	if config == nil {
		return nil
	}
	return a.newProvider(config)
}

// notifyChanged closes the channel of Changed.
func (a *Authenticator) notifyChanged() {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	old := a.trust.Load()
	next := *old
	next.changed = make(chan struct{})
	a.trust.Store(&next)
	close(old.changed)
}

func (t *trust) equal(u *trust) bool {
	return t.keys == u.keys && t.keysError == u.keysError && t.adminError == u.adminError &&
		t.userCAs == u.userCAs && t.adminCAs == u.adminCAs && maps.Equal(t.admins, u.admins) &&
		maps.Equal(t.operators, u.operators)
}

func pool(current func() *x509.CertPool) *x509.CertPool {
	if current == nil {
		return nil
	}
	return current()
}

// readTokens returns the SHA-256 of each token in a file.
func readTokens(file string) (map[[32]byte]bool, error) {
	sums := make(map[[32]byte]bool)
	if file == "" {
		return sums, nil
	}
	tokens, err := tokenfile.Read(file)
	for _, token := range tokens {
		sums[sha256.Sum256(token)] = true
	}
	return sums, err
}

// Status describes the keys and the work of an Authenticator.
type Status struct {
	// KeyIDs are sorted.
	KeyIDs []string
	// FileError says why the identity file is unusable.
	FileError string
	// UnknownKeyTime is when a token last failed with UnknownKey.
	UnknownKeyTime time.Time
	CachedTokens   int
	// Verifications counts signature checks of tokens and certificates.
	Verifications uint64
	// SignIn is nil without a provider.
	SignIn *admin.SignInStatus
}

// Status returns the current status.
func (a *Authenticator) Status() Status {
	t := a.trust.Load()
	s := Status{
		KeyIDs:        slices.Sorted(maps.Keys(t.keys.byID)),
		FileError:     t.keysError,
		CachedTokens:  t.keys.cache.len(),
		Verifications: a.verifications.Load(),
	}
	if p := t.provider; p != nil {
		state := p.state.Load()
		s.SignIn = &admin.SignInStatus{
			Issuer: p.config.Issuer,
			Digest: p.config.Digest(),
			Keys:   len(state.keys.byID),
			Error:  state.err,
		}
		s.CachedTokens += state.keys.cache.len()
	}
	if at := a.lastUnknownKeyTime.Load(); at != nil {
		s.UnknownKeyTime = *at
	}
	return s
}
