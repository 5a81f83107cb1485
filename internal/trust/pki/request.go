package pki

import (
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"
)

// maxHintBytes limits the CA bundles whose names the server lists when it requests a client certificate. Above
// it the server lists none, because clients refuse large handshake messages.
const maxHintBytes = 64 << 10

// CAs returns the current CAs, or nil if s is nil or has no CAs.
func (s *Store) CAs() *x509.CertPool {
	if s == nil {
		return nil
	}
	return s.Current().CAs
}

// RequestingConfig is like ServerConfig, but requests a client certificate and
// leaves its verification to the caller. The request lists the CAs of s and of
// other, which may be nil, so that browsers don't offer unrelated certificates.
// Without CAs there is no request.
func (s *Store) RequestingConfig(other *Store) *tls.Config {
	// The configuration is cached until either store reloads, because building it parses both bundles.
	type cachedConfig struct {
		own, other *Material
		config     *tls.Config
	}
	var last atomic.Pointer[cachedConfig]
	outer := s.ServerConfig(tls.NoClientCert)
	baseConfigFor := outer.GetConfigForClient
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		next := cachedConfig{own: s.Current()}
		// Without another store, use s twice. The pool ignores duplicates.
		next.other = next.own
		if other != nil {
			next.other = other.Current()
		}
		if cached := last.Load(); cached != nil && cached.own == next.own && cached.other == next.other {
			return cached.config, nil
		}
		var err error
		if next.config, err = baseConfigFor(hello); err != nil {
			return nil, err
		}
		requestClientCertificate(next.config, next.own.raw.caBundle, next.other.raw.caBundle)
		last.Store(&next)
		return next.config, nil
	}
	return outer
}

// requestClientCertificate makes config request a certificate from the CAs of two PEM bundles, unless both are empty.
func requestClientCertificate(config *tls.Config, ownBundle, otherBundle []byte) {
	config.ClientCAs = x509.NewCertPool()
	size := len(ownBundle) + len(otherBundle)
	if size > 0 {
		config.ClientAuth = tls.RequestClientCert
	}
	if size <= maxHintBytes {
		config.ClientCAs.AppendCertsFromPEM(ownBundle)
		config.ClientCAs.AppendCertsFromPEM(otherBundle)
	}
}
