package httpapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxTxnBytes limits a transaction's body. It fits the largest command with its values in base64, or lightly
	// escaped.
	maxTxnBytes = 8 << 20
	// maxTxnReplyBytes limits the total size of the values in a transaction's response.
	maxTxnReplyBytes = config.MaxValueBytes
)

// txnBody is the body of a transaction. The store atomically runs Then if all conditions in If are true, and
// otherwise Else.
type txnBody struct {
	Namespace string         `json:"namespace"`
	If        []txnCondition `json:"if"`
	Then      []txnOperation `json:"then"`
	Else      []txnOperation `json:"else"`
}

// txnCondition is a condition on a key. Exactly one of Revision, Version and Exists must be set.
type txnCondition struct {
	Key      string  `json:"key"`
	Revision *uint64 `json:"revision"`
	Version  *uint64 `json:"version"`
	Exists   *bool   `json:"exists"`
}

// txnOperation is a put, delete or get. A put has its value in either Text or Base64.
type txnOperation struct {
	Op     string  `json:"op"`
	Key    string  `json:"key"`
	Type   string  `json:"type"`
	Text   *string `json:"text"`
	Base64 *[]byte `json:"base64"`
}

func (c *txnCondition) condition() (config.Condition, error) {
	condition := config.Condition{Key: c.Key}
	given := 0
	if c.Revision != nil {
		given++
		condition.Is = config.IfRevision(*c.Revision)
	}
	if c.Version != nil {
		given++
		condition.Is = config.IfVersion(*c.Version)
	}
	if c.Exists != nil {
		given++
		condition.Is = config.IfAbsent()
		if *c.Exists {
			condition.Is = config.IfExists()
		}
	}
	if given != 1 {
		return condition, problem.Malformed.Because("give exactly one of revision, version and exists")
	}
	return condition, nil
}

func (o *txnOperation) operation() (config.Operation, error) {
	operation := config.Operation{Key: o.Key, MediaType: o.Type}
	switch o.Op {
	case "put":
		operation.Kind = config.OperationPut
		if (o.Text == nil) == (o.Base64 == nil) {
			return operation, problem.Malformed.Because("a put must have either text or base64")
		}
		if o.Text != nil {
			operation.Value = []byte(*o.Text)
		} else {
			operation.Value = *o.Base64
		}
		return operation, nil
	case "delete":
		operation.Kind = config.OperationDelete
	case "get":
		operation.Kind = config.OperationGet
	default:
		return operation, problem.Malformed.Because("op %.20q isn't one of put, delete and get", o.Op)
	}
	if o.Type != "" || o.Text != nil || o.Base64 != nil {
		return operation, problem.Malformed.Because("a %s takes no value", o.Op)
	}
	return operation, nil
}

// txn returns the transaction that the body describes.
func (b *txnBody) txn() (config.Txn, error) {
	txn := config.Txn{Namespace: b.Namespace}
	for i := range b.If {
		condition, err := b.If[i].condition()
		if err != nil {
			return txn, fmt.Errorf("if[%d]: %w", i, err)
		}
		txn.If = append(txn.If, condition)
	}
	var err error
	if txn.Then, err = branchOperations("then", b.Then); err != nil {
		return txn, err
	}
	txn.Else, err = branchOperations("else", b.Else)
	return txn, err
}

// branchOperations converts one branch of a transaction. Errors mention its name.
func branchOperations(name string, branch []txnOperation) ([]config.Operation, error) {
	var operations []config.Operation
	for i := range branch {
		operation, err := branch[i].operation()
		if err != nil {
			return operations, fmt.Errorf("%s[%d]: %w", name, i, err)
		}
		operations = append(operations, operation)
	}
	return operations, nil
}

// admitTxn decodes a transaction, and checks the caller's permissions on its keys.
func admitTxn(ctx context.Context, call *gate.Call, data []byte) (body txnBody, txn config.Txn, err error) {
	if err := decodeBody(data, &body); err != nil {
		return body, txn, err
	}
	if txn, err = body.txn(); err != nil {
		return body, txn, err
	}
	needs, err := txnNeeds(&txn)
	if err != nil {
		return body, txn, err
	}
	return body, txn, call.Admit(ctx, needs)
}

// postTxn serves /v1/txn.
func (h *Handler) postTxn(w http.ResponseWriter, r *http.Request, to target) error {
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	rawBody, err := h.gate.ReadBody(r.Body, r.ContentLength, min(maxTxnBytes, h.MaxBodyBytes))
	if err != nil {
		return err
	}
	// The decoded values count against MaxBodyBytes until the store returns.
	defer rawBody.Release()
	body, txn, err := admitTxn(r.Context(), to.call, rawBody.Bytes)
	// Let the garbage collector free the raw bytes during the write.
	rawBody.Bytes = nil
	if err != nil {
		return err
	}
	txn.Idempotency = idempotency
	result, entries, err := to.call.Txn(r.Context(), txn)
	rawBody.Release()
	if err != nil {
		return err
	}
	executed := body.Then
	if !result.Txn.Succeeded {
		executed = body.Else
	}
	// Drop the values, which no longer count against MaxBodyBytes. A slow client would keep them in memory.
	for i := range executed {
		executed[i].Text, executed[i].Base64 = nil, nil
	}
	writeTxnResult(w, txn.Namespace, result, executed, entries)
	return nil
}

// writeTxnResult responds to a transaction. executed is the branch that ran, and entries has an item for
// each of its operations.
func writeTxnResult(
	w http.ResponseWriter, namespace string, result config.Result, executed []txnOperation, entries []*config.Entry,
) {
	size := 0
	out := newJSONWriter(w, metaOfWrite(result), jsonMediaType)
	out.text(`{"succeeded":`)
	out.value(result.Txn.Succeeded)
	out.revision("revision", result.Revision)
	out.array("results", len(executed), func(i int) {
		out.openObject(client.OperationResult{
			Op:       executed[i].Op,
			Key:      executed[i].Key,
			Revision: result.Txn.Operations[i].Revision,
		})
		// A get also returns its entry, if the entry is still known and fits the response.
		if e := entries[i]; e != nil && executed[i].Op == "get" {
			size += len(e.Value)
			if size <= maxTxnReplyBytes {
				out.text(`,"entry":`)
				out.entry(namespace, e)
			}
		}
		out.text("}")
	})
	out.text("}")
	out.end()
}
