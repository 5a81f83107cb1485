package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// alpnProtocol is the only protocol that the HTTP ports offer in ALPN (RFC 7301). HTTP/2 would let one
// connection run many requests at once, and so bypass the limits on connections.
const alpnProtocol = "http/1.1"

// ServerConfig returns the TLS configuration of an HTTP server that presents the store's certificate. With
// tls.VerifyClientCertIfGiven, client certificates are verified against the store's CAs. If the store has no
// CAs, none is requested.
func (s *Store) ServerConfig(clients tls.ClientAuthType) *tls.Config {
	// Small first records would cost a system call each, and help no client that needs the whole reply.
	return s.withCurrentMaterial(&tls.Config{
		MinVersion:                  tls.VersionTLS12,
		ClientAuth:                  clients,
		NextProtos:                  []string{alpnProtocol},
		DynamicRecordSizingDisabled: true,
	})
}

// PeerServerConfig returns the TLS configuration of the peer port. It accepts only clients whose certificate was
// signed by one of the store's CAs and issued to a node of the cluster.
func (s *Store) PeerServerConfig(cluster string) *tls.Config {
	return s.withCurrentMaterial(&tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert,
		VerifyConnection: func(state tls.ConnectionState) error {
			if _, ok := Holder(state.PeerCertificates[0], cluster, RoleNode); !ok {
				return fmt.Errorf("certificate %s is not of a node of cluster %s",
					describeHolder(state.PeerCertificates[0]), cluster)
			}
			return nil
		},
	})
}

// withCurrentMaterial returns a server configuration whose every handshake uses the store's current certificate
// and CAs. It disables session resumption, which would skip the check for a certificate that has expired or
// whose CA is no longer trusted.
func (s *Store) withCurrentMaterial(base *tls.Config) *tls.Config {
	base.Time = s.options.Now
	base.SessionTicketsDisabled = true
	outer := base.Clone()
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		material := s.Current()
		config := base.Clone()
		config.Certificates = []tls.Certificate{material.Certificate}
		config.ClientCAs = material.CAs
		if material.CAs == nil { // A nil pool would trust the system's CAs.
			config.ClientCAs = x509.NewCertPool()
			if config.ClientAuth == tls.VerifyClientCertIfGiven {
				config.ClientAuth = tls.NoClientCert
			}
		}
		return config, nil
	}
	return outer
}

// PeerClientConfig returns the TLS configuration for dialing a peer port. It presents the store's certificate,
// and verifies the server against the store's CAs. It checks no host name, so the caller must check the server's
// identity with CheckIdentity.
func (s *Store) PeerClientConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &s.Current().Certificate, nil
		},
		Time:               s.options.Now,
		InsecureSkipVerify: true, // VerifyConnection verifies instead, against the current CAs.
		VerifyConnection:   s.verifyServer,
	}
}

// verifyServer verifies a server's certificate chain against the store's current CAs.
func (s *Store) verifyServer(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the peer shows no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, certificate := range state.PeerCertificates[1:] {
		intermediates.AddCert(certificate)
	}
	leaf := state.PeerCertificates[0]
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: s.Current().CAs, Intermediates: intermediates, CurrentTime: s.options.Now(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	if err != nil {
		return fmt.Errorf("certificate %s: %w", describeHolder(leaf), err)
	}
	return nil
}
