package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

const (
	// devAdminName is the name in the admin's client certificate.
	devAdminName = "admin"
	// devCADir is the name of the CA's directory, next to the certificates' directories.
	devCADir = "authority"
	// The CA is created once, and the certificates are issued again at each start.
	devCALifetime   = 10 * 365 * 24 * time.Hour
	devCertLifetime = 365 * 24 * time.Hour
	// devClockSkew is how far certificates are backdated, to tolerate clock skew.
	devClockSkew = time.Hour
)

// certificateDir returns the directory that holds the named certificate.
func (s *devSettings) certificateDir(name string) string {
	return filepath.Join(s.dir, "tls", name)
}

// prepareTLS sets s.client. With --tls, it also issues certificates for the nodes and the admin. The CA is
// reused across starts.
func (s *devSettings) prepareTLS(now time.Time) error {
	s.client = http.DefaultClient
	if !s.tls {
		return nil
	}
	ca, err := s.loadCA(now)
	if err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	cluster := ""
	for i, name := range devNames {
		cluster = s.options(i).ClusterInEffect()
		if err := s.issue(ca, name, now, pki.Identity{Cluster: cluster, Role: pki.RoleNode, Name: name}); err != nil {
			return fmt.Errorf("tls: %w", err)
		}
	}
	if err := s.issue(ca, devAdminName, now,
		pki.Identity{Cluster: cluster, Role: pki.RoleAdmin, Name: devAdminName}); err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(ca.Pair.Certificate)
	s.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}}
	return nil
}

// loadCA reads the CA from its directory, or creates it if it doesn't exist.
func (s *devSettings) loadCA(now time.Time) (*pki.CA, error) {
	dir := s.certificateDir(devCADir)
	certificate, err := os.ReadFile(filepath.Join(dir, pki.FileCertificate))
	if errors.Is(err, fs.ErrNotExist) {
		ca, err := pki.NewCA("node dev", now.Add(-devClockSkew), now.Add(devCALifetime))
		if err != nil {
			return nil, err
		}
		return ca, writePair(dir, ca.Pair, nil)
	}
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(filepath.Join(dir, pki.FileKey))
	if err != nil {
		return nil, err
	}
	return pki.ParseCA(pki.Pair{Certificate: certificate, Key: key})
}

// issue issues a certificate for an identity on localhost, and writes it to certificateDir(name).
func (s *devSettings) issue(ca *pki.CA, name string, now time.Time, identity pki.Identity) error {
	pair, err := ca.Issue(pki.Request{
		Identities: []pki.Identity{identity},
		DNSNames:   []string{"localhost"}, IPs: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		NotBefore: now.Add(-devClockSkew), NotAfter: now.Add(devCertLifetime),
	})
	if err != nil {
		return err
	}
	return writePair(s.certificateDir(name), pair, ca.Pair.Certificate)
}

// writePair writes a key, its certificate and an optional CA bundle to dir. It writes the certificate last,
// because loadCA takes that file as proof that the directory is complete.
func writePair(dir string, pair pki.Pair, caBundle []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if caBundle != nil {
		if err := os.WriteFile(filepath.Join(dir, pki.FileCABundle), caBundle, 0o600); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, pki.FileKey), pair.Key, 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, pki.FileCertificate), pair.Certificate, 0o600)
}
