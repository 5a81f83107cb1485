package node

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// This file builds the error responses to admin requests, such as a membership change (ops_admin.go).

// replicaProblem converts an error of the replica to an *admin.Problem. It returns unknown errors unchanged.
func (o operations) replicaProblem(err error) error {
	refused := (*replica.RefusedError)(nil)
	switch {
	case errors.As(err, &refused) && refused.Reason == raft.ReasonNotLeader:
		return o.notLeader(o.replicator.Replica.Load())
	case errors.As(err, &refused):
		return adminerror.Rejection(refused.Reason)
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

func errNoClusterYet() *admin.Problem {
	return &admin.Problem{
		Status: http.StatusServiceUnavailable, Code: "no_cluster", Title: "This node has no cluster yet", Retryable: true,
		Detail: "start the other initial nodes and check that they reach this one",
	}
}
