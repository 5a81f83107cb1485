package httpapi

import (
	"crypto/sha256"
	_ "embed" // for the document
	"fmt"
	"net/http"
)

// openAPI is the API's OpenAPI 3.1 document. It is written by hand. A test checks that it describes exactly what
// the handler serves.
//
//go:embed openapi.json
var openAPI []byte

// openAPIETag is the ETag of openAPI.
var openAPIETag = fmt.Sprintf(`"%.16x"`, sha256.Sum256(openAPI))

// getOpenAPI serves /openapi.json.
func (h *Handler) getOpenAPI(w http.ResponseWriter, r *http.Request, _ target) error {
	ifNoneMatch, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	header := w.Header()
	setMetaHeaders(header, h.gate.Standing())
	header.Set("ETag", openAPIETag)
	if ifNoneMatch.includes(openAPIETag, true) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	header.Set("Content-Type", "application/json")
	setLength(header, len(openAPI))
	_, _ = w.Write(openAPI) // A write error means that the client has disconnected.
	return nil
}
