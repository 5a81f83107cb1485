package httpapi

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// getAccess serves the access document (the mode and the rules) of a namespace, or of the store if the path has
// no namespace.
func (h *Handler) getAccess(w http.ResponseWriter, r *http.Request, to target) error {
	ifNoneMatch, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the access document: %w", err)
	}
	document, revision := view.AccessDocument(to.namespace)
	body := *cmp.Or(document, &access.Document{})
	body.Groups = maps.Clone(body.Groups)
	for name, members := range body.Groups {
		if members == nil {
			body.Groups[name] = []string{} // Encode an empty group as [], not null.
		}
	}
	return writeSettings(w, meta, ifNoneMatch, revision, body)
}

// parseAccess parses and validates an access document.
func parseAccess(namespace string, data []byte) (*access.Document, error) {
	return decodeAccess(data, func(data []byte) (*access.Document, error) { return access.Parse(namespace, data) })
}

// decodeAccess decodes an access document with a function of package access.
func decodeAccess(data []byte, decode func([]byte) (*access.Document, error)) (*access.Document, error) {
	document, err := decode(data)
	if err == nil {
		// Scan the text again with a strict decoder. decode silently replaces invalid UTF-8, which would change a
		// key.
		err = jsonError(data, jsontext.NewDecoder(bytes.NewBuffer(data)).SkipValue())
	}
	if err != nil {
		return nil, gate.InvalidAccess(err.Error())
	}
	return document, nil
}

// putAccess replaces an access document.
func (h *Handler) putAccess(w http.ResponseWriter, r *http.Request, to target) error {
	if to.namespace == "" {
		return h.putStoreAccess(w, r, to)
	}
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, access.MaxDocumentBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	document, err := parseAccess(to.namespace, body.Bytes)
	if err != nil {
		return err
	}
	return h.changeAccess(w, r, to, document)
}

// maxStoreAccessBodyBytes lets a client add entries to a full document, whose dead entries the gate then drops.
const maxStoreAccessBodyBytes = access.MaxDocumentBytes + 16<<10

// putStoreAccess replaces the store's access document. The gate checks the document, after it has made room.
func (h *Handler) putStoreAccess(w http.ResponseWriter, r *http.Request, to target) error {
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, maxStoreAccessBodyBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	document, err := decodeAccess(body.Bytes, access.Decode)
	mayShrink := err == nil && to.call.HasDeadEntries(document)
	if size := len(body.Bytes); size > access.MaxDocumentBytes && !mayShrink {
		return fmt.Errorf("%w: the body has %d bytes; the limit is %d", config.ErrTooLarge, size, access.MaxDocumentBytes)
	}
	if err != nil {
		return err
	}
	return h.changeAccess(w, r, to, document)
}

// deleteAccess removes a namespace's access document.
func (h *Handler) deleteAccess(w http.ResponseWriter, r *http.Request, to target) error {
	return h.changeAccess(w, r, to, nil)
}

// changeAccess replaces an access document, or removes it if document is nil.
func (h *Handler) changeAccess(w http.ResponseWriter, r *http.Request, to target, document *access.Document) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	dryRun, err := readFlag(to.query, "dry-run")
	if err != nil {
		return err
	}
	result, err := to.call.SetAccess(r.Context(),
		config.SetAccess{Namespace: to.namespace, Document: document, If: condition}, dryRun)
	// An absent document reads as {}, so deleting it succeeds.
	if err != nil && !errors.Is(err, config.ErrNotFound) {
		return err
	}
	header := w.Header()
	setMetaHeaders(header, metaOfWrite(result))
	if dryRun {
		header["Conclave-Dry-Run"] = dryRunOn
	} else if document != nil {
		header["Etag"] = []string{etag(result.Revision, formRaw)}
	}
	if document == nil {
		w.WriteHeader(http.StatusNoContent)
	} else if result.Current == 0 && to.namespace != "" {
		// The namespace had no document before.
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}
