package logcmd

import (
	"math"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Put is the log format of config.Put. Only append fields.
type Put struct {
	Namespace  string
	Key        string
	Value      []byte
	MediaType  string
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// Delete is the log format of config.Delete. Only append fields.
type Delete struct {
	Namespace  string
	Key        string
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// Check implements Command. It repeats the checks of config.Put.Encode on which all releases agree.
func (f *Put) Check() error {
	if err := checkTarget(f.Namespace, f.Key, f.IfKind); err != nil {
		return err
	}
	if err := input.CheckValueSize(f.Value); err != nil {
		return err
	}
	return model.CheckMediaTypeBytes(f.MediaType)
}

// AccessScope implements Command.
func (f *Put) AccessScope() (string, bool) { return f.Namespace, true }

// Check implements Command.
func (f *Delete) Check() error { return checkTarget(f.Namespace, f.Key, f.IfKind) }

// AccessScope implements Command. No access rules apply to Cleanup.
func (f *Delete) AccessScope() (string, bool) { return f.Namespace, *f != Cleanup }

func checkTarget(namespace, key string, condition model.PreconditionKind) error {
	if err := model.CheckNamespace(namespace); err != nil {
		return err
	}
	if err := model.CheckKey(key); err != nil {
		return err
	}
	return checkCondition(condition)
}

func checkCondition(condition model.PreconditionKind) error {
	if condition >= model.ConditionEnd {
		return input.Invalidf("precondition", "kind %d is unknown", condition)
	}
	return nil
}

// Cleanup is a delete whose precondition never holds. It changes no key, but like every log entry it lets the
// state machine prune some history.
var Cleanup = Delete{
	Namespace: "conclave", Key: "cleanup", IfKind: model.ConditionAtRevision, IfRevision: math.MaxUint64,
}
