package pki

import (
	"crypto/tls"
	"crypto/x509"
	"sync/atomic"
)

// maxHintBytes limits the CA files that a certificate request lists. Clients
// refuse large handshake messages.
const maxHintBytes = 64 << 10

// CAs returns the current CAs, or nil if s is nil or has none.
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
	plain := outer.GetConfigForClient
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		next := cachedConfig{own: s.Current()}
		next.other = next.own
		if other != nil {
			next.other = other.Current()
		}
		if b := last.Load(); b != nil && b.own == next.own && b.other == next.other {
			return b.config, nil
		}
		var err error
		if next.config, err = plain(hello); err != nil {
			return nil, err
		}
		next.config.ClientCAs = x509.NewCertPool()
		size := len(next.own.raw[2]) + len(next.other.raw[2])
		if size > 0 {
			next.config.ClientAuth = tls.RequestClientCert
		}
		if size <= maxHintBytes {
			next.config.ClientCAs.AppendCertsFromPEM(next.own.raw[2])
			next.config.ClientCAs.AppendCertsFromPEM(next.other.raw[2])
		}
		last.Store(&next)
		return next.config, nil
	}
	return outer
}
