package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// entryMediaType is the media type of the JSON envelope.
const entryMediaType = "application/vnd.conclave.entry+json"

// form returns the representation of an entry, which may be nil, that the client
// prefers. The default is the value's own bytes.
func (k *keyRead) form(entry *config.Entry) representation {
	valueType := ""
	if entry != nil {
		valueType = entry.MediaType
	}
	if k.wantsEnvelope || prefers(k.accept, entryMediaType, valueType) {
		return formEntry
	}
	return formRaw
}

// prefers reports whether the lines of an Accept header name mediaType and rank it at
// least as high as the resource's default type. A range such as */* doesn't name it.
func prefers(accept []string, mediaType, defaultType string) bool {
	wanted, named := acceptWeight(accept, mediaType)
	if !named || wanted == 0 {
		return false
	}
	other, _ := acceptWeight(accept, defaultType)
	return wanted >= other
}

// acceptWeight returns the q value of the most specific range that covers a media type (RFC 9110,
// section 12.5.1), and whether that range is the type itself. It ignores other parameters.
func acceptWeight(accept []string, mediaType string) (q float64, named bool) {
	const anyType, anySubtype, exact = 1, 2, 3
	mediaType, _, _ = strings.Cut(mediaType, ";")
	group, _, _ := strings.Cut(mediaType, "/")
	best := 0
	for _, line := range accept {
		for mediaRange := range strings.SplitSeq(line, ",") {
			name, parameters, _ := strings.Cut(mediaRange, ";")
			name, wildcard := strings.CutSuffix(strings.TrimSpace(name), "/*")
			rank := 0
			switch {
			case name == "":
			case wildcard && name == "*":
				rank = anyType
			case wildcard && strings.EqualFold(name, group):
				rank = anySubtype
			case !wildcard && strings.EqualFold(name, strings.TrimSpace(mediaType)):
				rank = exact
			}
			if rank > best {
				best, q = rank, qValue(parameters)
			}
		}
	}
	return q, best == exact
}

// qValue finds q among the parameters of a media range. A missing or invalid one is 1.
func qValue(parameters string) float64 {
	for parameter := range strings.SplitSeq(parameters, ";") {
		name, value, _ := strings.Cut(parameter, "=")
		if !strings.EqualFold(strings.TrimSpace(name), "q") {
			continue
		}
		if q, err := strconv.ParseFloat(strings.Trim(value, " \t\""), 64); err == nil && q >= 0 && q <= 1 {
			return q
		}
	}
	return 1
}

// write sends the entry in the form that was asked for.
func (k *keyRead) write(w http.ResponseWriter, entry *config.Entry, meta config.Standing) {
	if k.form(entry) == formEntry {
		out := newJSONWriter(w, meta, entryMediaType)
		if len(entry.Value) > jsonChunkBytes/2 { // The writer itself sets the length of a response that fits one chunk.
			setLength(w.Header(), envelopeLength(k.namespace, entry))
		}
		out.entry(k.namespace, entry)
		out.end()
		return
	}
	w.Header()["Content-Type"] = []string{entry.MediaType}
	setLength(w.Header(), len(entry.Value))
	_, _ = w.Write(entry.Value) // A write error means that the client has disconnected.
}

// entryBody is the JSON envelope of an entry, without its value.
type entryBody struct {
	Namespace      string `json:"namespace"`
	Key            string `json:"key"`
	Revision       uint64 `json:"revision"`
	CreateRevision uint64 `json:"createRevision"`
	Version        uint64 `json:"version"`
	Type           string `json:"type"`
	By             string `json:"by,omitempty"`
	// Time and Reason are only in a listing with times=1.
	Time   string `json:"time,omitempty"`
	Reason string `json:"reason,omitempty"`
}

func newEntryBody(namespace string, e *config.Entry) entryBody {
	return entryBody{
		Namespace:      namespace,
		Key:            e.Key,
		Revision:       e.ModRevision,
		CreateRevision: e.CreateRevision,
		Version:        e.Version,
		Type:           e.MediaType,
		By:             e.Author,
	}
}
