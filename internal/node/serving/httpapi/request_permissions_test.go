package httpapi

import (
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestTxnNeedsEncodesOnlyForABadNameOrCount(t *testing.T) {
	// The operations lack a kind, so any encoding fails.
	full := func() *config.Txn {
		return &config.Txn{
			Namespace: "pay",
			If:        slices.Repeat([]config.Condition{{Key: "k"}}, config.MaxTxnOperations),
			Then:      slices.Repeat([]config.Operation{{Key: "k"}}, config.MaxTxnOperations),
		}
	}
	if _, err := txnNeeds(full()); err != nil {
		t.Errorf("a transaction at the limit was encoded: %v", err)
	}
	for name, spoil := range map[string]func(*config.Txn){
		"namespace":  func(x *config.Txn) { x.Namespace = "\n" },
		"key":        func(x *config.Txn) { x.Then[len(x.Then)-1].Key = "\n" },
		"conditions": func(x *config.Txn) { x.If = append(x.If, x.If[0]) },
		"operations": func(x *config.Txn) { x.Else = x.Then[:1] },
	} {
		txn := full()
		spoil(txn)
		if _, err := txnNeeds(txn); err == nil {
			t.Errorf("txnNeeds with a bad %s succeeded, want an error", name)
		}
	}
}
