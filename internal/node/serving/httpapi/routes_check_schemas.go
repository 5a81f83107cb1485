package httpapi

import (
	"context"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// admitSchemaCheck decodes the body of /v1/check?schemas-only=1: a transaction with nothing but puts. It requires
// the read permission on their keys, so that a pull request's pipeline can validate values that it may not write,
// even against the schema of a wider prefix than it may read.
func admitSchemaCheck(ctx context.Context, call *gate.Call, data []byte) (config.Txn, error) {
	var body txnBody
	if err := decodeBody(data, &body); err != nil {
		return config.Txn{}, err
	}
	txn, err := body.txn()
	if err != nil {
		return txn, err
	}
	isNoPut := func(o config.Operation) bool { return o.Kind != config.OperationPut }
	if len(txn.If)+len(txn.Else) > 0 || len(txn.Then) == 0 || slices.ContainsFunc(txn.Then, isNoPut) {
		return txn, problem.Malformed.Because("schemas-only takes one or more puts in then, and nothing else; remove the rest, or omit schemas-only")
	}
	needs, err := txnNeeds(&txn)
	if err != nil {
		return txn, err
	}
	for i := range needs {
		needs[i].Right = access.Read
	}
	return txn, call.Admit(ctx, needs)
}
