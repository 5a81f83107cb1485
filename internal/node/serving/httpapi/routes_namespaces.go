package httpapi

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// namespacesParameters are the query parameters of /v1/namespaces.
var namespacesParameters = append([]string{"limit", "cursor"}, readParameters...)

// namespacesBody is a page of namespaces. Next is the first name of the next page.
type namespacesBody struct {
	// Namespaces holds a client.NamespaceUsage for each namespace, or only a namespaceName if the caller may not
	// read all its keys.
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
	limit = cmp.Or(limit, config.DefaultListLimit)
	if limit < 1 || limit > config.MaxListLimit {
		return &config.InvalidError{What: "limit", Reason: fmt.Sprintf("%d is outside 1 to %d", limit, config.MaxListLimit)}
	}
	cursor := to.query.Get("cursor")
	if cursor != "" && config.CheckNamespace(cursor) != nil {
		return &config.InvalidError{
			What:   "cursor",
			Reason: fmt.Sprintf("%.80q is not a cursor; pass next from the previous page unchanged", cursor),
		}
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list namespaces: %w", err)
	}
	// Ask for one extra name, which becomes the next page's cursor.
	names := to.call.VisibleNamespaces(view, cursor, limit+1)
	if len(names) == 0 && cursor == "" {
		// A missing token must not look like an empty store.
		if err := to.call.RequireIdentity(r.Context()); err != nil {
			return err
		}
	}
	page := namespacesBody{Namespaces: []any{}}
	if len(names) > limit {
		names, page.Next = names[:limit], names[limit]
	}
	for _, name := range names {
		var item any = namespaceName{name}
		if to.call.May(access.Need{Right: access.Read, Namespace: name, Prefix: true}) {
			item = usageOf(view.Namespace(name))
		}
		page.Namespaces = append(page.Namespaces, item)
	}
	return writeJSON(w, meta, page)
}

func usageOf(n config.Namespace) client.NamespaceUsage {
	return client.NamespaceUsage{
		Namespace:  n.Name,
		Keys:       n.Keys,
		Bytes:      n.Bytes,
		QuotaBytes: n.Settings.QuotaBytes,
		Schemas:    n.Schemas,
	}
}
