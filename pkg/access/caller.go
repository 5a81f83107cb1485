package access

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// Admin has every permission. No document can name or revoke it.
	Admin = "admin"
	// Anonymous is a caller without credentials. Its rules apply to every caller, but stop at sensitive prefixes.
	Anonymous = "anonymous"
)

// Caller is an authenticated identity and the credential that proved it.
type Caller struct {
	// Name is Admin, Anonymous, "serviceaccount:NAMESPACE/NAME", "token:NAME", "user:NAME", "person:NAME",
	// "configsets:NAMESPACE", "configexports:NAMESPACE" or "configchannels:NAMESPACE".
	Name string
	// Teams are a person's groups at the OpenID Connect provider.
	Teams Teams
	// MissingClaim names the claim that should list the Teams, if the ID token lacks it.
	MissingClaim string
	// TokenID identifies the credential without revealing it.
	TokenID string
	// UID identifies the ServiceAccount. Pod and PodUID are set for a token that is bound to a pod.
	UID, Pod, PodUID string
	// Issued and Expires are zero for a credential without them.
	Issued, Expires time.Time
	// Resource is the author of an Assertion's writes, such as "configset:pay/db".
	Resource string
	// Confined callers are authorized as in mode Enforced, whatever the namespace's mode.
	Confined bool
	// Local is set for a resource in the same Kubernetes namespace as the RaftCluster.
	Local bool
}

const (
	// labelPattern matches a DNS label, such as a Kubernetes namespace.
	labelPattern = `[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?`
	// namePattern matches the name of a token, user or group.
	namePattern = `[A-Za-z0-9][-A-Za-z0-9._@+]{0,252}`
)

var (
	validName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^` + namePattern + `$`)
	})
	// validSubject matches all subjects but people and teams, such as token:ci or serviceaccount:pay/api.
	validSubject = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(anonymous|(token|user|group):` + namePattern +
			`|(serviceaccounts|configsets|configexports|configchannels):` + labelPattern +
			`|serviceaccount:` + labelPattern + `/[a-z0-9][-a-z0-9.]{0,252})$`)
	})
)

// CheckSubject returns an error unless who is a valid subject for Rule.Who.
func CheckSubject(who string) error {
	if who == Admin {
		return fmt.Errorf("%q always has every right; remove it", who)
	}
	if name, ok := strings.CutPrefix(who, PersonPrefix); ok {
		return checkPerson(name)
	}
	if name, ok := strings.CutPrefix(who, TeamPrefix); ok {
		return checkTeam(name)
	}
	if !validSubject().MatchString(who) {
		return fmt.Errorf("%.80q is not a subject; use serviceaccount:NAMESPACE/NAME, serviceaccounts:NAMESPACE, "+
			"token:NAME, user:NAME, person:NAME, team:NAME, group:NAME, configsets:NAMESPACE, configexports:NAMESPACE, configchannels:NAMESPACE or anonymous", who)
	}
	return nil
}

// subjectMatches reports whether a subject names the caller, one of its teams, or all ServiceAccounts of its
// namespace.
func subjectMatches(subject string, caller *Caller) bool {
	if subject == caller.Name {
		return true
	}
	if team, ok := strings.CutPrefix(subject, TeamPrefix); ok {
		return caller.Teams.Has(team)
	}
	namespace, ok := strings.CutPrefix(subject, "serviceaccounts:")
	return ok && namespace == accountNamespace(caller.Name)
}

// accountNamespace returns the Kubernetes namespace of a ServiceAccount, and "" for any other caller.
func accountNamespace(caller string) string {
	account, ok := strings.CutPrefix(caller, "serviceaccount:")
	if !ok {
		return ""
	}
	namespace, _, _ := strings.Cut(account, "/")
	return namespace
}
