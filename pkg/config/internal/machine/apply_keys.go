package machine

import (
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

func (m *Machine) put(f *logcmd.Put) model.Result {
	if most := cap(f.Value); most > cap(m.room) && most <= roomBytesMax {
		m.room = f.Value
	}
	old := m.space(f.Namespace).Get(f.Key)
	result := model.Result{Revision: m.revision, Current: model.ModRevisionOf(old)}
	if !model.Holds(model.NewPrecondition(f.IfKind, f.IfRevision), old) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	next := m.successor(old, f.Key, f.Value, f.MediaType)
	result.Outcome = m.offer(f.Namespace, "", mvcc.Write{Old: old, Next: next})
	if result.Outcome == model.OutcomeApplied {
		result.Revision, result.Changes = m.revision, 1
		result.CreateRevision, result.Version = next.CreateRevision, next.Version
	}
	return result
}

func (m *Machine) delete(f *logcmd.Delete) model.Result {
	old := m.space(f.Namespace).Get(f.Key)
	result := model.Result{Revision: m.revision, Current: model.ModRevisionOf(old)}
	if !model.Holds(model.NewPrecondition(f.IfKind, f.IfRevision), old) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	if old == nil {
		result.Outcome = model.OutcomeNotFound
		return result
	}
	result.Outcome = m.offer(f.Namespace, "", mvcc.Write{Old: old, Next: m.tombstone(old)})
	result.Revision, result.Changes = m.revision, 1
	return result
}

// txn carries a transaction out.
func (m *Machine) txn(f *logcmd.Txn) model.Result {
	sp := m.space(f.Namespace)
	done := &model.TxnResult{Succeeded: true}
	result := model.Result{Outcome: model.OutcomeApplied, Revision: m.revision, Txn: done}
	operations := f.Then
	for i, c := range f.If {
		e := sp.Get(c.Key)
		if model.Holds(model.NewPrecondition(c.Kind, c.Number), e) {
			continue
		}
		done.Succeeded, done.Failed = false, i
		operations = f.Else
		if len(operations) == 0 {
			result.Outcome, result.Current = model.OutcomeConflict, model.ModRevisionOf(e)
			return result
		}
		break
	}

	done.Operations = make([]model.OperationResult, len(operations))
	var writes []mvcc.Write
	for i := range operations {
		o := &operations[i]
		e := sp.Get(o.Key)
		switch {
		case o.Kind == logcmd.OperationPut:
			w := mvcc.Write{Old: e, Next: m.successor(e, o.Key, o.Value, o.MediaType)}
			writes, e = append(writes, w), w.Next
		case o.Kind == logcmd.OperationDelete && e != nil:
			writes, e = append(writes, mvcc.Write{Old: e, Next: m.tombstone(e)}), nil
		}
		if e != nil {
			done.Operations[i] = model.OperationResult{
				Revision: e.ModRevision, CreateRevision: e.CreateRevision, Version: e.Version,
			}
		}
	}
	if outcome := m.offer(f.Namespace, "", writes...); outcome != model.OutcomeApplied {
		return model.Result{Outcome: outcome, Revision: m.revision}
	}
	result.Revision, result.Changes = m.revision, uint32(len(writes))
	return result
}
