package opsapi

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/internal/trust/tokenfile"
)

// A role is the kind of caller that a token or certificate authenticates.
type role string

const (
	// roleNone is an unauthenticated caller.
	roleNone role = ""
	// roleAdmin is a human administrator.
	roleAdmin role = "admin"
	// roleOperator is the operator that manages the cluster.
	roleOperator role = "operator"
	// roleBackup and roleRestore are the Jobs that take and restore backups.
	roleBackup  role = "backup"
	roleRestore role = "restore"
)

// onlyPath maps each Job's role to the only route that it may use.
var onlyPath = map[role]string{roleBackup: backupPath, roleRestore: restorePath}

// readTokens reads the role's token file. A Job's file may be missing or empty, because its token exists only
// while it is needed.
func (r role) readTokens(file string) ([][]byte, error) {
	if onlyPath[r] != "" {
		if info, err := os.Stat(file); errors.Is(err, os.ErrNotExist) || (err == nil && info.Size() == 0) {
			return nil, nil
		}
	}
	return tokenfile.Read(file)
}

// credentials lists the token file of each role. A role with an empty file name has no tokens.
type credentials []struct {
	role role
	file string
}

// check returns an error if a token file is unusable, or if two roles share a token.
func (c credentials) check() error {
	owner := make(map[string]role)
	for _, source := range c {
		if source.file == "" {
			continue
		}
		tokens, err := source.role.readTokens(source.file)
		if err != nil {
			return err
		}
		for _, token := range tokens {
			if other, taken := owner[string(token)]; taken && other != source.role {
				return fmt.Errorf("token file %s shares a token with the role %s; give each role its own tokens",
					source.file, other)
			}
			owner[string(token)] = source.role
		}
	}
	return nil
}

// tokenRole returns the role of the request's bearer token, or roleNone. It compares all tokens of all roles,
// each in constant time, to prevent timing attacks. It returns an error only if no token matches and a file is
// unusable.
func (c credentials) tokenRole(r *http.Request) (role, error) {
	scheme, presented, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") || presented == "" {
		return roleNone, nil
	}
	sum := sha256.Sum256([]byte(presented))
	found := roleNone
	var unreadable error
	for _, source := range c {
		if source.file == "" {
			continue
		}
		tokens, err := source.role.readTokens(source.file)
		unreadable = errors.Join(unreadable, err)
		for _, token := range tokens {
			known := sha256.Sum256(token)
			if subtle.ConstantTimeCompare(sum[:], known[:]) == 1 {
				found = source.role
			}
		}
	}
	if found == roleNone {
		return roleNone, unreadable
	}
	return found, nil
}

// certificateRole returns the role and the identity that the client certificate has in the cluster. The TLS
// handshake has verified the certificate, but a connection can outlive it, so each request checks the expiry
// again.
func certificateRole(r *http.Request, clusterID string, now time.Time) (role, pki.Identity) {
	isExpired := func(c *x509.Certificate) bool { return now.After(c.NotAfter) }
	isUnexpired := func(chain []*x509.Certificate) bool { return !slices.ContainsFunc(chain, isExpired) }
	if r.TLS == nil || clusterID == "" || !slices.ContainsFunc(r.TLS.VerifiedChains, isUnexpired) {
		return roleNone, pki.Identity{}
	}
	identity, ok := pki.Holder(r.TLS.PeerCertificates[0], clusterID, pki.RoleOperator, pki.RoleAdmin)
	switch {
	case ok && identity.Role == pki.RoleOperator:
		return roleOperator, identity
	case ok:
		return roleAdmin, identity
	}
	return roleNone, pki.Identity{}
}
