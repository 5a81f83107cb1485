package main

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// warnOfUnknownNames points out likely typos after a change of a namespace's document.
// It checks only for the admin, because another caller's lookups could be audited as refusals.
func (s *session) warnOfUnknownNames(w writing, namespace string, rules []access.Rule) {
	if namespace == "" {
		return
	}
	if me, err := w.WhoAmI(w.ctx, namespace); err != nil || me.Who != access.Admin {
		return
	}
	if usage, err := w.NamespaceUsage(w.ctx, namespace, client.ReadOptions{}); err == nil && usage.Keys == 0 {
		s.warnf("namespace %q has no keys; unless it is new, check its name with: %s list", namespace, s.spokenName())
	}
	store, err := w.Access(w.ctx, "", client.ReadOptions{})
	if err != nil {
		return
	}
	seen := map[string]bool{}
	for name := range store.Document.Groups {
		seen["group:"+name] = true
	}
	for _, token := range store.Document.Tokens {
		seen["token:"+token.Name] = true
	}
	for _, rule := range rules {
		for _, who := range rule.Who {
			if kind, _, _ := strings.Cut(who, ":"); !seen[who] && (kind == "group" || kind == "token") {
				s.warnf("%s doesn't exist; correct the name, or create the %s", who, kind)
				seen[who] = true
			}
		}
	}
}
