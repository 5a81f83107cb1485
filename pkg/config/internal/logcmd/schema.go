package logcmd

import (
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// AttachSchema is the log format of config.AttachSchema. Only append fields.
type AttachSchema struct {
	Namespace  string
	Prefix     string
	Document   []byte
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// DetachSchema is the log format of config.DetachSchema. Only append fields.
type DetachSchema struct {
	Namespace  string
	Prefix     string
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// Check implements Command. It doesn't parse the schema, because the schema libraries of two releases may
// disagree about its validity.
func (f *AttachSchema) Check() error {
	if err := CheckSchemaTarget(f.Namespace, f.Prefix, f.IfKind); err != nil {
		return err
	}
	return CheckSchemaBytes(f.Document)
}

// AccessScope implements Command.
func (f *AttachSchema) AccessScope() (string, bool) { return f.Namespace, true }

// Check implements Command.
func (f *DetachSchema) Check() error { return CheckSchemaTarget(f.Namespace, f.Prefix, f.IfKind) }

// AccessScope implements Command.
func (f *DetachSchema) AccessScope() (string, bool) { return f.Namespace, true }

// CheckSchemaTarget checks the namespace, prefix and precondition of a schema command.
func CheckSchemaTarget(namespace, prefix string, condition model.PreconditionKind) error {
	if err := model.CheckNamespace(namespace); err != nil {
		return err
	}
	if err := model.CheckPrefix(prefix); err != nil {
		return err
	}
	return checkCondition(condition)
}

// CheckSchemaBytes checks the size of a schema.
func CheckSchemaBytes(document []byte) error {
	if len(document) == 0 || len(document) > input.MaxSchemaBytes {
		return input.Invalidf("schema", "it has %d bytes and must have 1 to %d", len(document), input.MaxSchemaBytes)
	}
	return nil
}
