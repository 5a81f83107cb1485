package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"
)

// Pair is a certificate and its private key, both in PEM.
type Pair struct {
	Certificate []byte
	Key         []byte
}

// CA is a certificate authority. Its key is used only to sign certificates.
type CA struct {
	// Pair is the CA's own certificate and key. To trust the CA, add the certificate to ca.crt.
	Pair        Pair
	certificate *x509.Certificate
	signer      crypto.Signer
}

// Request describes a certificate to issue.
type Request struct {
	// Identities name the certificate's holder. They become URIs in the subject alternative names.
	Identities []Identity
	// DNSNames and IPs are the addresses at which clients reach the holder, if it is a server.
	DNSNames []string
	IPs      []net.IP
	// NotBefore and NotAfter are the validity period. Issue caps NotAfter at the CA's expiry.
	NotBefore, NotAfter time.Time
}

// NewCA creates a self-signed CA.
func NewCA(name string, notBefore, notAfter time.Time) (*CA, error) {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: notBefore, NotAfter: notAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	pair, err := issue(template, nil, nil)
	if err != nil {
		return nil, fmt.Errorf("create a CA: %w", err)
	}
	return ParseCA(pair)
}

// ParseCA parses a CA's certificate and key.
func ParseCA(pair Pair) (*CA, error) {
	keyPair, err := tls.X509KeyPair(pair.Certificate, pair.Key)
	if err != nil {
		return nil, fmt.Errorf("read a CA: %w", err)
	}
	signer, ok := keyPair.PrivateKey.(crypto.Signer)
	if !ok || !keyPair.Leaf.IsCA {
		return nil, errors.New("read a CA: the certificate is not a CA certificate")
	}
	return &CA{Pair: pair, certificate: keyPair.Leaf, signer: signer}, nil
}

// NotAfter returns when the CA expires. No certificate that it issues lasts longer.
func (a *CA) NotAfter() time.Time { return a.certificate.NotAfter }

// Issue generates a key and a certificate that is valid for both server and client authentication.
func (a *CA) Issue(r Request) (Pair, error) {
	template := &x509.Certificate{
		NotBefore: r.NotBefore, NotAfter: r.NotAfter,
		DNSNames: r.DNSNames, IPAddresses: r.IPs,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.certificate.NotAfter) {
		template.NotAfter = a.certificate.NotAfter
	}
	template.Subject.CommonName = r.commonName()
	for _, id := range r.Identities {
		u := id.URI()
		if _, ok := parseIdentity(u); !ok {
			return Pair{}, fmt.Errorf("issue a certificate: %q is not a valid identity", u)
		}
		template.URIs = append(template.URIs, u)
	}
	pair, err := issue(template, a.certificate, a.signer)
	if err != nil {
		return Pair{}, fmt.Errorf("issue a certificate: %w", err)
	}
	return pair, nil
}

// commonName returns the subject's common name, cut to X.509's limit of 64 bytes. The name is only for display.
func (r *Request) commonName() string {
	name := "conclave"
	switch {
	case len(r.Identities) > 0 && r.Identities[0].Name != "":
		name = r.Identities[0].Name
	case len(r.Identities) > 0:
		name = string(r.Identities[0].Role)
	case len(r.DNSNames) > 0:
		name = r.DNSNames[0]
	}
	return name[:min(len(name), 64)]
}

// issue generates a key and a certificate signed by parent. With a nil parent, the certificate is self-signed.
func issue(template, parent *x509.Certificate, signer crypto.Signer) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return Pair{}, err
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return Pair{
		Certificate: encodeCertificate(der),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}),
	}, nil
}
