package machine

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file decodes a log entry's command and routes it. A wrapper, such as WithReason, holds another command:
// it records its own data in m.current, and calls execute again. A permit names a write's author, and the
// version of the access rules that allowed it.

// maxReusedBufferBytes limits the capacity of Machine.valueBuffer and Machine.decompressBuffer.
const maxReusedBufferBytes = 256 << 10

// execute decodes a command and applies it. An unknown command stops the machine, because newer members may
// apply it. A malformed command is skipped, as on every member.
func (m *Machine) execute(index uint64, command []byte) model.Result {
	fields, err := logcmd.Decode(command, m.valueBuffer, m.settings.FeatureLevel, m.maxLevel)
	if errors.Is(err, model.ErrUnknownCommand) {
		m.fault = fmt.Errorf("apply index %d: %w", index, err)
		return model.Result{Outcome: model.OutcomeUnknownCommand, Revision: m.revision}
	}
	if err != nil {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	if m.isPermitStale(logcmd.Kind(command[0]), fields) {
		return model.Result{Outcome: model.OutcomeAccessRace, Revision: m.revision}
	}
	m.current.namespace, _ = fields.AccessScope()
	return m.dispatch(index, fields)
}

// dispatch applies a decoded command. Each row of logcmd.Table has a case.
func (m *Machine) dispatch(index uint64, fields logcmd.Command) model.Result {
	switch f := fields.(type) {
	case *logcmd.Put:
		return m.applyPut(f)
	case *logcmd.Delete:
		return m.applyDelete(f)
	case *logcmd.Recover:
		return m.applyRecover(f)
	case *logcmd.Txn:
		return m.applyTxn(f)
	case *logcmd.Rollback:
		return m.applyRollback(f)
	case *logcmd.PutSettings:
		return m.applyPutSettings(f)
	case *logcmd.PutNamespaceSettings:
		return m.applyPutNamespaceSettings(f)
	case *logcmd.WithMeta:
		return m.applyWithMeta(index, f)
	case *logcmd.AttachSchema:
		return m.applyAttachSchema(f)
	case *logcmd.DetachSchema:
		return m.applyDetachSchema(f)
	case *logcmd.FirstLevel:
		return m.applyFirstLevel(f)
	case *logcmd.WithPermit:
		return m.applyWithPermit(index, f)
	case *logcmd.SetAccess:
		return m.applySetAccess(f)
	case *logcmd.MakeRelease:
		return m.applyMakeRelease(f)
	case *logcmd.DeleteRelease:
		return m.applyDeleteRelease(f)
	case *logcmd.ReleaseRollback:
		return m.applyRollbackToRelease(f)
	case *logcmd.SetChannel:
		return m.applySetChannel(f)
	case *logcmd.Purge:
		return m.applyPurge(f)
	case *logcmd.WithReason:
		return m.applyWithReason(index, f)
	case *logcmd.Revert:
		return m.applyRevert(f)
	case *logcmd.Compressed:
		return m.applyCompressed(index, f)
	default:
		panic(fmt.Sprintf("config: command %T has no case in dispatch", fields))
	}
}

// applyCompressed applies the command in the block. Compression must be the outermost wrapper.
func (m *Machine) applyCompressed(index uint64, f *logcmd.Compressed) model.Result {
	malformed := model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	if m.current.wrapped || m.current.compressed {
		return malformed
	}
	command, err := s2.Decode(m.decompressBuffer[:cap(m.decompressBuffer)], f.Block)
	if err != nil {
		return malformed
	}
	if cap(command) <= maxReusedBufferBytes {
		m.decompressBuffer = command
	}
	m.current.compressed = true
	return m.execute(index, command)
}

// applyWithReason applies a command. Its revision gets the reason, unless the command has its own.
func (m *Machine) applyWithReason(index uint64, f *logcmd.WithReason) model.Result {
	if m.current.reason != "" {
		// The command is nested inside another WithReason.
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	m.current.reason = f.Reason
	m.current.wrapped = true
	return m.execute(index, f.Command)
}

// applyWithPermit applies the command inside f. Only compression may wrap a permit.
func (m *Machine) applyWithPermit(index uint64, f *logcmd.WithPermit) model.Result {
	if m.current.wrapped {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	m.current.wrapped = true
	m.current.Permit = logcmd.Permit{
		Author: f.Author,
		Basis:  logcmd.AccessBasis{Store: f.Store, Scope: f.Scope},
		Exempt: f.Exempt,
	}
	return m.execute(index, f.Command)
}

// isPermitStale reports whether the access rules for a command have changed since it was authorized.
func (m *Machine) isPermitStale(kind logcmd.Kind, fields logcmd.Command) bool {
	// The revision is 0 if the store has never had access rules.
	if m.access.revision == 0 || m.current.Exempt {
		return false
	}
	namespace, ruled := fields.AccessScope()
	return ruled && m.current.Basis != m.access.Basis(kind, namespace)
}
