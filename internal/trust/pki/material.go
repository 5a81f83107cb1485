package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// These are the PEM files of a certificate directory, named as in a Kubernetes Secret of type kubernetes.io/tls.
// FileCertificate holds the leaf, optionally followed by intermediates. FileCABundle holds one or more trusted
// CA certificates.
const (
	FileCertificate = "tls.crt"
	FileKey         = "tls.key"
	FileCABundle    = "ca.crt"
)

// fileBytesMax bounds each file.
const fileBytesMax = 1 << 20

// Material is the parsed and validated content of a certificate directory. It is immutable.
type Material struct {
	// Certificate is the certificate chain and key. Its Leaf is set.
	Certificate tls.Certificate
	// CAs holds the trusted CAs. It is nil if the directory has no CA bundle.
	CAs *x509.CertPool
	// firstToExpire is the certificate whose expiry ends the chain: the leaf, an intermediate or the CA.
	firstToExpire *x509.Certificate
	// raw holds the files that were parsed. Reload compares them to detect changes.
	raw pemFiles
}

// pemFiles is the unparsed content of a certificate directory.
type pemFiles struct {
	certificate []byte
	key         []byte
	// caBundle is nil if the directory has no CA bundle.
	caBundle []byte
}

// NotAfter returns when handshakes begin to fail, which is the earliest expiry in the certificate's chain.
func (m *Material) NotAfter() time.Time { return m.firstToExpire.NotAfter }

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// hasContent reports whether m was parsed from exactly these bytes.
func (m *Material) hasContent(raw pemFiles) bool {
	return bytes.Equal(m.raw.certificate, raw.certificate) &&
		bytes.Equal(m.raw.key, raw.key) &&
		bytes.Equal(m.raw.caBundle, raw.caBundle)
}

// readFiles reads the certificate, key and CA bundle in dir. Unless requireCAs is set, the bundle may be
// missing, and is then nil.
func readFiles(dir string, requireCAs bool) (raw pemFiles, err error) {
	if raw.certificate, err = readFile(filepath.Join(dir, FileCertificate)); err != nil {
		return raw, err
	}
	if raw.key, err = readFile(filepath.Join(dir, FileKey)); err != nil {
		return raw, err
	}
	raw.caBundle, err = readFile(filepath.Join(dir, FileCABundle))
	if !requireCAs && errors.Is(err, os.ErrNotExist) {
		return raw, nil
	}
	return raw, err
}

func readFile(path string) ([]byte, error) {
	// Opening a named pipe would block until it has a writer.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return bounded.ReadFile(path, fileBytesMax)
}

// parseMaterial parses the result of readFiles. It checks that the key matches the certificate, that the
// certificate allows the usages, and that it chains to the CA bundle, if there is one. No error includes the
// private key.
func parseMaterial(dir string, raw pemFiles, now time.Time, usages ...x509.ExtKeyUsage) (*Material, error) {
	m := &Material{raw: raw}
	var err error
	if m.Certificate, err = tls.X509KeyPair(raw.certificate, raw.key); err != nil {
		return nil, fmt.Errorf("%s and %s: %w", filepath.Join(dir, FileCertificate), FileKey, err)
	}
	for _, usage := range usages {
		if err := checkUsage(m.Certificate.Leaf, usage); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(dir, FileCertificate), err)
		}
	}
	presented := []*x509.Certificate{m.Certificate.Leaf}
	for i, der := range m.Certificate.Certificate[1:] {
		intermediate, err := x509.ParseCertificate(der)
		if err != nil && raw.caBundle == nil {
			continue // Without a bundle, only the clients verify the chain, and they may read more than Go does.
		}
		if err != nil {
			return nil, fmt.Errorf("%s: block %d: %w", filepath.Join(dir, FileCertificate), i+2, err)
		}
		presented = append(presented, intermediate)
	}
	if raw.caBundle == nil {
		m.firstToExpire = slices.MinFunc(presented, byExpiry)
		return m, nil
	}
	if m.CAs, err = ParseCABundle(raw.caBundle); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, FileCABundle), err)
	}
	chains, err := verifyChains(presented, m.CAs, now)
	if err != nil {
		return nil, fmt.Errorf("%s: not issued by any of %s: %w", filepath.Join(dir, FileCertificate), FileCABundle, err)
	}
	// One valid chain is enough. So a renewed CA counts, even while the bundle still has its old certificate.
	var ends []*x509.Certificate
	for _, chain := range chains {
		ends = append(ends, slices.MinFunc(chain, byExpiry))
	}
	m.firstToExpire = slices.MaxFunc(ends, byExpiry)
	return m, nil
}

// checkUsage returns an error if the certificate's extended key usage excludes usage (RFC 5280, section
// 4.2.1.12). The other side of a handshake would refuse such a certificate.
func checkUsage(leaf *x509.Certificate, usage x509.ExtKeyUsage) error {
	usageCount := len(leaf.ExtKeyUsage) + len(leaf.UnknownExtKeyUsage)
	if usageCount == 0 || slices.Contains(leaf.ExtKeyUsage, usage) ||
		slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		return nil
	}
	side := "server (serverAuth)"
	if usage == x509.ExtKeyUsageClientAuth {
		side = "client (clientAuth)"
	}
	return fmt.Errorf("by its extended key usage, the certificate may not be used by a %s", side)
}

// ParseCABundle parses CA certificates in PEM. Every block must be a valid certificate, because a silently
// skipped CA would only be noticed much later.
func ParseCABundle(text []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	found := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		found++
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("block %d is a %s and not a CERTIFICATE", found, block.Type)
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("block %d: %w", found, err)
		}
		pool.AddCert(certificate)
	}
	if found == 0 {
		return nil, errors.New("it holds no certificate in PEM")
	}
	// pem.Decode silently skips truncated or garbled blocks, so count their markers.
	begun := bytes.Count(text, []byte("-----BEGIN "))
	ended := bytes.Count(text, []byte("-----END "))
	if begun != found || ended != found {
		return nil, fmt.Errorf("%d blocks begin and %d end, and only %d can be read", begun, ended, found)
	}
	return pool, nil
}

// verifyChains returns the chains from the first presented certificate to the CAs, or an error if there is none. It
// clamps now to that certificate's validity period, because the Store checks expiry separately.
func verifyChains(presented []*x509.Certificate, cas *x509.CertPool, now time.Time) ([][]*x509.Certificate, error) {
	leaf := presented[0]
	if now.Before(leaf.NotBefore) {
		now = leaf.NotBefore
	} else if now.After(leaf.NotAfter) {
		now = leaf.NotAfter
	}
	intermediates := x509.NewCertPool()
	for _, certificate := range presented[1:] {
		intermediates.AddCert(certificate)
	}
	return leaf.Verify(x509.VerifyOptions{
		Roots: cas, Intermediates: intermediates, CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
}
