package fleet

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// result is what the reason of an ended rollout tells a person.
type result struct {
	// inconclusive admits that the cause of a withdrawal may lie outside the candidate.
	inconclusive bool
	// blamesSilence names a silent reader as the cause of a withdrawal.
	blamesSilence bool
	// passedEveryStep claims evidence for a completed rollout.
	passedEveryStep bool
	// droppedDocument admits that the rollout went on without a document.
	droppedDocument bool
	// unverified admits that no reader knew whether its program read the change.
	unverified bool
}

// resultOf reads a reason. The record has only this text, and the promises are about what it says.
func resultOf(r *config.Rollout) result {
	return result{
		inconclusive:    strings.HasPrefix(r.Reason, "inconclusive: "),
		blamesSilence:   strings.Contains(r.Reason, "silent"),
		passedEveryStep: strings.HasPrefix(r.Reason, "every"),
		droppedDocument: strings.Contains(r.Reason, "dropped"),
		unverified:      strings.Contains(r.Reason, "--on-change nothing"),
	}
}
