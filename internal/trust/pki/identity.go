package pki

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"strings"
)

// scheme is the URI scheme of identities.
const scheme = "conclave"

// Role is the kind of a certificate's holder.
type Role string

const (
	// RoleNode is a node. Its identity includes the node's name.
	RoleNode Role = "node"
	// RoleAdmin is a human administrator. Its identity includes the person's name.
	RoleAdmin Role = "admin"
	// RoleUser is a named client, with the permissions that access rules give it.
	RoleUser Role = "user"
	// RoleOperator is the operator that runs the cluster; it has no name.
	RoleOperator Role = "operator"
)

// Identity names the holder of a certificate.
type Identity struct {
	// Cluster is the ID of the cluster.
	Cluster string
	Role    Role
	// Name is the name of the node, admin or user. It is empty for RoleOperator.
	Name string
}

// URI returns the identity as it appears in a certificate.
func (id Identity) URI() *url.URL {
	u := &url.URL{Scheme: scheme, Host: id.Cluster, Path: "/" + string(id.Role)}
	if id.Name != "" {
		u.Path += "/" + id.Name
	}
	return u
}

// String returns the URI.
func (id Identity) String() string { return id.URI().String() }

// Identities returns the identities that a certificate was issued to. It skips malformed URIs and other schemes.
func Identities(certificate *x509.Certificate) []Identity {
	var found []Identity
	for _, u := range certificate.URIs {
		if id, ok := parseIdentity(u); ok {
			found = append(found, id)
		}
	}
	return found
}

// parseIdentity is the inverse of Identity.URI. It accepts only the exact form that URI produces. Cluster IDs
// and names need no escaping, so each identity has one form.
func parseIdentity(u *url.URL) (Identity, bool) {
	if u.Scheme != scheme || !isValidName(u.Host) {
		return Identity{}, false
	}
	role, name, named := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	id := Identity{Cluster: u.Host, Role: Role(role), Name: name}
	switch id.Role {
	case RoleNode, RoleAdmin, RoleUser:
		if !named || !isValidName(name) {
			return Identity{}, false
		}
	case RoleOperator:
		if named {
			return Identity{}, false
		}
	default:
		return Identity{}, false
	}
	return id, id.String() == u.String()
}

// isValidName reports whether s is valid as the cluster ID or name in an identity.
func isValidName(s string) bool {
	const punctuation = "-._"
	for _, c := range s {
		isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && !strings.ContainsRune(punctuation, c) {
			return false
		}
	}
	return s != ""
}

// CheckIdentity returns an error unless the certificate was issued to id. The error names the actual holder.
func CheckIdentity(certificate *x509.Certificate, id Identity) error {
	for _, actual := range Identities(certificate) {
		if actual == id {
			return nil
		}
	}
	return fmt.Errorf("the certificate is issued to %s, but must be issued to %s", describeHolder(certificate), id)
}

// RequireIdentity returns a function for Options.Check that accepts only certificates issued to id.
func RequireIdentity(id Identity) func(*x509.Certificate) error {
	return func(certificate *x509.Certificate) error { return CheckIdentity(certificate, id) }
}

// describeHolder formats a certificate's identities for an error message, or its subject if it has no identities.
func describeHolder(certificate *x509.Certificate) string {
	var names []string
	for _, id := range Identities(certificate) {
		names = append(names, id.String())
	}
	if len(names) == 0 {
		return fmt.Sprintf("%q", certificate.Subject.String())
	}
	return strings.Join(names, " and ")
}

// Holder returns the certificate's first identity that belongs to the cluster and has one of the roles.
func Holder(certificate *x509.Certificate, cluster string, roles ...Role) (Identity, bool) {
	for _, id := range Identities(certificate) {
		for _, role := range roles {
			if id.Cluster == cluster && id.Role == role {
				return id, true
			}
		}
	}
	return Identity{}, false
}
