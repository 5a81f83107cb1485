package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// schemaMediaType is the Content-Type of a schema in a response.
const schemaMediaType = "application/schema+json"

// schemasBody lists the schemas of a namespace, without their documents.
type schemasBody struct {
	Namespace string          `json:"namespace"`
	Schemas   []client.Schema `json:"schemas"`
}

// viewFor returns a view of the store with the consistency that the query asks for.
func viewFor(r *http.Request, to target) (*config.View, config.Standing, error) {
	readOpts, err := readOptions(to.query)
	if err != nil {
		return nil, config.Standing{}, err
	}
	return to.call.View(r.Context(), readOpts)
}

// listSchemas serves GET of /v1/schemas/{namespace}.
func (h *Handler) listSchemas(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list the schemas of %s: %w", to.namespace, err)
	}
	body := schemasBody{Namespace: to.namespace, Schemas: []client.Schema{}}
	for _, s := range view.Schemas(to.namespace) {
		body.Schemas = append(body.Schemas, client.Schema{
			Prefix:   s.Prefix,
			Revision: s.Revision,
			Bytes:    len(s.Document),
			Time:     timeOf(s.TimeMillis),
		})
	}
	return writeJSON(w, meta, body)
}

// getSchema serves GET of /v1/schemas/{namespace}/{prefix}.
func (h *Handler) getSchema(w http.ResponseWriter, r *http.Request, to target) error {
	ifNoneMatch, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the schema of %s/%s: %w", to.namespace, to.name, err)
	}
	attached := view.Schema(to.namespace, to.name)
	if attached == nil {
		return &absentError{meta: meta, etag: etag(0, formRaw), cause: noSchema(to)}
	}
	return writeWithETag(w, meta, ifNoneMatch, etag(attached.Revision, formRaw), schemaMediaType, attached.Document)
}

// writeWithETag sends a body with its ETag, or 304 if the client already has it.
func writeWithETag(
	w http.ResponseWriter, meta config.Standing, ifNoneMatch *tagList, tag, mediaType string, document []byte,
) error {
	header := w.Header()
	setMetaHeaders(header, meta)
	header["Etag"] = []string{tag}
	if ifNoneMatch.includes(tag, true) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	header["Content-Type"] = []string{mediaType}
	setLength(header, len(document))
	_, _ = w.Write(document) // A write error means that the client has disconnected.
	return nil
}

func noSchema(to target) error {
	return problem.SchemaNotFound.Because("no schema is attached to the prefix %q of %s", to.name, to.namespace)
}

// putSchema attaches a schema to a prefix. All values under it must satisfy it.
func (h *Handler) putSchema(w http.ResponseWriter, r *http.Request, to target) error {
	attach := config.AttachSchema{Namespace: to.namespace, Prefix: to.name}
	var err error
	if attach.If, err = readPrecondition(r.Header); err != nil {
		return err
	}
	if attach.Idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return err
	}
	dryRun, err := readFlag(to.query, "dry-run")
	if err != nil {
		return err
	}
	if err := checkDryRun(dryRun, attach.Idempotency); err != nil {
		return err
	}
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, config.MaxSchemaBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	attach.Document = body.Bytes
	if dryRun {
		return trySchema(r.Context(), w, to.call, attach)
	}
	result, err := to.call.AttachSchema(r.Context(), attach)
	if err != nil {
		return err
	}
	writeUpsertResult(w, result)
	return nil
}

// trySchema serves the dry run of putSchema.
func trySchema(ctx context.Context, w http.ResponseWriter, call *gate.Call, attach config.AttachSchema) error {
	result, err := call.TryAttachSchema(ctx, attach)
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.Header()["Conclave-Dry-Run"] = dryRunOn
	setLength(w.Header(), 0)
	// Current is the revision of the previous schema, or 0 if there is none.
	if result.Current == 0 {
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

// writeUpsertResult responds to a write of a schema or of settings, which have a revision but no version. The
// status is 201 if the write created the resource.
func writeUpsertResult(w http.ResponseWriter, result config.Result) {
	header := w.Header()
	setMetaHeaders(header, metaOfWrite(result))
	header["Etag"] = []string{etag(result.Revision, formRaw)}
	setLength(header, 0)
	if result.Current == 0 {
		w.WriteHeader(http.StatusCreated)
	}
}

// deleteSchema detaches a schema from its prefix.
func (h *Handler) deleteSchema(w http.ResponseWriter, r *http.Request, to target) error {
	detach := config.DetachSchema{Namespace: to.namespace, Prefix: to.name}
	var err error
	if detach.If, err = readPrecondition(r.Header); err != nil {
		return err
	}
	if detach.Idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return err
	}
	result, err := to.call.DetachSchema(r.Context(), detach)
	if errors.Is(err, config.ErrNotFound) {
		return problem.WithResult(result, noSchema(to))
	}
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// violations returns the schema violations in an error, or nil.
func violations(err error) (list []client.Violation) {
	if schemaErr, ok := errors.AsType[*config.SchemaError](err); ok {
		for _, v := range schemaErr.Violations {
			list = append(list, client.Violation{
				Pointer: v.InstancePointer, SchemaPointer: v.SchemaPointer, Message: v.Message,
			})
		}
	}
	if offending, ok := errors.AsType[*config.OffendingError](err); ok {
		for _, k := range offending.Keys {
			list = append(list, client.Violation{
				Key: k.Key, Pointer: k.InstancePointer, SchemaPointer: k.SchemaPointer, Message: k.Message,
			})
		}
	}
	return list
}
