package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// Identity is the caller as a node sees it.
type Identity struct {
	Who    string   `json:"who"`
	Groups []string `json:"groups"`
	// Expires, Pod and TokenID describe the credential, if it has them.
	Expires time.Time `json:"expires,omitzero"`
	Pod     string    `json:"pod,omitempty"`
	TokenID string    `json:"tokenID,omitempty"`
	// Mode and Grants apply to the requested namespace, or to the store.
	Mode   access.Mode    `json:"mode"`
	Grants []access.Grant `json:"grants"`
	// Warning explains why a signed-in user has no groups.
	Warning string `json:"warning,omitempty"`
}

// WhoAmI returns the caller and its permissions in a namespace, or on the store if namespace is "". Invalid
// credentials get CodeUnauthenticated in every mode.
func (c *Client) WhoAmI(ctx context.Context, namespace string) (*Identity, error) {
	get := call{method: http.MethodGet, path: "/v1/whoami"}
	if namespace != "" {
		get.query = url.Values{"namespace": {namespace}}
	}
	return fetch[Identity](ctx, c, get)
}

// CanIOptions ask about another identity or other rules. To set either field, the caller needs the "access"
// permission.
type CanIOptions struct {
	// As is the identity to ask about, instead of the caller.
	As string
	// Policy is a draft access document. The node uses it instead of the namespace's stored one.
	Policy *access.Document
}

// Permission is the result of CanI.
type Permission struct {
	// Allowed says whether the rules allow the operation. If it is false, nodes still serve
	// the operation unless Mode is enforced.
	Allowed bool        `json:"allowed"`
	Who     string      `json:"who"`
	Mode    access.Mode `json:"mode"`
	// Rule names the allowing rule, if any.
	Rule   string `json:"rule,omitempty"`
	Detail string `json:"detail"`
}

// CanI asks whether the access rules give the caller a permission on a key, a prefix or a namespace.
func (c *Client) CanI(ctx context.Context, need access.Need, o CanIOptions) (*Permission, error) {
	question := struct {
		Right     access.Right     `json:"right"`
		Namespace string           `json:"namespace,omitempty"`
		Key       string           `json:"key,omitempty"`
		Prefix    string           `json:"prefix,omitempty"`
		As        string           `json:"as,omitempty"`
		Policy    *access.Document `json:"policy,omitempty"`
	}{Right: need.Right, Namespace: need.Namespace, Key: need.Name, As: o.As, Policy: o.Policy}
	if need.Prefix {
		question.Key, question.Prefix = "", need.Name
	}
	body, err := json.Marshal(question)
	if err != nil {
		return nil, fmt.Errorf("client: can-i: %w", err)
	}
	header := http.Header{"Content-Type": {"application/json"}}
	return fetch[Permission](ctx, c, call{
		method:   http.MethodPost,
		path:     "/v1/can-i",
		header:   header,
		body:     body,
		readOnly: true,
	})
}

// fetch sends a call and returns its decoded JSON response.
func fetch[T any](ctx context.Context, c *Client, request call) (*T, error) {
	reply, err := c.do(ctx, request)
	if err != nil {
		return nil, err
	}
	value := new(T)
	if err := reply.decode(request, value); err != nil {
		return nil, err
	}
	return value, nil
}

// AccessState is an access document as it was read.
type AccessState struct {
	Document access.Document
	// Revision is the revision of the document's last change, or 0 if there is no document.
	Revision uint64
	// Time is the node's clock, rounded down to a second. It is zero if the reply had no date.
	Time time.Time
}

// Unchanged returns the condition that the document is still as it was read.
func (s *AccessState) Unchanged() AccessOptions {
	return AccessOptions{IfRevision: s.Revision, IfUnset: s.Revision == 0}
}

// AccessOptions control a change of an access document.
type AccessOptions struct {
	// IfRevision, if not 0, requires the document to have that revision. A failed condition gives ErrChanged.
	IfRevision uint64
	// IfUnset requires that the document doesn't exist. Don't combine it with IfRevision.
	IfUnset bool
	// DryRun checks the change without making it.
	DryRun bool
}

func accessPath(namespace string) string {
	if namespace == "" {
		return "/v1/access"
	}
	return "/v1/access/" + escapeSegment(namespace)
}

// Access reads the access document of a namespace, or of the store for "".
func (c *Client) Access(ctx context.Context, namespace string, o ReadOptions) (*AccessState, error) {
	state, path := new(AccessState), accessPath(namespace)
	reply, err := c.read(ctx, call{path: path, needsETag: true}, o, &state.Document)
	if err != nil {
		return nil, err
	}
	if state.Revision, err = parseETag(reply.header.Get("ETag")); err != nil {
		return nil, reply.decodeError(call{method: http.MethodGet, path: path}, err)
	}
	state.Time, _ = http.ParseTime(reply.header.Get("Date"))
	return state, nil
}

// PutAccess replaces the access document of a namespace, or of the store for "", and
// returns the new revision. Some unset fields keep their values: see [access.Document.Inherit].
func (c *Client) PutAccess(
	ctx context.Context, namespace string, d *access.Document, o AccessOptions,
) (revision uint64, err error) {
	body, err := json.Marshal(d)
	if err != nil {
		return 0, fmt.Errorf("client: access document: %w", err)
	}
	put := call{
		method: http.MethodPut,
		path:   accessPath(namespace),
		header: http.Header{"Content-Type": {"application/json"}},
		body:   body,
	}
	put.setDryRun(o.DryRun)
	return c.write(ctx, put, precondition{revision: o.IfRevision, absent: o.IfUnset})
}

// DeleteAccess removes the access document of a namespace. The node refuses if that
// would lower the namespace's mode.
func (c *Client) DeleteAccess(ctx context.Context, namespace string, o AccessOptions) (revision uint64, err error) {
	if namespace == "" {
		return 0, errors.New("client: a namespace is needed")
	}
	remove := call{method: http.MethodDelete, path: accessPath(namespace), header: http.Header{}}
	remove.setDryRun(o.DryRun)
	return c.write(ctx, remove, precondition{revision: o.IfRevision, absent: o.IfUnset})
}
