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

// usageBody is the store's usage, with the parts that a request must ask for.
type usageBody struct {
	client.Usage
	History *[]client.HistoryShare `json:"history,omitempty"`
	Parts   *client.UsageParts     `json:"parts,omitempty"`
}

// namespaceUsageBody is a namespace's usage, with the parts that a request must ask for.
type namespaceUsageBody struct {
	client.NamespaceUsage
	History *client.HistoryShare `json:"history,omitempty"`
	Parts   *client.UsageParts   `json:"parts,omitempty"`
}

// usageFlags says which optional fields a request asks for.
type usageFlags struct{ history, parts bool }

func readUsageFlags(to target) (flags usageFlags, err error) {
	flags.history, err = readFlag(to.query, "history")
	if err != nil {
		return flags, err
	}
	flags.parts, err = readFlag(to.query, "parts")
	return flags, err
}

// getUsage serves GET of /v1/usage.
func (h *Handler) getUsage(w http.ResponseWriter, r *http.Request, to target) error {
	flags, err := readUsageFlags(to)
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get usage: %w", err)
	}
	body := usageBody{Usage: client.Usage{
		Keys:              view.Keys,
		Bytes:             view.LiveBytes,
		QuotaBytes:        view.Settings.QuotaBytes,
		HistoryBytes:      view.HistoryBytes,
		HistoryQuotaBytes: view.Settings.HistoryBytes,
		OldestRevision:    view.Oldest(),
		IdempotencyKeys:   view.KeptResults,
	}}
	if flags.history {
		shares := largestShares(view, to)
		body.History = &shares
	}
	if flags.parts {
		body.Parts = &client.UsageParts{ReleaseBytes: view.ReleaseBytes, ArchiveBytes: view.ArchiveBytes}
	}
	return writeJSON(w, meta, body)
}

// getNamespaceUsage serves GET of /v1/usage/{namespace}.
func (h *Handler) getNamespaceUsage(w http.ResponseWriter, r *http.Request, to target) error {
	flags, err := readUsageFlags(to)
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the usage of %s: %w", to.namespace, err)
	}
	namespace := view.Namespace(to.namespace)
	body := namespaceUsageBody{NamespaceUsage: usageOf(namespace)}
	if flags.history {
		share := shareOf(view, to.namespace)
		body.History = &share
	}
	if flags.parts {
		body.Parts = &client.UsageParts{
			ReleaseBytes: namespace.ReleaseBytes, ArchiveBytes: view.ArchiveBytesOf(to.namespace),
		}
	}
	return writeJSON(w, meta, body)
}

// maxShares limits the namespaces whose history usage /v1/usage lists.
const maxShares = 100

// usageParameters are the query parameters of both usage routes. Released OpenAPI schemas forbid new fields, so
// a response includes each namespace's history usage, and the parts of the sizes, only on request.
var usageParameters = append([]string{"history", "parts"}, readParameters...)

// shareOf returns a namespace's history usage: its size, and the oldest readable revision (Floor).
func shareOf(view *config.View, namespace string) client.HistoryShare {
	return client.HistoryShare{Namespace: namespace, Bytes: view.HistoryBytesOf(namespace), Floor: view.Floor(namespace)}
}

// largestShares returns the history usage of up to maxShares namespaces that the caller may read, largest first.
func largestShares(view *config.View, to target) []client.HistoryShare {
	shares := []client.HistoryShare{}
	for namespace, bytes := range view.HistoryShares() {
		// Insert in order of size. A full list drops its smallest entry.
		at := sort.Search(len(shares), func(i int) bool { return shares[i].Bytes < bytes })
		if at < maxShares && to.call.May(access.Need{Right: access.Read, Namespace: namespace, Prefix: true}) {
			shares = slices.Insert(shares[:min(len(shares), maxShares-1)], at, shareOf(view, namespace))
		}
	}
	return shares
}
