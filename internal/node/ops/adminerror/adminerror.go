package adminerror

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft"
)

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

// Rejection returns the error response for a request that Raft has rejected.
func Rejection(reason raft.Reason) *admin.Problem {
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

// InvalidChange returns the error response for an invalid request.
func InvalidChange(detail string, args ...any) *admin.Problem {
	return &admin.Problem{
		Status: http.StatusBadRequest, Code: admin.CodeInvalid, Title: "Invalid request",
		Detail: fmt.Sprintf(detail, args...),
	}
}
