package rollout

import (
	"context"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// This file declares what any member can ask of the leader. Package driver implements it, and the gate calls it.

// Readers gives access to the leader's table of readers.
type Readers interface {
	// Report queues a report for the leader, and returns at once.
	Report(readertable.Report)
	// List fetches a page of readers from the leader.
	List(context.Context, readertable.Query) (readertable.Page, error)
}

// Rollouts gives access to the leader's in-memory state of running rollouts. A rollout's ID is its start
// revision.
type Rollouts interface {
	// Progress returns the rollout's progress as of the leader's last evaluation, or nil if there is none yet.
	Progress(ctx context.Context, start uint64) (*Progress, error)
	// Pass records a check's result.
	Pass(context.Context, CheckResult) error
}

// CheckResult says that a check passed during a step or, if Pending is set, has no result yet. A check is an
// external test that the channel's policy names.
type CheckResult struct {
	// Start is the rollout's ID, and Step the step during which the check ran.
	Start, Step uint64
	Check       string
	Pending     bool `json:"-"`
}
