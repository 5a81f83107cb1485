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

	"github.com/conclave-dev/conclave/internal/node/tokenfile"
	"github.com/conclave-dev/conclave/internal/pki"
)

// A role is on whose behalf a request comes.
type role string

const (
	// roleNone: nobody that this node knows.
	roleNone role = ""
	// roleAdmin: a person.
	roleAdmin role = "admin"
	// roleOperator: the operator that runs the cluster.
	roleOperator role = "operator"
	// roleBackup and roleRestore: the Jobs.
	roleBackup  role = "backup"
	roleRestore role = "restore"
)

// onlyPath holds the one route of each Job's role.
var onlyPath = map[role]string{roleBackup: backupPath, roleRestore: restorePath}

// tokens reads the role's token file. A Job's token exists only while it is needed.
func (r role) tokens(file string) ([][]byte, error) {
	if onlyPath[r] != "" {
		if info, err := os.Stat(file); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
			return nil, nil
		}
	}
	return tokenfile.Read(file)
}

// credentials say which file holds the tokens of which role; an empty name means
// that nobody has the role.
type credentials []struct {
	role role
	file string
}

// check reports what would keep everybody out, or the wrong one in.
func (c credentials) check() error {
	owner := make(map[string]role)
	for _, source := range c {
		if source.file == "" {
			continue
		}
		tokens, err := source.role.tokens(source.file)
		if err != nil {
			return err
		}
		for _, token := range tokens {
			if other, taken := owner[string(token)]; taken && other != source.role {
				return fmt.Errorf("token file %s shares a token with the role %s; give each role its own tokens", source.file, other)
			}
			owner[string(token)] = source.role
		}
	}
	return nil
}

// holder returns the role whose token the request carries. Every token of every
// role is compared, each in constant time, so that the time tells nothing about
// which one was close. An error means that the token is in no file that can be
// read, and that another file can't be.
func (c credentials) holder(r *http.Request) (role, error) {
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
		tokens, err := source.role.tokens(source.file)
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

// certified returns the role that the certificate of the connection gives in the
// cluster, and whom it is made out to. The certificate was verified when the
// connection began; it has to be valid at each request, however long that stands.
func certified(r *http.Request, clusterID string, now time.Time) (role, pki.Identity) {
	over := func(c *x509.Certificate) bool { return now.After(c.NotAfter) }
	lives := func(chain []*x509.Certificate) bool { return !slices.ContainsFunc(chain, over) }
	if r.TLS == nil || clusterID == "" || !slices.ContainsFunc(r.TLS.VerifiedChains, lives) {
		return roleNone, pki.Identity{}
	}
	who, ok := pki.Holder(r.TLS.PeerCertificates[0], clusterID, pki.RoleOperator, pki.RoleAdmin)
	switch {
	case ok && who.Role == pki.RoleOperator:
		return roleOperator, who
	case ok:
		return roleAdmin, who
	}
	return roleNone, pki.Identity{}
}
