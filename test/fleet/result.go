package fleet

import "strings"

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
	// untried admits that a workload had no replicas.
	untried bool
}

// result reads the reason as a person would, because the promises are about what it says.
func (w *world) result() result {
	r := &w.channel.Rollout
	return result{
		inconclusive:    strings.HasPrefix(r.Reason, "inconclusive: "),
		blamesSilence:   strings.Contains(r.Reason, "silent"),
		passedEveryStep: strings.HasPrefix(r.Reason, "every"),
		droppedDocument: strings.Contains(r.Reason, "dropped"),
		unverified:      strings.Contains(r.Reason, "--on-change nothing"),
		untried:         strings.Contains(r.Reason, "untried"),
	}
}
