package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"sort"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// usageBody is what the store holds, beside what it may.
type usageBody struct {
	Keys  int   `json:"keys"`
	Bytes int64 `json:"bytes"`
	// QuotaBytes is what Bytes may come to.
	QuotaBytes        int64                  `json:"quotaBytes"`
	HistoryBytes      int64                  `json:"historyBytes"`
	HistoryQuotaBytes int64                  `json:"historyQuotaBytes"`
	OldestRevision    uint64                 `json:"oldestRevision"`
	IdempotencyKeys   int                    `json:"idempotencyKeys"`
	History           *[]client.HistoryShare `json:"history,omitempty"`
}

// namespaceUsageBody is what a namespace holds, beside what it may.
type namespaceUsageBody struct {
	Namespace string `json:"namespace"`
	Keys      int    `json:"keys"`
	Bytes     int64  `json:"bytes"`
	// QuotaBytes is absent where only the store's quota holds.
	QuotaBytes int64                `json:"quotaBytes,omitempty"`
	Schemas    int                  `json:"schemas"`
	History    *client.HistoryShare `json:"history,omitempty"`
}

// getUsage serves GET of /v1/usage.
func (h *Handler) getUsage(w http.ResponseWriter, r *http.Request, to target) error {
	history, err := flag(to.query, "history")
	if err != nil {
		return err
	}
	view, standing, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get usage: %w", err)
	}
	body := usageBody{
		Keys: view.Keys, Bytes: view.LiveBytes, QuotaBytes: view.Settings.QuotaBytes, HistoryBytes: view.HistoryBytes,
		HistoryQuotaBytes: view.Settings.HistoryBytes, OldestRevision: view.Oldest(), IdempotencyKeys: view.KeptResults,
	}
	if history {
		shares := largestShares(view, to)
		body.History = &shares
	}
	return writeJSON(w, standing, body)
}

// getNamespaceUsage serves GET of /v1/usage/{namespace}.
func (h *Handler) getNamespaceUsage(w http.ResponseWriter, r *http.Request, to target) error {
	history, err := flag(to.query, "history")
	if err != nil {
		return err
	}
	view, standing, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the usage of %s: %w", to.namespace, err)
	}
	body := usageOf(view.Namespace(to.namespace))
	if history {
		share := shareOf(view, to.namespace)
		body.History = &share
	}
	return writeJSON(w, standing, body)
}

// maxShares is the most namespaces that the store's usage lists.
const maxShares = 100

// usageParameters are the query parameters of both usage routes. Released schemas forbid
// new fields, so a reply has the shares of history only on request.
var usageParameters = append([]string{"history"}, readParameters...)

func shareOf(view *config.View, namespace string) client.HistoryShare {
	return client.HistoryShare{Namespace: namespace, Bytes: view.HistoryBytesOf(namespace), Floor: view.Floor(namespace)}
}

// largestShares returns those of the namespaces that the caller may read, largest first.
func largestShares(view *config.View, to target) []client.HistoryShare {
	shares := []client.HistoryShare{}
	for namespace, bytes := range view.HistoryShares() {
		at := sort.Search(len(shares), func(i int) bool { return shares[i].Bytes < bytes })
		if at < maxShares && to.call.May(access.Need{Right: access.Read, Namespace: namespace, Prefix: true}) {
			shares = slices.Insert(shares[:min(len(shares), maxShares-1)], at, shareOf(view, namespace))
		}
	}
	return shares
}
