package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// ChangeKind is the kind of a membership change.
type ChangeKind string

const (
	// AddLearner adds a member that receives the log and does not vote.
	AddLearner ChangeKind = "AddLearner"
	// Promote makes a learner a voter.
	Promote ChangeKind = "Promote"
	// Remove removes a member, voter or learner.
	Remove ChangeKind = "Remove"
)

// Change is one change of the membership.
type Change struct {
	Kind ChangeKind
	// Member is the member to add, promote or remove.
	Member NewMember
	// IfIndex, unless 0, is the expected membership index. If the actual index differs, the change fails with
	// CodeMembershipChanged.
	IfIndex uint64
}

// NewMember is the body of POST /admin/v1/members. Promote and Remove look at its
// ID only.
type NewMember struct {
	// MemberID is 16 hexadecimal digits. A node that waits to be added reports its ID in its status.
	MemberID string `json:"memberID"`
	// Name is the node's name.
	Name string `json:"name"`
	// Address is the host:port at which peers reach the node.
	Address string `json:"address"`
}

// Membership is the response to a completed Change. It holds the resulting membership.
type Membership struct {
	Index   uint64   `json:"index"`
	Members []Member `json:"members"`
}

// TransferRequest is the body of POST /admin/v1/transfer.
type TransferRequest struct {
	// Target is the name or member ID of the voter that should lead. If it is empty, the leader picks the most
	// suitable voter.
	Target string `json:"target,omitempty"`
}

// Transfer is the response of POST /admin/v1/transfer. The node sends it after it has stepped down.
type Transfer struct {
	// Leader and LeaderID identify the new leader. They are empty if the node doesn't know one yet.
	Leader   string `json:"leader,omitempty"`
	LeaderID string `json:"leaderID,omitempty"`
}

// Snapshot is the response of POST /admin/v1/snapshot. The snapshot is on disk, and includes every entry that
// was applied before the request.
type Snapshot struct {
	Index uint64 `json:"index"`
}

// Verification is the response of POST /admin/v1/verify. It describes the data that the node has read from disk
// and found intact.
type Verification struct {
	// FirstIndex and LastIndex bound the verified entries. The node checked each entry's checksums, term and
	// link in the hash chain.
	FirstIndex uint64 `json:"firstIndex"`
	LastIndex  uint64 `json:"lastIndex"`
	Entries    uint64 `json:"entries"`
	LogBytes   int64  `json:"logBytes"`
	// SnapshotIndex and SnapshotBytes describe the newest snapshot, whose checksums were all verified. They are
	// 0 without a snapshot.
	SnapshotIndex uint64 `json:"snapshotIndex"`
	SnapshotBytes int64  `json:"snapshotBytes"`
	// StateHashes lets the caller compare this member's state with the other members'.
	StateHashes []StateHash `json:"stateHashes"`
	// TookMillis is the duration of the verification.
	TookMillis int64 `json:"tookMillis"`
}

// ChangeMembership asks the leader for one membership change, and returns when it is complete, including both
// phases of joint consensus. After a *Problem with OutcomeUnknown, or an error that isn't a *Problem, the change
// may have taken effect or still may. The next status shows the result.
func (c *Client) ChangeMembership(ctx context.Context, change Change) (*Membership, error) {
	memberPath := "/admin/v1/members/" + url.PathEscape(change.Member.MemberID)
	r := request{ifMatch: change.IfIndex}
	switch change.Kind {
	case AddLearner:
		r.method = http.MethodPost
		r.path = "/admin/v1/members"
		r.body = &change.Member
	case Promote:
		r.method = http.MethodPost
		r.path = memberPath + "/promote"
	case Remove:
		r.method = http.MethodDelete
		r.path = memberPath
	default:
		return nil, fmt.Errorf("unknown membership change %q", change.Kind)
	}
	membership := new(Membership)
	if err := c.send(ctx, r, membership); err != nil {
		return nil, fmt.Errorf("change the membership through %s: %w", c.BaseURL, err)
	}
	return membership, nil
}

// TransferLeadership asks the leader to transfer its leadership, and returns once it has stepped down. target is
// a voter's name or member ID, or empty for the most suitable voter.
func (c *Client) TransferLeadership(ctx context.Context, target string) (*Transfer, error) {
	transfer := new(Transfer)
	r := request{method: http.MethodPost, path: "/admin/v1/transfer", body: &TransferRequest{Target: target}}
	if err := c.send(ctx, r, transfer); err != nil {
		return nil, fmt.Errorf("transfer the leadership of %s: %w", c.BaseURL, err)
	}
	return transfer, nil
}

// Snapshot makes the node write a snapshot of its state, which lets it compact its log.
func (c *Client) Snapshot(ctx context.Context) (*Snapshot, error) {
	snapshot := new(Snapshot)
	if err := c.send(ctx, request{method: http.MethodPost, path: "/admin/v1/snapshot"}, snapshot); err != nil {
		return nil, fmt.Errorf("take a snapshot at %s: %w", c.BaseURL, err)
	}
	return snapshot, nil
}

// Verify makes the node check its entire log and its newest snapshot on disk. It reports corruption as a
// *Problem with the code "damaged".
func (c *Client) Verify(ctx context.Context) (*Verification, error) {
	verification := new(Verification)
	if err := c.send(ctx, request{method: http.MethodPost, path: "/admin/v1/verify"}, verification); err != nil {
		return nil, fmt.Errorf("verify the data of %s: %w", c.BaseURL, err)
	}
	return verification, nil
}

// quoteIndex formats a membership index for the If-Match header.
func quoteIndex(index uint64) string { return `"` + strconv.FormatUint(index, 10) + `"` }
