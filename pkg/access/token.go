package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"time"
)

// TokenPrefix starts every store token, so that secret scanners can find one.
const TokenPrefix = "conclave_"

// Token is the record of a store token. Its holder is "token:NAME". Tokens may
// share a name, which allows rotation without a gap.
type Token struct {
	Name string `json:"name"`
	// SHA256 is the result of HashToken.
	SHA256  string    `json:"sha256"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
}

// NewToken returns a secret of 256 random bits and its record.
func NewToken(name string, issued, expires time.Time) (secret string, record Token) {
	var random [32]byte
	_, _ = rand.Read(random[:]) // Read never fails.
	secret = TokenPrefix + base64.RawURLEncoding.EncodeToString(random[:])
	return secret, Token{Name: name, SHA256: HashToken(secret), Issued: issued.UTC(), Expires: expires.UTC()}
}

// HashToken returns the SHA-256 of a secret in lowercase hexadecimal.
func HashToken(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// ID identifies the token in lists and in the audit log.
func (t *Token) ID() string { return t.SHA256[:min(12, len(t.SHA256))] }

// Caller returns the token's holder.
func (t *Token) Caller() Caller {
	return Caller{Name: "token:" + t.Name, TokenID: t.ID(), Issued: t.Issued, Expires: t.Expires}
}
