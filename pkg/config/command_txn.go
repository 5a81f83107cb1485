package config

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// MaxTxnOperations limits a transaction's conditions, and its operations in Then and Else together.
const MaxTxnOperations = model.MaxLargeTxnOperations // 1000

// Txn is a flat transaction in one namespace. It applies Then or Else as one revision, or
// nothing.
type Txn struct {
	Namespace string
	// If holds when all its conditions hold. An empty list holds.
	If []Condition
	// Then runs if If holds, and Else if it doesn't. Without Else, a failed condition gives
	// ErrConflict. Each branch may name a key only once, so the order of its operations
	// doesn't matter.
	Then []Operation
	Else []Operation
	// Idempotency is as in Put.
	Idempotency string
}

// Condition is a precondition on a key.
type Condition struct {
	Key string
	Is  Precondition
}

// OperationKind is stored in the log, so a number never changes its meaning.
type OperationKind = logcmd.OperationKind

const (
	// OperationPut writes a value.
	OperationPut = logcmd.OperationPut // 1
	// OperationDelete removes a key. An absent key is not an error.
	OperationDelete = logcmd.OperationDelete // 2
	// OperationGet reads a key.
	OperationGet = logcmd.OperationGet // 3
)

// Operation is one step of a transaction.
type Operation struct {
	Kind OperationKind
	Key  string
	// Value and MediaType are as in Put, and empty in other operations.
	Value     []byte
	MediaType string
}

// TxnResult is the result of a transaction. It is read-only.
//
// Succeeded reports whether If held; otherwise Failed is the index of the first failed condition.
// Operations has a result for each executed operation.
type TxnResult = model.TxnResult

// OperationResult identifies the entry that an operation wrote or found. It is zero for an
// absent key, and after a delete.
//
// Its fields are the entry's Revision, CreateRevision and Version.
type OperationResult = model.OperationResult

// Encode checks the transaction and returns it as a command. It returns an
// InvalidError or ErrTooLarge when it can never succeed.
func (t *Txn) Encode() ([]byte, error) { return logcmd.EncodeWithMeta(t.command()) }

// command checks the transaction, and returns it encoded, with its idempotency metadata kept separate.
func (t *Txn) command() ([]byte, logcmd.WriteMeta, error) {
	fields := logcmd.Txn{Namespace: t.Namespace}
	for _, c := range t.If {
		fields.If = append(fields.If, logcmd.Condition{
			Key: c.Key, Kind: model.KindOf(c.Is), Number: model.OperandOf(c.Is),
		})
	}
	fields.Then = logOperations(t.Then)
	fields.Else = logOperations(t.Else)
	payloadBytes := operationsBytes(fields.Then) + operationsBytes(fields.Else)
	if err := fields.CheckSize(FeatureLevel); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	if err := fields.Check(); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	if payloadBytes > MaxCommandBytes {
		return nil, logcmd.WriteMeta{}, logcmd.TooLargeError(payloadBytes) // Don't allocate a buffer for it.
	}
	for _, o := range slices.Concat(fields.Then, fields.Else) {
		if o.Kind != OperationPut {
			continue
		}
		if err := CheckMediaType(o.MediaType); err != nil {
			return nil, logcmd.WriteMeta{}, err
		}
	}
	const conditionBytes, operationFramingBytes = 64, 16 // estimates, only to size the buffer
	sizeHint := payloadBytes + len(t.If)*conditionBytes + (len(t.Then)+len(t.Else))*operationFramingBytes
	command, err := logcmd.Encode(logcmd.KindTxn, &fields, sizeHint)
	if err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	// Byte 1 is the layout's version. A small transaction uses the first.
	command[1] = fields.Layout()
	return command, logcmd.NewWriteMeta(t.Namespace, t.Idempotency, logcmd.KindTxn, &fields), nil
}

// logOperations returns a branch in its log format, in which every put has a media type. An empty branch is nil.
func logOperations(branch []Operation) (operations []logcmd.Operation) {
	for _, o := range branch {
		if o.Kind == OperationPut {
			o.MediaType = mediaTypeOrDefault(o.MediaType)
		}
		operations = append(operations, logcmd.Operation(o))
	}
	return operations
}

func operationsBytes(operations []logcmd.Operation) (size int) {
	for _, o := range operations {
		size += len(o.Key) + len(o.Value) + len(o.MediaType)
	}
	return size
}

// freesSpace reports whether the transaction has no puts, and so can add no bytes.
func (t *Txn) freesSpace() bool {
	puts := func(o Operation) bool { return o.Kind == OperationPut }
	return !slices.ContainsFunc(t.Then, puts) && !slices.ContainsFunc(t.Else, puts)
}
