package access

import (
	"fmt"
	"slices"
	"strings"
)

// Need is a permission that a request requires on one key or prefix.
type Need struct {
	Right Right
	// Namespace is empty for the store itself.
	Namespace string
	// Name is a key, or a key prefix if Prefix is set. The empty name means the whole namespace.
	Name   string
	Prefix bool
}

// String describes the need, as in `read on prefix "db/" of namespace pay`.
func (n Need) String() string {
	switch {
	case n.Namespace == "":
		return fmt.Sprintf("%s on the store", n.Right)
	case n.Name == "":
		return fmt.Sprintf("%s on namespace %s", n.Right, n.Namespace)
	case n.Prefix:
		return fmt.Sprintf("%s on prefix %q of namespace %s", n.Right, n.Name, n.Namespace)
	}
	return fmt.Sprintf("%s on key %q of namespace %s", n.Right, n.Name, n.Namespace)
}

// coveredBy reports whether one element of Rule.Keys covers all keys of n.
func (n Need) coveredBy(key string) bool {
	if key == "" || strings.HasSuffix(key, "/") {
		return strings.HasPrefix(n.Name, key)
	}
	return !n.Prefix && n.Name == key
}

// grantedBy reports whether a rule gives its subjects the permission n.
func (n Need) grantedBy(rule *Rule) bool { return Grant{May: rule.May, Keys: rule.Keys}.Covers(n) }

// overlaps reports whether n is inside a sensitive prefix, or is a wider prefix that contains it.
func (n Need) overlaps(sensitive string) bool {
	needsPrefix := n.Prefix || n.Name == ""
	return n.concernsKeys() &&
		(strings.HasPrefix(n.Name, sensitive) || (needsPrefix && strings.HasPrefix(sensitive, n.Name)))
}

// concernsKeys reports whether a permission applies to keys. It is false for the permissions that apply to a namespace
// itself.
func (n Need) concernsKeys() bool { return n.Right != Settings && n.Right != Access }

// Decision is the result of authorizing one Need.
type Decision struct {
	// Allowed says whether the rules allow the need, whatever the mode.
	Allowed bool
	// Mode determines whether the request is still served if Allowed is false.
	Mode Mode

	// namespace identifies the document that has the allowing rule. It is empty for the store's document.
	namespace string
	// rule is that rule's index plus 1, or 0 if there is no such rule.
	rule int
}

// Passes reports whether the request is served.
func (d Decision) Passes() bool { return d.Allowed || d.Mode != Enforced }

// Rule names the allowing rule, as in "/v1/access/pay rules[0]". It is empty if no rule allows the need, or if
// the caller needs no rule: Admin, or a Kubernetes resource such as a ConfigSet in the store namespace that is
// named like its own.
func (d Decision) Rule() string {
	if d.rule == 0 {
		return ""
	}
	return fmt.Sprintf("%s rules[%d]", strings.TrimSuffix("/v1/access/"+d.namespace, "/"), d.rule-1)
}

// Decide is DecideFor with a caller that has no teams.
func (p *Policy) Decide(who string, need Need) Decision { return p.DecideFor(Caller{Name: who}, need) }

// DecideFor decides whether the caller has a required permission. The decision normally has the namespace's
// mode, and the modes Open and Report serve even a request that no rule allows. Two kinds of Need are always
// Enforced: the Access permission, which manages the rules, and a Need that overlaps a prefix that is marked as
// sensitive.
//
// A rule for Anonymous stops at a sensitive prefix, unless the rule's own key names only a part of that prefix.
func (p *Policy) DecideFor(caller Caller, need Need) Decision {
	decision := Decision{
		Mode:    p.Mode(need.Namespace),
		Allowed: caller.Name == Admin || slices.Contains(builtInRights(&caller, need.Namespace), need.Right),
	}
	sensitive := p.Sensitive(need)
	if need.Right == Access || len(sensitive) > 0 {
		decision.Mode = Enforced
	}
	if decision.Allowed {
		return decision
	}
	// These name the documents in the order of rulesFor: the namespace's, then the store's.
	namespaces := [...]string{need.Namespace, ""}
	for at, rules := range p.rulesFor(need.Namespace) {
		for i := range rules {
			rule := &rules[i]
			if !need.grantedBy(rule) {
				continue
			}
			toAnybody := Grant{May: rule.May, Keys: rule.Keys, StopsAt: sensitive}
			if (slices.Contains(rule.Who, Anonymous) && toAnybody.Covers(need)) || p.names(rule.Who, &caller) {
				return Decision{Allowed: true, Mode: decision.Mode, namespace: namespaces[at], rule: i + 1}
			}
		}
	}
	return decision
}

// Grant lists the permissions that one rule gives a caller, and the keys that they apply to.
type Grant struct {
	May  []Right  `json:"may"`
	Keys []string `json:"keys"`
	// StopsAt lists the sensitive prefixes that one of Keys would reach into, if the rule weren't for Anonymous.
	// Within such a prefix, only the Keys that name a part of it count.
	StopsAt []string `json:"stopsAt,omitempty"`
}

// Covers reports whether the grant includes a permission. It ignores need.Namespace.
func (g Grant) Covers(need Need) bool {
	return slices.Contains(g.May, need.Right) && slices.ContainsFunc(g.Keys, func(key string) bool {
		return need.coveredBy(key) && !slices.ContainsFunc(g.StopsAt, func(sensitive string) bool {
			return need.overlaps(sensitive) && !namesPartOf(key, sensitive)
		})
	})
}

// Grants is GrantsFor with a caller that has no teams.
func (p *Policy) Grants(who, namespace string) []Grant {
	return p.GrantsFor(Caller{Name: who}, namespace)
}

// GrantsFor returns the caller's grants in a namespace. For "", it returns the grants that apply to all
// namespaces.
func (p *Policy) GrantsFor(caller Caller, namespace string) []Grant {
	if caller.Name == Admin {
		return []Grant{{May: Rights(), Keys: []string{""}}}
	}
	grants := []Grant{}
	if rights := builtInRights(&caller, namespace); rights != nil {
		grants = append(grants, Grant{May: rights, Keys: []string{""}})
	}
	for _, rules := range p.rulesFor(namespace) {
		for _, rule := range rules {
			grant := Grant{May: rule.May, Keys: rule.Keys}
			if p.names(rule.Who, &caller) {
				grants = append(grants, grant)
			} else if slices.Contains(rule.Who, Anonymous) {
				grant.StopsAt = p.stoppingPrefixes(namespace, rule.Keys)
				grants = append(grants, grant)
			}
		}
	}
	return grants
}

// rulesFor returns the namespace's rules and the store's.
func (p *Policy) rulesFor(namespace string) [2][]Rule {
	if d := p.documents[namespace]; d != nil && namespace != "" {
		return [2][]Rule{d.Rules, p.store.Rules}
	}
	return [2][]Rule{nil, p.store.Rules}
}

// Matches reports whether one of the subjects includes the caller, as in a rule's Who. Anonymous includes every
// caller, with or without credentials.
func (p *Policy) Matches(subjects []string, caller Caller) bool {
	return slices.Contains(subjects, Anonymous) || p.names(subjects, &caller)
}

// names reports whether a subject other than Anonymous includes the caller.
func (p *Policy) names(subjects []string, caller *Caller) bool {
	for _, subject := range subjects {
		if subject != Anonymous && subjectMatches(subject, caller) {
			return true
		}
		if group, ok := strings.CutPrefix(subject, "group:"); ok && p.inGroup(group, caller) {
			return true
		}
	}
	return false
}
