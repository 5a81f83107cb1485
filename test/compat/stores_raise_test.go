package compat

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/feature"
)

// raisedAnswers returns the recorded exchanges as the store must answer them after the raise to feature.MinLevel.
// The node must not have raised the store yet. These corrections are all that may differ:
//
//   - The store's revision advances. The raise takes one, and the leader may then update a running rollout's record.
//   - The settings have the new level.
//   - A history at its limit prunes its oldest revisions, which belong to the key filler/count.
//   - The usage changes with that history, and because releases share their versions.
func (n *node) raisedAnswers(exchanges []exchange) []exchange {
	settings := n.expect(http.StatusOK, request{"GET", "/v1/settings", asAdmin, ""})
	if object(settings.Document)["featureLevel"] == float64(feature.MinLevel) {
		return exchanges
	}
	revision, err := strconv.Atoi(settings.Header["Conclave-Revision"])
	check(n.t, err)

	var raised []exchange
	check(n.t, json.Unmarshal([]byte(compact(exchanges)), &raised))
	for i := range raised {
		e := &raised[i]
		ignoreStoreRevision(e, revision)
		fields := object(e.Answer.Document)
		switch path := e.Request.Path; {
		case path == "/v1/settings":
			fields["featureLevel"] = float64(feature.MinLevel)
			e.Answer.Header["ETag"] = strconv.Quote(strconv.Itoa(revision + 1))
		case path == "/v1/history/filler/count?limit=1000":
			newest := list(fields["entries"])
			newest = newest[:len(newest)/2]
			e.Request.Path = "/v1/history/filler/count?limit=" + strconv.Itoa(len(newest))
			e.Answer.Document = document{"entries": newest}
		case strings.HasPrefix(path, "/v1/kv/filler/count"):
			delete(fields, "oldestRevision")
		case strings.HasPrefix(path, "/v1/usage"):
			for _, name := range []string{"bytes", "history", "historyBytes", "oldestRevision"} {
				delete(fields, name)
			}
		}
	}
	return raised
}

// ignoreStoreRevision removes the store's current revision from an answer. A replayed write keeps its own, older one.
func ignoreStoreRevision(e *exchange, revision int) {
	if e.Answer.Header["Conclave-Revision"] != strconv.Itoa(revision) {
		return
	}
	e.AnyRevision = true
	delete(e.Answer.Header, "Conclave-Revision")
	fields := object(e.Answer.Document)
	for _, name := range []string{"revision", "to"} {
		if fields[name] == float64(revision) {
			delete(fields, name)
		}
	}
}
