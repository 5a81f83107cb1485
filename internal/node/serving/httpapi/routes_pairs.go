package httpapi

import (
	"fmt"
	"net/http"
)

var pairsParameters = append([]string{"prefix", "overlay", "release"}, readParameters...)

// listPairs serves GET of /v1/pairs/{namespace}. The console asks it, and so needs no rule of its own.
func (h *Handler) listPairs(w http.ResponseWriter, r *http.Request, to target) error {
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	if _, err := readAsOf(to, &readOpts); err != nil {
		return err
	}
	pairs, meta, err := to.call.Pairs(r.Context(), to.namespace, renderKey(to).Folders(), readOpts)
	if err != nil {
		return fmt.Errorf("list the pairs of %s: %w", to.namespace, err)
	}
	out := newJSONWriter(w, meta, jsonMediaType)
	out.text(`{"namespace":`)
	out.value(to.namespace)
	out.array("pairs", len(pairs), func(i int) { out.value(pairs[i]) })
	out.text("}")
	out.end()
	return nil
}
