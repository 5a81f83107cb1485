package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// CheckResult is the result of a transaction's dry run.
type CheckResult struct {
	// Revision is the store's current revision.
	Revision uint64 `json:"revision"`
	// Accepted reports whether the store would apply the transaction. The store accepts values
	// that readers can't parse, so most callers want OK.
	Accepted bool `json:"accepted"`
	// Changed counts the keys that would change.
	Changed int `json:"changed"`
	// Findings lists errors before warnings. More is set if the list was truncated to 100.
	Findings []Finding `json:"findings"`
	More     bool      `json:"more,omitempty"`
	// Schemas lists the prefixes of the schemas that cover one of the keys, or that the caller may read. Only
	// CheckSchemas sets it.
	Schemas []string `json:"schemas,omitempty"`
}

// OK reports whether the store would apply the transaction, and no finding is an error.
func (r *CheckResult) OK() bool {
	return r.Accepted && !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity == "error" })
}

// Finding is one problem of a write.
type Finding struct {
	// Kind is harm, syntax, schema, render, conflict, store, owner, field or unchecked. WithForce turns a harm into a
	// warning.
	Kind string `json:"kind"`
	// Rule is as in Harm. It is set with the kind harm.
	Rule string `json:"rule,omitempty"`
	// Severity is error or warning.
	Severity string `json:"severity"`
	Key      string `json:"key,omitempty"`
	// OtherKey is the key that Key collides with, or is merged over, in a render.
	OtherKey string `json:"otherKey,omitempty"`
	// Line and Column count from 1, and are 0 if unknown.
	Line   int `json:"line,omitempty"`
	Column int `json:"column,omitempty"`
	// Pointer locates a schema violation, as a JSON pointer.
	Pointer string `json:"pointer,omitempty"`
	// Keyword is the violated keyword of the schema, such as required. Only CheckSchemas sets it.
	Keyword string `json:"keyword,omitempty"`
	// ConfigSet names the ConfigSet that manages the key.
	ConfigSet string `json:"configSet,omitempty"`
	Message   string `json:"message"`
}

// String returns the key, line and column, as far as they are known, followed by the message.
func (f Finding) String() string {
	switch {
	case f.Column > 0:
		return fmt.Sprintf("key %q, line %d, column %d: %s", f.Key, f.Line, f.Column, f.Message)
	case f.Line > 0:
		return fmt.Sprintf("key %q, line %d: %s", f.Key, f.Line, f.Message)
	case f.Key != "":
		return fmt.Sprintf("key %q: %s", f.Key, f.Message)
	}
	return f.Message
}

// Check is a dry run of a transaction, and needs the same permissions. It also checks the syntax of the values,
// and whether the keys would break a render of their folders.
func (c *Client) Check(ctx context.Context, txn Txn) (*CheckResult, error) {
	return c.check(ctx, txn, nil)
}

// CheckSchemas validates the puts in txn.Then against every schema that covers their keys. It needs only the read
// permission on those keys.
func (c *Client) CheckSchemas(ctx context.Context, txn Txn) (*CheckResult, error) {
	return c.check(ctx, txn, url.Values{"schemas-only": {"1"}})
}

func (c *Client) check(ctx context.Context, txn Txn, query url.Values) (*CheckResult, error) {
	if txn.Namespace == "" {
		return nil, errors.New("client: a namespace is needed")
	}
	body, err := json.Marshal(txn)
	if err != nil {
		return nil, fmt.Errorf("client: transaction: %w", err)
	}
	post := call{
		method:   http.MethodPost,
		path:     "/v1/check",
		query:    query,
		body:     body,
		header:   http.Header{"Content-Type": {"application/json"}},
		readOnly: true,
	}
	if query.Has("schemas-only") {
		post.header.Set("Prefer", "keywords")
	}
	result := new(CheckResult)
	if err := c.post(ctx, post, result); err != nil {
		return nil, err
	}
	return result, nil
}
