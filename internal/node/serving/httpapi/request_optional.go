package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/client"
)

// optionalHeader lists the layers and files of a render that may be absent. It is a header because members of 0.13.0
// refuse an unknown query parameter, and readers must be able to send it before their cluster is upgraded.
const optionalHeader = "Conclave-Optional"

// readOptional returns the names of a render that must match, and the names in optionalHeader. A name that the query
// doesn't have is ignored, so that one setting can serve several renders. If it is a typo, the render fails anyway.
func readOptional(header http.Header, query url.Values) (required rendercache.Names, optional []string, _ error) {
	list := strings.Join(header[optionalHeader], ",")
	if list == "" {
		return rendercache.AllNames, nil, nil
	}
	if len(list) > maxQueryBytes {
		return 0, nil, problem.Malformed.Because("%s has %d bytes; the limit is %d",
			optionalHeader, len(list), maxQueryBytes)
	}
	required = rendercache.AllNames
	layers := append([]string{query.Get("prefix")}, query["overlay"]...)
	for item := range strings.SplitSeq(list, ",") {
		name, err := url.PathUnescape(strings.TrimSpace(item))
		if err != nil {
			return 0, nil, problem.Malformed.Because("%s: %.80q is not percent-encoded; write %% as %%25",
				optionalHeader, item)
		}
		if name == client.AnyName {
			required = 0
		}
		var named rendercache.Names
		for i, layer := range layers {
			if layer == name && name != "" {
				named |= rendercache.LayerName(i)
			}
		}
		for i, file := range query["key"] {
			if file == name {
				named |= rendercache.FileName(i)
			}
		}
		required &^= named
		if named != 0 && !slices.Contains(optional, name) {
			optional = append(optional, name)
		}
	}
	return required, optional, nil
}
