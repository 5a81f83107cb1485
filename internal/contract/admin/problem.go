package admin

import "fmt"

// ProblemType is the media type of a Problem.
const ProblemType = "application/problem+json"

// Problem is the body of an error response on the operations port (RFC 9457), and the error that Client returns
// for it. It never contains a token.
type Problem struct {
	// Type is /problems/ followed by Code with dashes, such as /problems/not-leader.
	Type string `json:"type"`
	// Title is a human-readable summary, the same for all problems of a kind.
	Title string `json:"title"`
	// Status is the HTTP status.
	Status int `json:"status"`
	// Code is the machine-readable kind of problem. A code never changes its meaning.
	Code string `json:"code"`
	// Detail says what was wrong this time and what to do about it.
	Detail string `json:"detail,omitempty"`
	// Outcome is "rejected" if nothing has changed, and "unknown" if the request may have taken effect or still
	// may.
	Outcome string `json:"outcome"`
	// Retryable is set when the same request may succeed later.
	Retryable bool `json:"retryable"`
	// Leader and LeaderID name the member to ask instead, with the code
	// not_leader.
	Leader   string `json:"leader,omitempty"`
	LeaderID string `json:"leaderID,omitempty"`
}

// The values of Problem.Outcome.
const (
	OutcomeRejected = "rejected"
	OutcomeUnknown  = "unknown"
)

// The values of Problem.Code that callers act on. Package opsapi has others.
const (
	// CodeNotLeader: the request must go to the leader, which Problem.Leader names.
	CodeNotLeader = "not_leader"
	// CodeManaged: only the cluster's operator may change the membership.
	CodeManaged = "managed"
	// CodeMembershipChanged: the membership index differs from the request's If-Match.
	CodeMembershipChanged = "membership_changed"
	// CodeOutcomeUnknown: the request timed out, and may still take effect.
	CodeOutcomeUnknown = "outcome_unknown"
	// CodeInvalid: a value in the request is out of range.
	CodeInvalid = "invalid"
	// CodeFeatureLevel: the request would lower the feature level.
	CodeFeatureLevel = "feature_level"
	// CodeMemberTooOld: the members named in Detail don't know the feature level.
	CodeMemberTooOld = "member_too_old"
	// CodeMemberUnheard: the members named in Detail didn't report their level.
	CodeMemberUnheard = "member_unheard"
)

// Error returns title, detail and status in one line.
func (p *Problem) Error() string {
	text := p.Title
	if p.Detail != "" {
		text += ": " + p.Detail
	}
	return fmt.Sprintf("%s (HTTP %d %s)", text, p.Status, p.Code)
}
