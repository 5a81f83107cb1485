package identitytest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// The claims aud and iss of every token.
const (
	Audience = "cfg.shop.svc"
	Name     = "https://kubernetes.default.svc.cluster.local"
)

// Issuer signs tokens with one key.
type Issuer struct {
	// File is an identity file that accepts the tokens.
	File string
	// Key is the public key as a JWK, and KeyID its kid.
	Key   json.RawMessage
	KeyID string

	t      testing.TB
	signer jose.Signer
}

// New returns an issuer with a new ES256 key.
func New(t testing.TB) *Issuer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	return WithKey(t, "ES256", key)
}

// WithKey returns an issuer that signs with key.
func WithKey(t testing.TB, algorithm string, key crypto.Signer) *Issuer {
	i := &Issuer{t: t, File: filepath.Join(t.TempDir(), "identity.json"), KeyID: randomText(43)}
	var err error
	i.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm),
		Key: jose.JSONWebKey{Key: key, KeyID: i.KeyID}}, nil)
	check(t, err)
	i.Key, err = jose.JSONWebKey{Key: key.Public(), KeyID: i.KeyID, Algorithm: algorithm, Use: "sig"}.MarshalJSON()
	check(t, err)
	i.Publish()
	return i
}

// Publish rewrites File. It applies the edits to the default content, so earlier edits are lost.
func (i *Issuer) Publish(edits ...func(*admin.IdentityFile)) {
	file := admin.IdentityFile{Audience: Audience, Issuers: []admin.Issuer{{Name: Name}}, Keys: []json.RawMessage{i.Key}}
	for _, edit := range edits {
		edit(&file)
	}
	encoded, err := json.Marshal(file)
	check(i.t, err)
	check(i.t, os.WriteFile(i.File+".new", encoded, 0o600))
	check(i.t, os.Rename(i.File+".new", i.File))
}

// Token returns a one-hour token for the account NAMESPACE/NAME and the pod NAME-0.
func (i *Issuer) Token(account string, edits ...func(claims map[string]any)) string {
	const uidBytes = 36
	namespace, name, _ := strings.Cut(account, "/")
	now := time.Now().Unix()
	claims := map[string]any{
		"iss": Name, "aud": []string{Audience}, "sub": "system:serviceaccount:" + namespace + ":" + name,
		"iat": now, "nbf": now, "exp": now + 3600, "jti": randomText(uidBytes),
		"kubernetes.io": map[string]any{
			"namespace":      namespace,
			"serviceaccount": map[string]any{"name": name, "uid": randomText(uidBytes)},
			"pod":            map[string]any{"name": name + "-0", "uid": randomText(uidBytes)},
		},
	}
	for _, edit := range edits {
		edit(claims)
	}
	token, err := jwt.Signed(i.signer).Claims(claims).Serialize()
	check(i.t, err)
	return token
}

func randomText(length int) string { return (rand.Text() + rand.Text())[:length] }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
