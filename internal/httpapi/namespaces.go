package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// namespacesParameters are the query parameters of /v1/namespaces.
var namespacesParameters = append([]string{"limit", "cursor"}, readParameters...)

// namespacesBody is a page of namespaces. Next is the first name of the next page.
type namespacesBody struct {
	// Namespaces are namespaceUsageBody, or namespaceName without read on all keys.
	Namespaces []any  `json:"namespaces"`
	Next       string `json:"next,omitempty"`
}

type namespaceName struct {
	Namespace string `json:"namespace"`
}

// listNamespaces serves the namespaces that have keys, schemas, settings or an access document.
func (h *Handler) listNamespaces(w http.ResponseWriter, r *http.Request, to target) error {
	limit, err := readLimit(to.query)
	if err != nil {
		return err
	}
	if limit = cmp.Or(limit, config.DefaultListLimit); limit < 1 || limit > config.MaxListLimit {
		return &config.InvalidError{What: "limit", Reason: fmt.Sprintf("%d is outside 1 to %d", limit, config.MaxListLimit)}
	}
	cursor := to.query.Get("cursor")
	if cursor != "" && config.CheckNamespace(cursor) != nil {
		return &config.InvalidError{What: "cursor", Reason: fmt.Sprintf("%.80q is not a cursor; pass next from the previous page unchanged", cursor)}
	}
	view, standing, err := h.viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list namespaces: %w", err)
	}
	p := to.permit
	names := p.visibleNamespaces(view, cursor, limit+1)
	if len(names) == 0 && cursor == "" {
		// A missing token must not look like an empty store.
		p.scope = anyIdentity
		if err := p.admit(r.Context(), nil); err != nil {
			return err
		}
	}
	page := namespacesBody{Namespaces: []any{}}
	if len(names) > limit {
		names, page.Next = names[:limit], names[limit]
	}
	for _, name := range names {
		var item any = namespaceName{name}
		if p.may(access.Need{Right: access.Read, Namespace: name, Prefix: true}) {
			item = usageOf(view.Namespace(name))
		}
		page.Namespaces = append(page.Namespaces, item)
	}
	return writeJSON(w, standing, page)
}

// visibleNamespaces returns, in order, the first count namespaces from a name on
// that aren't enforced or in which the caller has a right.
func (p *permit) visibleNamespaces(view *config.View, from string, count int) []string {
	hasRight := func(name string) bool { return p.invalid == nil && len(p.policy.Grants(p.caller.Name, name)) > 0 }
	everywhere := hasRight("")
	var names []string
	if everywhere || p.policy.DefaultMode() != access.Enforced {
		for n := range view.NamespacesFrom(from) {
			onlyHistory := n.Bytes == 0 && n.Schemas == 0 && n.SettingsRevision == 0
			if onlyHistory || p.policy.Document(n.Name) != nil {
				continue
			}
			if names = append(names, n.Name); len(names) == count {
				break
			}
		}
	}
	for _, name := range p.policy.Namespaces() {
		if name >= from && (everywhere || p.policy.Mode(name) != access.Enforced || hasRight(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names[:min(len(names), count)]
}

func usageOf(n config.Namespace) namespaceUsageBody {
	return namespaceUsageBody{Namespace: n.Name, Keys: n.Keys, Bytes: n.Bytes, QuotaBytes: n.Settings.QuotaBytes, Schemas: n.Schemas}
}
