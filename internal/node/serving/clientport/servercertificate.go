package clientport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

const (
	// serverLabel stands for the server certificate where metrics and logs name a port.
	serverLabel = "server"
	// serverRetryInterval is the time between attempts to read a server certificate that was never usable.
	serverRetryInterval = time.Second
)

// serverCertificate is a second certificate of the HTTPS port, which clients select by SNI.
//
// The node starts even if this certificate is unusable, because one missing Secret would otherwise stop every member.
// The certificate is offered in addition to the cluster's own, not in its place. Otherwise the operator would have to
// trust its issuer, and could send its token to any server that has a certificate from that issuer.
type serverCertificate struct {
	nodeName string
	options  pki.Options
	// store is nil until the files have been usable once.
	store       atomic.Pointer[pki.Store]
	loggedError string
}

// newServerCertificate tries to load the server certificate. It returns nil if the options name none.
func newServerCertificate(o *Options) *serverCertificate {
	if o.ServerTLS == "" {
		return nil
	}
	s := &serverCertificate{nodeName: o.Name, options: pki.Options{
		Dir:       strings.ReplaceAll(o.ServerTLS, namePlaceholder, o.Name),
		CAsUnused: true,
		Usages:    []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		Check:     checkHasHosts,
		Logger:    o.Logger.With("port", serverLabel),
	}}
	s.open()
	return s
}

// open tries to load the certificate. It logs a failure only if the error has changed.
func (s *serverCertificate) open() {
	store, err := pki.Open(s.options)
	if err == nil {
		s.store.Store(store)
		return
	}
	if err.Error() != s.loggedError {
		s.loggedError = err.Error()
		s.options.Logger.Error("the certificate of server-tls is unusable; clients get that of client-tls until you repair it",
			"error", err)
	}
}

// watch follows changes of the files until ctx ends.
func (s *serverCertificate) watch(ctx context.Context) {
	for s.store.Load() == nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(serverRetryInterval):
			s.open()
		}
	}
	s.store.Load().Watch(ctx)
}

// addTo makes a configuration present the server certificate where it applies. Client certificates are unaffected.
func (s *serverCertificate) addTo(outer *tls.Config) {
	defaultConfig := outer.GetConfigForClient
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := defaultConfig(hello)
		store := s.store.Load()
		if err != nil || store == nil {
			return config, err
		}
		certificate := store.Current().Certificate
		if s.appliesTo(hello.ServerName, certificate.Leaf) {
			config = config.Clone()
			config.Certificates = []tls.Certificate{certificate}
		}
		return config, nil
	}
}

// appliesTo reports whether a client that asks for serverName gets the server certificate.
func (s *serverCertificate) appliesTo(serverName string, leaf *x509.Certificate) bool {
	if serverName == "" {
		return len(leaf.IPAddresses) > 0 // A client that dials an IP address sends no name.
	}
	// The operator and the kubectl plugin use these names, and trust only the cluster's CA.
	firstLabel, _, _ := strings.Cut(serverName, ".")
	if serverName == "localhost" || firstLabel == s.nodeName {
		return false
	}
	return leaf.VerifyHostname(serverName) == nil
}
