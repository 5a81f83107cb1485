package node

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// This file builds the error responses to admin requests, such as a membership change (ops_admin.go).

// replicaProblem converts an error of the replica to an *admin.Problem. It returns unknown errors unchanged.
func (o operations) replicaProblem(err error) error {
	refused := (*replica.RefusedError)(nil)
	switch {
	case errors.As(err, &refused) && refused.Reason == raft.ReasonNotLeader:
		return o.notLeader(o.replicator.replica.Load())
	case errors.As(err, &refused):
		return rejectionProblem(refused.Reason)
	case errors.Is(err, replica.ErrOutcomeUnknown):
		return &admin.Problem{
			Status: http.StatusGatewayTimeout, Code: admin.CodeOutcomeUnknown, Outcome: admin.OutcomeUnknown,
			Title:  "The outcome of the request is unknown",
			Detail: "the request may still take effect; check /admin/v1/status before you retry",
		}
	case errors.Is(err, replica.ErrOverloaded):
		return &admin.Problem{
			Status:    http.StatusServiceUnavailable,
			Code:      "overloaded",
			Title:     "The node is overloaded",
			Retryable: true,
			Detail:    "retry later",
		}
	case errors.Is(err, replica.ErrParked):
		return &admin.Problem{
			Status:    http.StatusServiceUnavailable,
			Code:      "parked",
			Title:     "The node is parked",
			Retryable: true,
			Detail:    "its state differs from the majority's; use another node",
		}
	case errors.Is(err, replica.ErrStopping):
		return &admin.Problem{
			Status:    http.StatusServiceUnavailable,
			Code:      "stopping",
			Title:     "The node is stopping",
			Retryable: true,
			Detail:    "use another node",
		}
	}
	return err
}

// notLeader returns the error for a request that needs the leader: 409 with the leader's name, or 503 if no
// other member is known to lead.
func (o operations) notLeader(running *replica.Replica) *admin.Problem {
	name, id := o.leaderName(running)
	if id == "" || id == o.self.ID.String() {
		return &admin.Problem{
			Status: http.StatusServiceUnavailable, Code: "no_leader", Title: "No leader is known", Retryable: true,
			Detail: "retry after the election; if this persists, check that a majority of the voters run and reach each other",
		}
	}
	return &admin.Problem{
		Status: http.StatusConflict, Code: admin.CodeNotLeader, Title: "This node is not the leader",
		Detail: fmt.Sprintf("send the request to the leader, %s (member %s)", name, id), Leader: name, LeaderID: id,
	}
}

// rejectionDetails holds the error code and the remedy for the reasons for which Raft rejects a request.
var rejectionDetails = map[raft.Reason]struct {
	code, advice string
	retryable    bool
}{
	raft.ReasonNotReady: {
		code:      "not_ready",
		advice:    "the leader was just elected; retry",
		retryable: true,
	},
	raft.ReasonTransferring: {
		code:      "transferring",
		advice:    "retry at the next leader",
		retryable: true,
	},
	raft.ReasonChangePending: {
		code:      "change_pending",
		advice:    "retry when the current membership change is complete",
		retryable: true,
	},
	raft.ReasonNotMember: {
		code:   "not_member",
		advice: "conclave members list shows the members and their IDs",
	},
	raft.ReasonAlreadyMember: {
		code:   "already_member",
		advice: "remove the voter of the same name first, then promote this member",
	},
	raft.ReasonNotCaughtUp: {
		code:      "not_caught_up",
		advice:    "the member is still receiving the log or a snapshot; retry later",
		retryable: true,
	},
	raft.ReasonNoContact: {
		code:      "no_contact",
		advice:    "check that the member runs and that its address is correct",
		retryable: true,
	},
	raft.ReasonLastVoter: {
		code:   "last_voter",
		advice: "add and promote another member first",
	},
	raft.ReasonTooManyMembers: {
		code:   "too_many_members",
		advice: "remove a member first",
	},
	raft.ReasonParked: {
		code:      "parked",
		advice:    "the member's state is being replaced by a snapshot; retry later",
		retryable: true,
	},
	raft.ReasonTransferFailed: {
		code:      "transfer_failed",
		advice:    "this node remains the leader; try another voter",
		retryable: true,
	},
	raft.ReasonMembershipChanged: {
		code:   admin.CodeMembershipChanged,
		advice: "read /admin/v1/status again and send its membershipIndex in If-Match",
	},
}

// rejectionProblem returns the error response for a request that Raft has rejected.
func rejectionProblem(reason raft.Reason) *admin.Problem {
	details, ok := rejectionDetails[reason]
	if !ok {
		details.code = strings.ReplaceAll(reason.String(), " ", "_")
	}
	p := &admin.Problem{
		Status: http.StatusConflict, Code: details.code, Title: "The request is refused",
		Detail: reason.String(), Retryable: details.retryable,
	}
	if details.advice != "" {
		p.Detail += "; " + details.advice
	}
	if reason == raft.ReasonMembershipChanged {
		p.Status = http.StatusPreconditionFailed
	}
	return p
}

func invalidChange(detail string, args ...any) *admin.Problem {
	return &admin.Problem{
		Status: http.StatusBadRequest, Code: admin.CodeInvalid, Title: "Invalid request",
		Detail: fmt.Sprintf(detail, args...),
	}
}

func errNoClusterYet() *admin.Problem {
	return &admin.Problem{
		Status: http.StatusServiceUnavailable, Code: "no_cluster", Title: "This node has no cluster yet", Retryable: true,
		Detail: "start the other initial nodes and check that they reach this one",
	}
}
