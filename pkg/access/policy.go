package access

import (
	"cmp"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
)

// Policy holds all access documents at one revision. The zero value has no documents, so everything is open. Callers
// must not modify a document that a Policy holds.
type Policy struct {
	documents map[string]*Document
	// store is documents[""], or empty. The fields below are derived.
	store Document
	// strictest is the strictest mode in any document.
	strictest Mode
	// tokens maps each token's SHA-256 to its holder.
	tokens map[[32]byte]Caller
	// members is the set of all groups' entries.
	members map[membership]bool
}

// NewPolicy returns a policy that takes ownership of the documents, which must have passed Check. They are keyed
// by namespace, with "" for the store's document.
func NewPolicy(documents map[string]*Document) *Policy {
	p := &Policy{documents: documents}
	if store := documents[""]; store != nil {
		p.store = *store
	}
	p.strictest = p.store.MinimumMode
	for _, d := range documents {
		p.strictest = Stricter(p.strictest, d.Mode)
	}
	p.members = indexGroups(p.store.Groups)
	p.tokens = make(map[[32]byte]Caller, len(p.store.Tokens))
	for _, token := range p.store.Tokens {
		if sum, err := hex.DecodeString(token.SHA256); err == nil && len(sum) == 32 {
			p.tokens[[32]byte(sum)] = token.Caller()
		}
	}
	return p
}

// With returns a policy in which d is the document of a namespace. Nil removes it.
func (p *Policy) With(namespace string, d *Document) *Policy {
	documents := make(map[string]*Document, len(p.documents)+1)
	maps.Copy(documents, p.documents)
	documents[namespace] = d
	if d == nil {
		delete(documents, namespace)
	}
	return NewPolicy(documents)
}

// Document returns the document of a namespace or, for "", of the store. It may be nil.
func (p *Policy) Document(namespace string) *Document { return p.documents[namespace] }

// Namespaces returns the sorted names of the namespaces that have a document.
func (p *Policy) Namespaces() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.documents)), func(name string) bool { return name == "" })
}

// MinimumMode returns the least strict mode that any namespace can have, or "" if none was set.
func (p *Policy) MinimumMode() Mode { return p.store.MinimumMode }

// DefaultMode returns the mode of a namespace without one of its own.
func (p *Policy) DefaultMode() Mode { return Stricter(p.store.MinimumMode, p.store.Mode) }

// Mode returns the effective mode of a namespace. The store's, for "", is the
// strictest of all, because its settings affect every namespace.
func (p *Policy) Mode(namespace string) Mode {
	if namespace == "" {
		return cmp.Or(p.strictest, Open)
	}
	if d := p.documents[namespace]; d != nil && d.Mode != "" {
		return Stricter(p.store.MinimumMode, d.Mode)
	}
	return p.DefaultMode()
}

// AuditsReads reports whether allowed reads of a namespace go to the audit log.
func (p *Policy) AuditsReads(namespace string) bool {
	d := p.documents[namespace]
	return p.store.AuditReads || (d != nil && d.AuditReads)
}

// Token returns the holder of the store token with this SHA-256. The token may
// be expired or revoked.
func (p *Policy) Token(sum [32]byte) (Caller, bool) {
	caller, ok := p.tokens[sum]
	return caller, ok
}

// Revoked reports whether a revocation matches the caller's credential. It ignores the
// letter case of people and teams, because an admin may not know the provider's spelling. Only revocations ignore
// letter case. A revocation that matches too much costs a new sign-in. A rule that matches too much gives away a
// permission.
func (p *Policy) Revoked(c Caller) bool {
	for i := range p.store.Revocations {
		if p.store.Revocations[i].matches(&c) {
			return true
		}
	}
	return false
}

// matches reports whether r revokes the caller's credential. An unset field matches every credential.
func (r *Revocation) matches(c *Caller) bool {
	if r.Who != "" && !r.namesCaller(c) {
		return false
	}
	if r.PodUID != "" && r.PodUID != c.PodUID {
		return false
	}
	return r.IssuedBefore.IsZero() || c.Issued.Before(r.IssuedBefore)
}

func (r *Revocation) namesCaller(c *Caller) bool {
	if subjectMatches(r.Who, c) {
		return true
	}
	isPerson := strings.HasPrefix(c.Name, PersonPrefix)
	return isPerson && subjectMatchesFold(r.Who, c)
}

// GroupsOf returns the sorted names of the groups that include the caller or one of its teams.
func (p *Policy) GroupsOf(caller Caller) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.store.Groups)), func(group string) bool {
		return !p.inGroup(group, &caller)
	})
}

// inGroup reports whether a group lists the caller itself, all ServiceAccounts of its namespace, or one of its
// teams.
func (p *Policy) inGroup(group string, caller *Caller) bool {
	if p.members[membership{group: group, name: caller.Name}] {
		return true
	}
	if p.members[membership{group: group, name: accountNamespace(caller.Name), allAccounts: true}] {
		return true
	}
	for subject := range caller.Teams.subjects() {
		if p.members[membership{group: group, name: subject}] {
			return true
		}
	}
	return false
}

// membership is one entry of a group: a caller, or all ServiceAccounts of a namespace.
type membership struct {
	group, name string
	allAccounts bool
}

func indexGroups(groups map[string][]string) map[membership]bool {
	index := make(map[membership]bool)
	for group, members := range groups {
		for _, member := range members {
			name, all := strings.CutPrefix(member, "serviceaccounts:")
			index[membership{group: group, name: name, allAccounts: all}] = true
		}
	}
	return index
}
