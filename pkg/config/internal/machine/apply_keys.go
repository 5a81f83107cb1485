package machine

import (
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// applyPut writes a value as a new revision, if the precondition holds and tryCommit accepts it.
func (m *Machine) applyPut(f *logcmd.Put) model.Result {
	// Reuse the value's buffer to decode the next put. That is safe, because a commit copies the value.
	if capacity := cap(f.Value); capacity > cap(m.valueBuffer) && capacity <= maxReusedBufferBytes {
		m.valueBuffer = f.Value
	}
	old := m.namespace(f.Namespace).Get(f.Key)
	result := model.Result{Revision: m.revision, Current: model.ModRevisionOf(old)}
	if !model.Holds(model.NewPrecondition(f.IfKind, f.IfRevision), old) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	next := m.nextEntry(old, f.Key, f.Value, f.MediaType)
	result.Outcome = m.tryCommit(f.Namespace, "", mvcc.Write{Old: old, Next: next})
	if result.Outcome == model.OutcomeApplied {
		result.Revision, result.Changes = m.revision, 1
		result.CreateRevision, result.Version = next.CreateRevision, next.Version
	}
	return result
}

// applyDelete deletes a key as a new revision, if the precondition holds and the key exists.
func (m *Machine) applyDelete(f *logcmd.Delete) model.Result {
	old := m.namespace(f.Namespace).Get(f.Key)
	result := model.Result{Revision: m.revision, Current: model.ModRevisionOf(old)}
	if !model.Holds(model.NewPrecondition(f.IfKind, f.IfRevision), old) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	if old == nil {
		result.Outcome = model.OutcomeNotFound
		return result
	}
	// This can't fail: a delete needs neither validation nor quota.
	result.Outcome = m.tryCommit(f.Namespace, "", mvcc.Write{Old: old, Next: m.tombstone(old)})
	result.Revision, result.Changes = m.revision, 1
	return result
}

// applyTxn evaluates a transaction's conditions, and commits the chosen branch as one revision.
func (m *Machine) applyTxn(f *logcmd.Txn) model.Result {
	ns := m.namespace(f.Namespace)
	txnResult := &model.TxnResult{Succeeded: true}
	result := model.Result{Outcome: model.OutcomeApplied, Revision: m.revision, Txn: txnResult}
	operations := f.Then
	for i, c := range f.If {
		e := ns.Get(c.Key)
		if model.Holds(model.NewPrecondition(c.Kind, c.Number), e) {
			continue
		}
		txnResult.Succeeded = false
		txnResult.Failed = i
		operations = f.Else
		if len(operations) == 0 {
			result.Outcome, result.Current = model.OutcomeConflict, model.ModRevisionOf(e)
			return result
		}
		break
	}

	txnResult.Operations = make([]model.OperationResult, len(operations))
	var writes []mvcc.Write
	for i := range operations {
		o := &operations[i]
		// e ends up as the entry to report: the one that a put wrote or a get found, or nil after a delete.
		e := ns.Get(o.Key)
		switch {
		case o.Kind == logcmd.OperationPut:
			w := mvcc.Write{Old: e, Next: m.nextEntry(e, o.Key, o.Value, o.MediaType)}
			writes, e = append(writes, w), w.Next
		case o.Kind == logcmd.OperationDelete && e != nil:
			writes, e = append(writes, mvcc.Write{Old: e, Next: m.tombstone(e)}), nil
		}
		if e != nil {
			txnResult.Operations[i] = model.OperationResult{
				Revision: e.ModRevision, CreateRevision: e.CreateRevision, Version: e.Version,
			}
		}
	}
	if outcome := m.tryCommit(f.Namespace, "", writes...); outcome != model.OutcomeApplied {
		return model.Result{Outcome: outcome, Revision: m.revision}
	}
	result.Revision, result.Changes = m.revision, uint32(len(writes))
	return result
}
