package machine

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// roomBytesMax is the most memory that is kept for the value of the next put.
const roomBytesMax = 256 << 10

// execute decodes a command and carries it out.
func (m *Machine) execute(index uint64, command []byte) model.Result {
	fields, err := logcmd.Decode(command, m.room, m.settings.FeatureLevel, m.maxLevel)
	if errors.Is(err, model.ErrUnknownCommand) {
		m.fault = fmt.Errorf("apply index %d: %w", index, err)
		return model.Result{Outcome: model.OutcomeUnknownCommand, Revision: m.revision}
	}
	if err != nil {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	if m.outdated(logcmd.Kind(command[0]), fields) {
		return model.Result{Outcome: model.OutcomeAccessRace, Revision: m.revision}
	}
	m.turn.namespace, _ = fields.AccessScope()
	return m.dispatch(index, fields)
}

// dispatch applies a decoded command. Each row of logcmd.Table has a case.
func (m *Machine) dispatch(index uint64, fields logcmd.Command) model.Result {
	switch f := fields.(type) {
	case *logcmd.Put:
		return m.put(f)
	case *logcmd.Delete:
		return m.delete(f)
	case *logcmd.Recover:
		return m.recover(f)
	case *logcmd.Txn:
		return m.txn(f)
	case *logcmd.Rollback:
		return m.rollback(f)
	case *logcmd.PutSettings:
		return m.putSettings(f)
	case *logcmd.PutNamespaceSettings:
		return m.putNamespaceSettings(f)
	case *logcmd.WithMeta:
		return m.guarded(index, f)
	case *logcmd.AttachSchema:
		return m.attachSchema(f)
	case *logcmd.DetachSchema:
		return m.detachSchema(f)
	case *logcmd.FirstLevel:
		return m.firstLevel(f)
	case *logcmd.WithPermit:
		return m.permitted(index, f)
	case *logcmd.SetAccess:
		return m.setAccess(f)
	case *logcmd.MakeRelease:
		return m.makeRelease(f)
	case *logcmd.DeleteRelease:
		return m.deleteRelease(f)
	case *logcmd.ReleaseRollback:
		return m.rollbackToRelease(f)
	case *logcmd.SetChannel:
		return m.setChannel(f)
	case *logcmd.Purge:
		return m.purge(f)
	case *logcmd.WithReason:
		return m.reasoned(index, f)
	case *logcmd.Revert:
		return m.revert(f)
	case *logcmd.Compressed:
		return m.compressed(index, f)
	default:
		panic(fmt.Sprintf("config: command %T has no case in dispatch", fields))
	}
}

// compressed applies the command in the block. Compression must be the outermost wrapper.
func (m *Machine) compressed(index uint64, f *logcmd.Compressed) model.Result {
	malformed := model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	if m.turn.wrapped || m.turn.compressed {
		return malformed
	}
	command, err := s2.Decode(m.plain[:cap(m.plain)], f.Block)
	if err != nil {
		return malformed
	}
	if cap(command) <= roomBytesMax {
		m.plain = command
	}
	m.turn.compressed = true
	return m.execute(index, command)
}

// reasoned applies a command. Its revision gets the reason, unless the command has its own.
func (m *Machine) reasoned(index uint64, f *logcmd.WithReason) model.Result {
	if m.turn.reason != "" {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	m.turn.reason, m.turn.wrapped = f.Reason, true
	return m.execute(index, f.Command)
}

// permitted applies a command under its permit, which must be the outermost wrapper.
func (m *Machine) permitted(index uint64, f *logcmd.WithPermit) model.Result {
	if m.turn.wrapped {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	m.turn.wrapped, m.turn.Permit = true, logcmd.Permit{
		Author: f.Author, Basis: logcmd.AccessBasis{Store: f.Store, Scope: f.Scope}, Exempt: f.Exempt,
	}
	return m.execute(index, f.Command)
}

// outdated reports whether other rules than the current ones decided a command.
func (m *Machine) outdated(kind logcmd.Kind, fields logcmd.Command) bool {
	if m.access.revision == 0 || m.turn.Exempt {
		return false
	}
	namespace, ruled := fields.AccessScope()
	return ruled && m.turn.Basis != m.access.Basis(kind, namespace)
}
