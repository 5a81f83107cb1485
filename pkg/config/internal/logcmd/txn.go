package logcmd

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// OperationKind is stored in the log, so a number never changes its meaning.
type OperationKind uint8

const (
	// OperationPut writes a value.
	OperationPut OperationKind = 1
	// OperationDelete removes a key. An absent key is not an error.
	OperationDelete OperationKind = 2
	// OperationGet reads a key.
	OperationGet OperationKind = 3
)

// Txn is the log format of config.Txn. Only append fields.
type Txn struct {
	Namespace string
	If        []Condition
	Then      []Operation
	Else      []Operation
}

// Condition is one comparison of a Txn.
type Condition struct {
	Key  string
	Kind model.PreconditionKind
	// Number is the revision or version to compare with.
	Number uint64
}

// Operation is one put, delete or get of a Txn.
type Operation struct {
	Kind      OperationKind
	Key       string
	Value     []byte
	MediaType string
}

// decode decodes a transaction from an array with fields elements. It decodes each list separately, because the
// msgpack library can't limit nested arrays. level is the feature level of the command's layout.
func (f *Txn) decode(data []byte, fields int, level uint64) error {
	if err := codec.CheckArray(data, fields); err != nil {
		return fmt.Errorf("decode %T: %w", f, err)
	}
	rest, err := codec.DecodeFirst(data[1:], &f.Namespace)
	if err != nil {
		return err
	}
	const conditionFields, operationFields = 3, 4
	limit := model.TxnLimit(level)
	if f.If, rest, err = codec.DecodeList[Condition](rest, limit, conditionFields); err != nil {
		return err
	}
	if f.Then, rest, err = codec.DecodeList[Operation](rest, limit, operationFields); err != nil {
		return err
	}
	if f.Else, rest, err = codec.DecodeList[Operation](rest, limit, operationFields); err != nil {
		return err
	}
	if len(rest) != 0 {
		return fmt.Errorf("decode %T: %d bytes follow it", f, len(rest))
	}
	return f.CheckSize(level)
}

// Check implements Command.
func (f *Txn) Check() error {
	if err := model.CheckNamespace(f.Namespace); err != nil {
		return err
	}
	for _, c := range f.If {
		if err := model.CheckKey(c.Key); err != nil {
			return err
		}
		if c.Kind == model.ConditionNone || c.Kind > model.ConditionAtVersion {
			return input.Invalidf("condition", "kind %d of key %q is unknown", c.Kind, c.Key)
		}
	}
	for _, branch := range [][]Operation{f.Then, f.Else} {
		if err := checkOperations(branch); err != nil {
			return err
		}
	}
	return nil
}

// AccessScope implements Command.
func (f *Txn) AccessScope() (string, bool) { return f.Namespace, true }

func checkOperations(operations []Operation) error {
	seen := make(map[string]struct{}, len(operations))
	for _, o := range operations {
		if err := model.CheckKey(o.Key); err != nil {
			return err
		}
		if _, twice := seen[o.Key]; twice {
			return input.Invalidf("operation", "key %q appears in more than one operation of a branch", o.Key)
		}
		seen[o.Key] = struct{}{}
		if err := o.check(); err != nil {
			return err
		}
	}
	return nil
}

func (f *Operation) check() error {
	switch f.Kind {
	case OperationPut:
		if err := input.CheckValueSize(f.Value); err != nil {
			return err
		}
		return model.CheckMediaTypeBytes(f.MediaType)
	case OperationDelete, OperationGet:
		if len(f.Value) > 0 || f.MediaType != "" {
			return input.Invalidf("operation", "key %q: only a put takes a value", f.Key)
		}
		return nil
	default:
		return input.Invalidf("operation", "kind %d of key %q is unknown", f.Kind, f.Key)
	}
}

// Both layouts of a transaction have the same fields. Only a transaction that exceeds
// MaxTxnOperations uses the large layout.
const (
	smallTxnLayout = 1
	largeTxnLayout = 2
)

// Layout returns the oldest layout that holds the transaction.
func (f *Txn) Layout() byte {
	if max(len(f.If), len(f.Then)+len(f.Else)) > model.MaxTxnOperations {
		return largeTxnLayout
	}
	return smallTxnLayout
}

// CheckSize applies the limit of a feature level.
func (f *Txn) CheckSize(level uint64) error {
	limit := model.TxnLimit(level)
	if n := len(f.Then) + len(f.Else); n == 0 || n > limit {
		return input.Invalidf("transaction", "it has %d operations and must have 1 to %d", n, limit)
	}
	if len(f.If) > limit {
		return input.Invalidf("transaction", "it has %d conditions; the limit is %d", len(f.If), limit)
	}
	return nil
}
