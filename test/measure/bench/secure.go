package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const issuer, audience = "https://kubernetes.default.svc.cluster.local", "bench.shop.svc"

var base64URL = base64.RawURLEncoding.EncodeToString

// credentials are a server certificate, and an issuer of ServiceAccount tokens.
type credentials struct {
	// files holds the servers' certificate, key and token settings, by file name.
	files map[string][]byte
	// client trusts that certificate.
	client *tls.Config
	signer *rsa.PrivateKey
	// tokens holds a JWT for each reader, signed with signer.
	tokens []string
}

// runCredentials returns the credentials that all clusters of a run share, because signing 15,000 tokens is
// slow.
var runCredentials = sync.OnceValues(newCredentials)

// newCredentials creates a self-signed certificate for 127.0.0.1, and an RSA key that signs tokens.
func newCredentials() (*credentials, error) {
	signer, errSigner := rsa.GenerateKey(rand.Reader, 2048)
	key, errKey := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err := errors.Join(errSigner, errKey); err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(24 * time.Hour),
	}
	certificate, errCertificate := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, errKey := x509.MarshalPKCS8PrivateKey(key)
	c := &credentials{
		signer: signer,
		client: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()},
		files: map[string][]byte{
			"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
			"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
			"identity.json": fmt.Appendf(nil, `{"audience":%q,"issuers":[{"name":%q}],"keys":[{"kty":"RSA","kid":"bench","alg":"RS256","use":"sig","n":%q,"e":"AQAB"}]}`,
				audience, issuer, base64URL(signer.N.Bytes())),
		},
	}
	c.client.RootCAs.AppendCertsFromPEM(c.files["tls.crt"])
	return c, errors.Join(errCertificate, errKey)
}

// sign adds tokens until there are count. Each token names a different ServiceAccount and pod.
func (c *credentials) sign(count int) error {
	for i := len(c.tokens); i < count; i++ {
		now := time.Now().Unix()
		claims := fmt.Appendf(nil, `{"iss":%q,"aud":[%q],"iat":%d,"nbf":%[3]d,"exp":%d,"jti":"%036[5]d","sub":"system:serviceaccount:shop:reader-%[5]d",`+
			`"kubernetes.io":{"namespace":"shop","serviceaccount":{"name":"reader-%[5]d","uid":"%036[5]d"},"pod":{"name":"reader-%[5]d-0","uid":"%036[5]d"}}}`,
			issuer, audience, now, now+24*3600, i)
		header := []byte(`{"alg":"RS256","kid":"bench"}`)
		text := base64URL(header) + "." + base64URL(claims)
		sum := sha256.Sum256([]byte(text))
		signature, err := rsa.SignPKCS1v15(nil, c.signer, crypto.SHA256, sum[:])
		if err != nil {
			return err
		}
		c.tokens = append(c.tokens, text+"."+base64URL(signature))
	}
	return nil
}

// secure writes the credentials into the cluster's directory, and takes an HTTPS address for each member.
func (c *cluster) secure(members int) (err error) {
	if c.credentials, err = runCredentials(); err != nil {
		return err
	}
	for name, content := range c.credentials.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(c.dir, name), content, 0o600))
	}
	for range members {
		address, errPort := takePort()
		c.https = append(c.https, address)
		err = errors.Join(err, errPort)
	}
	return err
}

// enforceAccess lets only the readers' tokens and the admin token read the namespace, and checks that a read
// without a token is refused.
func (d *conclaveCluster) enforceAccess(ctx context.Context) error {
	c := d.admin(0)
	defer c.close()
	url := c.base + "/v1/access/" + namespace
	_, err := c.do(ctx, http.MethodPut, url, "application/json",
		[]byte(`{"mode":"enforced","rules":[{"who":["serviceaccounts:shop"],"may":["read"],"keys":["app/","w/"]}]}`), "")
	if err != nil {
		return err
	}
	c.token = ""
	// A member that serves the admin may not be ready yet, and until then it refuses a read with 503.
	return await(ctx, 10*time.Second, "the refusal of a read", func(ctx context.Context) error {
		_, err := c.get(ctx, samplePrefix+"none", true /* linearizable */)
		if c.status != http.StatusUnauthorized {
			return errors.Join(fmt.Errorf("a read without a token got %d, want 401", c.status), err)
		}
		return nil
	})
}
