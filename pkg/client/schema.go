package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"
)

// Schema is a JSON Schema (2020-12) attached to a prefix. Every value under the prefix must
// be JSON or YAML, by its media type, and must satisfy the schema.
type Schema struct {
	// Prefix selects the keys. It is empty for the whole namespace.
	Prefix string `json:"prefix"`
	// Revision is the revision that attached the schema.
	Revision uint64 `json:"revision"`
	// Time is the leader's clock at Revision. Only Schemas sets it.
	Time time.Time `json:"time,omitzero"`
	// Bytes is the length of the document.
	Bytes int `json:"bytes"`
	// Document is the schema, byte for byte. Schemas leaves it nil.
	Document []byte `json:"-"`
}

// SchemaOptions set the condition of AttachSchema and DetachSchema.
type SchemaOptions struct {
	// IfRevision, if not 0, requires the prefix's schema to have that revision. Set at most one of the three
	// conditions. A failed condition gives ErrChanged.
	IfRevision uint64
	// IfAbsent requires that the prefix has no schema.
	IfAbsent bool
	// IfExists requires that the prefix has a schema.
	IfExists bool
	// IdempotencyKey, if not empty, makes the write safe to send again: see
	// NewIdempotencyKey.
	IdempotencyKey string
}

// AttachSchema sets or replaces the schema of a prefix and returns the new revision. It
// returns CodeInvalid if the document isn't a valid schema, and CodeSchema if existing
// values break it. After an error, see Error.Outcome.
func (c *Client) AttachSchema(
	ctx context.Context, namespace, prefix string, document []byte, o SchemaOptions,
) (revision uint64, err error) {
	put := call{method: http.MethodPut, header: http.Header{"Content-Type": {"application/json"}}, body: document}
	return c.writeSchema(ctx, put, namespace, prefix, o)
}

// DetachSchema removes the schema of a prefix and returns the new revision. It returns
// ErrNotFound if the prefix has no schema.
func (c *Client) DetachSchema(
	ctx context.Context, namespace, prefix string, o SchemaOptions,
) (revision uint64, err error) {
	return c.writeSchema(ctx, call{method: http.MethodDelete, header: http.Header{}}, namespace, prefix, o)
}

func (c *Client) writeSchema(
	ctx context.Context, write call, namespace, prefix string, o SchemaOptions,
) (revision uint64, err error) {
	if write.path, err = prefixPath("/v1/schemas/", namespace, prefix); err != nil {
		return 0, err
	}
	setIdempotencyKey(write.header, o.IdempotencyKey)
	return c.write(ctx, write, precondition{revision: o.IfRevision, absent: o.IfAbsent, exists: o.IfExists})
}

// Schema reads the schema of exactly this prefix. It returns ErrNotFound if the prefix has no schema.
func (c *Client) Schema(ctx context.Context, namespace, prefix string, o ReadOptions) (*Schema, error) {
	path, err := prefixPath("/v1/schemas/", namespace, prefix)
	if err != nil {
		return nil, err
	}
	get := call{method: http.MethodGet, path: path, query: url.Values{}, needsETag: true}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return nil, err
	}
	revision, err := parseETag(reply.header.Get("ETag"))
	if err := cmp.Or(checkOrigin(reply.header), err, o.fillStanding(reply.header)); err != nil {
		return nil, reply.decodeError(get, err)
	}
	return &Schema{Prefix: prefix, Revision: revision, Bytes: len(reply.body), Document: reply.body}, nil
}

// Schemas lists the schemas of a namespace without their documents, in byte order of
// their prefixes.
func (c *Client) Schemas(ctx context.Context, namespace string, o ReadOptions) ([]Schema, error) {
	path, err := namespacePath("/v1/schemas", namespace)
	if err != nil {
		return nil, err
	}
	var list struct{ Schemas []Schema }
	if _, err := c.read(ctx, call{path: path}, o, &list); err != nil {
		return nil, err
	}
	return list.Schemas, nil
}

// read sends a GET and decodes its JSON reply.
func (c *Client) read(ctx context.Context, get call, o ReadOptions, into any) (*reply, error) {
	get.method = http.MethodGet
	if get.query == nil {
		get.query = url.Values{}
	}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return nil, err
	}
	return reply, reply.decodeRead(get, o, into)
}
