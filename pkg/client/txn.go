package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// Txn is a transaction in one namespace. All its writes share one revision, or none is
// applied. Cluster.TxnLimit limits the number of operations and of conditions. A key may
// appear in only one operation of a branch.
type Txn struct {
	Namespace string `json:"namespace"`
	// If lists the conditions. An empty list holds.
	If []Condition `json:"if,omitempty"`
	// Then runs if all conditions hold, and Else otherwise. If a condition fails and Else is
	// empty, the transaction returns ErrChanged.
	Then []Operation `json:"then,omitempty"`
	Else []Operation `json:"else,omitempty"`
	// IdempotencyKey, if not empty, makes it safe to send again: see
	// NewIdempotencyKey.
	IdempotencyKey string `json:"-"`
}

// Condition tests one key. Set one of Revision, Version and Exists.
type Condition struct {
	Key string `json:"key"`
	// Revision is the revision that the key must have.
	Revision uint64 `json:"revision,omitempty"`
	// Version is the Entry.Version that the key must have.
	Version uint64 `json:"version,omitempty"`
	// Exists says whether the key must exist or be absent.
	Exists *bool `json:"exists,omitempty"`
}

// Operation is one step of a transaction.
type Operation struct {
	// Op is OpPut, OpDelete or OpGet. Deleting an absent key does nothing.
	Op  string
	Key string
	// Value and Type apply only to OpPut.
	Value []byte
	Type  string
}

// wireOperation is the JSON form of an Operation.
type wireOperation struct {
	Op     string  `json:"op"`
	Key    string  `json:"key"`
	Type   string  `json:"type,omitempty"`
	Text   *string `json:"text,omitempty"`
	Base64 []byte  `json:"base64,omitempty"`
}

// MarshalJSON encodes the operation as the API expects it.
func (o Operation) MarshalJSON() ([]byte, error) {
	wire := wireOperation{Op: o.Op, Key: o.Key, Type: o.Type}
	value := o.Value
	if value == nil && o.Op == OpPut {
		value = []byte{} // A nil Value writes an empty value.
	}
	wire.Text, wire.Base64 = encodeValue(value)
	return json.Marshal(wire)
}

// UnmarshalJSON decodes an operation from the API's JSON. Like a node, it refuses unknown
// fields and a put without a value.
func (o *Operation) UnmarshalJSON(data []byte) error {
	var wire wireOperation
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&wire); err != nil {
		return err
	}
	value, err := decodeValue(wire.Text, wire.Base64)
	if err == nil && wire.Op == OpPut && value == nil {
		err = fmt.Errorf("the put of key %q needs text or base64", wire.Key)
	}
	*o = Operation{wire.Op, wire.Key, value, wire.Type}
	return err
}

// TxnResult is the result of a transaction.
type TxnResult struct {
	// Succeeded is true if Then ran, and false if Else ran.
	Succeeded bool `json:"succeeded"`
	// Revision is the new revision, or the store's current one if nothing changed.
	Revision uint64 `json:"revision"`
	// Results has one element per operation, in order.
	Results []OperationResult `json:"results"`
}

// OperationResult is the result of one operation of a transaction.
type OperationResult struct {
	Op  string `json:"op"`
	Key string `json:"key"`
	// Revision is the key's revision after the operation, or 0 if the key is absent.
	Revision uint64 `json:"revision,omitempty"`
	// Entry is the result of OpGet. It is nil if the key is absent, or if the reply would
	// exceed 2 MiB of values.
	Entry *Entry `json:"entry,omitempty"`
}

// Txn runs a transaction. After an error, see Error.Outcome.
func (c *Client) Txn(ctx context.Context, txn Txn) (*TxnResult, error) {
	if txn.Namespace == "" {
		return nil, errors.New("client: a namespace is needed")
	}
	body, err := json.Marshal(txn)
	if err != nil {
		return nil, fmt.Errorf("client: transaction: %w", err)
	}
	post := call{
		method: http.MethodPost,
		path:   "/v1/txn",
		body:   body,
		header: http.Header{"Content-Type": {"application/json"}},
	}
	setIdempotencyKey(post.header, txn.IdempotencyKey)
	result := new(TxnResult)
	if err := c.post(ctx, post, result); err != nil {
		return nil, err
	}
	return result, nil
}

// post sends a call and decodes its response into result.
func (c *Client) post(ctx context.Context, post call, result any) error {
	reply, err := c.do(ctx, post)
	if err != nil {
		return err
	}
	return reply.decode(post, result)
}
