package identity

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/go-jose/go-jose/v4"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const (
	maxFileBytes = 1 << 20
	maxKeys      = 64
	maxIssuers   = 16
	minRSABits   = 2048
	// defaultLifetimeSeconds, 25 hours, is the default limit on a token's lifetime.
	defaultLifetimeSeconds = 90_000
)

// loadedFile is a parsed and validated identity file: the JSON file with the audience, issuers and public keys
// of ServiceAccount tokens.
type loadedFile struct {
	// raw is the file's text, by which a reload detects a change.
	raw  []byte
	file admin.IdentityFile
	// byID holds the usable public keys by their key ID (kid).
	byID map[string]publicKey
	// cache holds the tokens that these keys have verified. A reload may remove a key while a token is being
	// verified with it. Each loadedFile has its own cache, so that token lands in the old cache, and is
	// forgotten.
	cache cache
	// skippedKeys says why each unusable key is not in byID.
	skippedKeys []string
	// ignoredFields describes the file's unknown JSON fields.
	ignoredFields []string
}

type publicKey interface{ Equal(crypto.PublicKey) bool }

// readKeys loads the identity file. It returns current if there is no path or the file is unchanged.
func readKeys(path string, current *loadedFile) (*loadedFile, error) {
	if path == "" {
		return current, nil
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file") // Opening a named pipe would block.
	}
	file, err := os.Open(path)
	if err != nil {
		// Drop the path from the error, because the caller adds it.
		return nil, errors.Unwrap(err)
	}
	defer file.Close()
	raw, err := bounded.Read(file, maxFileBytes)
	switch {
	case errors.Is(err, bounded.ErrTooLong):
		return nil, fmt.Errorf("larger than the limit of %d bytes", maxFileBytes)
	case err != nil:
		return nil, err
	case current.raw != nil && bytes.Equal(raw, current.raw):
		return current, nil
	}
	return parseKeys(raw)
}

// parseKeys parses and validates an identity file. A file without a usable key is valid, and removes all keys.
func parseKeys(raw []byte) (*loadedFile, error) {
	s := &loadedFile{raw: raw}
	if err := json.Unmarshal(raw, &s.file); err != nil {
		return nil, describeDecodeError(raw, err)
	}
	s.ignoredFields = unknownFields(raw)
	if err := checkFile(&s.file); err != nil {
		if len(s.ignoredFields) > 0 {
			// An unknown field may be a misspelling that explains the error, so name the first one.
			return nil, fmt.Errorf("%w; the field %s", err, s.ignoredFields[0])
		}
		return nil, err
	}
	s.file.TokenLifetimeMaxSeconds = cmp.Or(s.file.TokenLifetimeMaxSeconds, defaultLifetimeSeconds)
	var err error
	if s.byID, s.skippedKeys, err = indexKeys(s.file.Keys); err != nil {
		return nil, err
	}
	return s, nil
}

// indexKeys returns the usable keys by ID, and why each other key is unusable.
func indexKeys(keys []json.RawMessage) (byID map[string]publicKey, skipped []string, _ error) {
	byID = make(map[string]publicKey)
	for i, encoded := range keys {
		id, key, err := parseSigningKey(encoded)
		if err != nil {
			skipped = append(skipped, fmt.Sprintf("keys[%d]: %v", i, err))
			continue
		}
		if other := byID[id]; other != nil && !other.Equal(key) {
			return nil, nil, fmt.Errorf("keys[%d]: another key has the kid %.80q; remove one", i, id)
		}
		byID[id] = key
	}
	return byID, skipped, nil
}

// signsFor reports whether a key may sign for an issuer. An issuer that lists key IDs accepts only those. Any
// other issuer accepts the keys that no issuer lists. For example, with the keys k1 and k2, if issuer A lists k1
// and B lists none, then k1 signs only for A, and k2 only for B.
func (s *loadedFile) signsFor(id, issuer string) bool {
	var listedByOther, issuerListsNone bool
	for _, entry := range s.file.Issuers {
		listsKey := slices.Contains(entry.KeyIDs, id)
		switch {
		case listsKey && entry.Name == issuer:
			return true
		case listsKey:
			listedByOther = true
		case entry.Name == issuer && len(entry.KeyIDs) == 0:
			issuerListsNone = true
		}
	}
	return issuerListsNone && !listedByOther
}

