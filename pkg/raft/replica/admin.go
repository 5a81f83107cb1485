package replica

import (
	"github.com/conclave-dev/conclave/pkg/raft"
)

// adminRequests tracks membership changes and leadership transfers until they are answered. Unlike
// proposals, they are never forwarded to another leader: the caller must ask the leader itself.
type adminRequests struct {
	byID map[raft.RequestID]*adminRequest
	// changing is the membership change whose entries are not applied yet. The core allows only one
	// at a time.
	changing *adminRequest
}

// adminRequest is a membership change or a leadership transfer. For a change, index and term
// identify its log entry once the core has appended it.
type adminRequest struct {
	id    raft.RequestID
	index raft.Index
	term  raft.Term
}

func (l *Loop) requestChange(e ChangeAsked) {
	l.adminRequests.byID[e.ID] = &adminRequest{id: e.ID}
	l.core.ChangeMembership(e.ID, e.Change)
}

func (l *Loop) requestTransfer(e TransferAsked) {
	l.adminRequests.byID[e.ID] = &adminRequest{id: e.ID}
	l.core.TransferLeadership(e.ID, e.To)
}

// resolveAdminRequest handles a result from the core. It returns false, and does nothing, if the result
// belongs to no admin request.
func (l *Loop) resolveAdminRequest(r raft.ProposalResult) bool {
	req := l.adminRequests.byID[r.ID]
	if req == nil {
		return false
	}
	switch {
	case r.Reason != raft.ReasonNone:
		l.finishAdminRequest(req, Answer{Err: &RefusedError{Reason: r.Reason}})
	case r.Index == 0:
		// A successful leadership transfer has no log entry.
		l.finishAdminRequest(req, Answer{})
	default:
		req.index = r.Index
		req.term = r.Term
		if old := l.adminRequests.changing; old != nil {
			// The core accepted a new change. So the old change's entry was either overwritten or
			// completed by another leader, and the loop can't determine which.
			l.finishAdminRequest(old, Answer{Err: ErrOutcomeUnknown})
		}
		l.adminRequests.changing = req
	}
	return true
}

// resolveAppliedChange answers the pending membership change once its final configuration is applied. That
// is the change's own entry or, after joint consensus, the entry that leaves the joint
// configuration.
func (l *Loop) resolveAppliedChange(entries []raft.Entry) {
	for i := range entries {
		e, req := &entries[i], l.adminRequests.changing
		switch {
		case req == nil || e.Index < req.index:
		case e.Index == req.index && e.Term != req.term:
			// Another leader's entry was committed at the change's index.
			l.finishAdminRequest(req, Answer{Err: &RefusedError{Reason: raft.ReasonNotLeader}})
		case e.Membership != nil && !e.Membership.IsJoint():
			l.finishAdminRequest(req, Answer{Index: e.Index})
		}
	}
}

// resolveRestoredChange answers the pending membership change if a restored snapshot covers its
// index. The snapshot doesn't say which entry was committed there, so the outcome is unknown.
func (l *Loop) resolveRestoredChange(meta *raft.SnapshotMeta) {
	if req := l.adminRequests.changing; req != nil && req.index <= meta.Index {
		l.finishAdminRequest(req, Answer{Err: ErrOutcomeUnknown})
	}
}

// cancelAdminRequest answers a request whose caller has stopped waiting. The request may still take effect.
func (l *Loop) cancelAdminRequest(req *adminRequest) {
	l.finishAdminRequest(req, Answer{Err: ErrOutcomeUnknown})
}

func (l *Loop) finishAdminRequest(req *adminRequest, a Answer) {
	if l.adminRequests.changing == req {
		l.adminRequests.changing = nil
	}
	delete(l.adminRequests.byID, req.id)
	a.ID = req.id
	l.answer(a)
}
