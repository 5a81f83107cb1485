package httpapi

import (
	"slices"
	"sort"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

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