// countIssuersWithoutKeyIDs counts the issuers that list no key IDs, and so all accept the same keys.
func (s *loadedFile) countIssuersWithoutKeyIDs() (count int) {
	for _, i := range s.file.Issuers {
		if len(i.KeyIDs) == 0 {
			count++
		}
	}
	return count
}

// checkFile returns an error for the first invalid setting of an identity file.
func checkFile(f *admin.IdentityFile) error {
	if f.OIDC != nil {
		if err := f.OIDC.Check(); err != nil {
			return fmt.Errorf("oidc: %w", err)
		}
	}
	hasIssuer := func(name string) bool {
		return slices.ContainsFunc(f.Issuers, func(i admin.Issuer) bool { return i.Name == name })
	}
	hasOnlyOIDC := f.OIDC != nil && len(f.Issuers) == 0
	keysLackIssuer := len(f.Issuers) == 0 && len(f.Keys) > 0
	switch {
	case f.OIDC != nil && hasIssuer(f.OIDC.Issuer):
		return errors.New("oidc: issuer is also in issuers; people and ServiceAccounts need different issuers")
	case f.Audience == "" && !hasOnlyOIDC:
		return errors.New("audience is required, unless the file has only oidc")
	case keysLackIssuer || hasIssuer(""):
		return errors.New(`issuers needs entries like {"name": "https://kubernetes.default.svc"}`)
	case len(f.Issuers) > maxIssuers || len(f.Keys) > maxKeys:
		return fmt.Errorf("%d issuers and %d keys; the limits are %d and %d",
			len(f.Issuers), len(f.Keys), maxIssuers, maxKeys)
	case hasIssuer(f.Audience):
		return errors.New("audience equals an issuer, which would admit tokens for the API server; use the Service's name")
	case f.TokenLifetimeMaxSeconds < 0:
		return errors.New("tokenLifetimeMaxSeconds must be positive")
	case !slices.Contains([]string{"", admin.PlaintextAllowed, admin.PlaintextRefused}, f.PlaintextTokens):
		return fmt.Errorf("plaintextTokens is %.40q; use Allowed or Refused", f.PlaintextTokens)
	}
	return nil
}

// parseSigningKey returns the ID and public key of a JWK, which must be an RSA or ECDSA key for signatures. RFC
// 7517 makes "use" optional.
func parseSigningKey(encoded []byte) (string, publicKey, error) {
	var jwk jose.JSONWebKey
	var allowed struct {
		Operations []string `json:"key_ops"`
	}
	if err := cmp.Or(jwk.UnmarshalJSON(encoded), json.Unmarshal(encoded, &allowed)); err != nil {
		return "", nil, fmt.Errorf("not a supported JSON Web Key: %.200w", err)
	}
	switch {
	case jwk.KeyID == "":
		return "", nil, errors.New("kid is missing")
	case jwk.Use != "" && jwk.Use != "sig":
		return "", nil, fmt.Errorf("use is %.40q, not sig", jwk.Use)
	case allowed.Operations != nil && !slices.Contains(allowed.Operations, "verify"):
		return "", nil, errors.New("key_ops lacks verify")
	}
	switch key := jwk.Key.(type) {
	case *ecdsa.PublicKey:
		return jwk.KeyID, key, nil
	case *rsa.PublicKey:
		if key.N.BitLen() < minRSABits {
			return "", nil, fmt.Errorf("the RSA key has %d bits, and the minimum is %d", key.N.BitLen(), minRSABits)
		}
		return jwk.KeyID, key, nil
	}
	return "", nil, errors.New("expected a public RSA or ECDSA key")
}
