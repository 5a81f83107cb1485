//go:build linux

package main

import (
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// sceneClusterID is the cluster that the members' certificates name.
const sceneClusterID = "0123456789abcdef0123456789abcdef"

func (l *lab) caFile() string {
	return filepath.Join(l.dataDir, pki.FileCABundle)
}

// clientTLSDir holds the member's certificate without a CA, so that the member asks clients for no certificate.
func (m *member) clientTLSDir() string {
	return filepath.Join(m.volume, "client-tls")
}

func (m *member) peerTLSDir() string {
	return filepath.Join(m.volume, "peer-tls")
}

// issueCertificates writes a new CA, and a certificate for each member that is also valid for the Service.
func (l *lab) issueCertificates() error {
	notBefore := time.Now().Add(-time.Hour)
	notAfter := time.Now().Add(24 * time.Hour)
	ca, err := pki.NewCA("gray", notBefore, notAfter)
	if err != nil {
		return err
	}
	for _, m := range l.members {
		pair, err := ca.Issue(pki.Request{
			Identities: []pki.Identity{{Cluster: sceneClusterID, Role: pki.RoleNode, Name: m.name}},
			IPs:        []net.IP{net.ParseIP(m.ip), net.ParseIP(clientIP)},
			NotBefore:  notBefore,
			NotAfter:   notAfter,
		})
		if err != nil {
			return err
		}
		err = errors.Join(
			writePair(m.clientTLSDir(), pair),
			writePair(m.peerTLSDir(), pair),
			os.WriteFile(filepath.Join(m.peerTLSDir(), pki.FileCABundle), ca.Pair.Certificate, 0o600))
		if err != nil {
			return err
		}
	}
	return os.WriteFile(l.caFile(), ca.Pair.Certificate, 0o600)
}

func writePair(dir string, pair pki.Pair) error {
	return errors.Join(
		os.Mkdir(dir, 0o700),
		os.WriteFile(filepath.Join(dir, pki.FileCertificate), pair.Certificate, 0o600),
		os.WriteFile(filepath.Join(dir, pki.FileKey), pair.Key, 0o600))
}

func (l *lab) loadCA() (*x509.CertPool, error) {
	text, err := os.ReadFile(l.caFile())
	if err != nil {
		return nil, err
	}
	return pki.ParseCABundle(text)
}
