package logcmd

import (
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Rollback is the log format of config.Rollback to a revision. Only append fields.
type Rollback struct {
	Namespace string
	Prefix    string
	To        uint64
	Reason    string
	From      uint64
}

// Check implements Command.
func (f *Rollback) Check() error {
	if err := model.CheckNamespace(f.Namespace); err != nil {
		return err
	}
	if err := model.CheckPrefix(f.Prefix); err != nil {
		return err
	}
	if f.To > model.MaxRevision {
		return input.Invalidf("revision", "%d is above the highest possible revision", f.To)
	}
	if f.From != 0 && f.From < f.To {
		return input.Invalidf("revision", "from (%d) must not be lower than to (%d)", f.From, f.To)
	}
	return model.CheckReason(f.Reason)
}

// AccessScope implements Command.
func (f *Rollback) AccessScope() (string, bool) { return f.Namespace, true }

// Revert is the log format of config.Revert. Only append fields.
type Revert struct {
	Namespace string
	Revision  uint64
}

// Check implements Command.
func (f *Revert) Check() error {
	if f.Revision == 0 || f.Revision > model.MaxRevision {
		return input.Invalidf("revision", "%d is outside 1 to %d", f.Revision, uint64(model.MaxRevision))
	}
	return model.CheckNamespace(f.Namespace)
}

// AccessScope implements Command.
func (f *Revert) AccessScope() (string, bool) { return f.Namespace, true }

func (f *Revert) hashFields(sum fingerprint) { sum.number(f.Revision) }

// Purge is the log format of a purge of a namespace's history. Only append fields.
type Purge struct {
	Namespace string
}

// Check implements Command.
func (f *Purge) Check() error { return model.CheckNamespace(f.Namespace) }

// AccessScope implements Command.
func (f *Purge) AccessScope() (string, bool) { return f.Namespace, true }

// Recover is the log format of config.Recover. Only append fields.
type Recover struct {
	TimeMicros uint64
}

// Check implements Command.
func (f *Recover) Check() error {
	if f.TimeMicros == 0 || f.TimeMicros > model.MaxRevision/2 {
		return input.Invalidf("time", "the clock (%d microseconds since 1970) is out of range for a recovery; set the system time", f.TimeMicros)
	}
	return nil
}

// AccessScope implements Command.
func (f *Recover) AccessScope() (string, bool) { return "", false }
