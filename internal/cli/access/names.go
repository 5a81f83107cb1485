package access

import (
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// warnOfUnknownNames points out likely typos after the access document d was written: a namespace without keys,
// and groups or tokens that don't exist. The namespace "" means the store's document, which defines groups and
// tokens. It checks a namespace's document only for the admin, because another caller's lookups could appear as
// denials in the audit log.
func warnOfUnknownNames(env *command.Env, w command.Conn, namespace string, d *access.Document) {
	if namespace != "" {
		if me, err := w.WhoAmI(w.Ctx, namespace); err != nil || me.Who != access.Admin {
			return
		}
		if usage, err := w.NamespaceUsage(w.Ctx, namespace, client.ReadOptions{}); err == nil && usage.Keys == 0 {
			env.Warnf("namespace %q has no keys; unless it is new, check its name with: %s list", namespace, env.ProgramName())
		}
	}
	if len(d.Rules)+len(d.Groups) == 0 {
		return
	}
	state, err := w.Access(w.Ctx, "", client.ReadOptions{})
	if err != nil {
		return
	}
	store := state.Document
	if namespace == "" { // A dry run hasn't stored d, so take the definitions from d itself.
		store.Groups, store.Tokens = d.Groups, d.Inherit(&state.Document).Tokens
	}
	for _, who := range undefinedSubjects(d, &store) {
		kind, _, _ := strings.Cut(who, ":")
		env.Warnf("%s doesn't exist; correct the name, or create the %s", who, kind)
	}
}

// undefinedSubjects returns the groups and tokens that d names and the store's document lacks.
func undefinedSubjects(d, store *access.Document) []string {
	lists := slices.Collect(maps.Values(d.Groups))
	for _, rule := range d.Rules {
		lists = append(lists, rule.Who)
	}
	undefined := map[string]bool{}
	for _, who := range slices.Concat(lists...) {
		if strings.HasPrefix(who, "group:") || strings.HasPrefix(who, "token:") {
			undefined[who] = true
		}
	}
	for name := range store.Groups {
		delete(undefined, "group:"+name)
	}
	for _, token := range store.Tokens {
		delete(undefined, "token:"+token.Name)
	}
	return slices.Sorted(maps.Keys(undefined))
}
