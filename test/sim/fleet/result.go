package fleet

import "strings"

// result holds the statements in the reason text of an ended rollout.
type result struct {
	// inconclusive is set if the reason says that the candidate may not have caused the withdrawal.
	inconclusive bool
	// blamesSilence is set if the reason names a silent reader.
	blamesSilence bool
	// passedEveryStep is set if the reason says that every step passed.
	passedEveryStep bool
	// droppedGroup is set if the reason says that the rollout stopped waiting for the readers of some document.
	droppedGroup bool
	// unverified is set if the reason says that no reader knew whether its program read the change.
	unverified bool
	// untried is set if the reason says that a workload had no replicas.
	untried bool
}

// result parses the rollout's reason. It matches on the text, because the promises are about what a person
// reads.
func (w *world) result() result {
	r := &w.channel.Rollout
	return result{
		inconclusive:    strings.HasPrefix(r.Reason, "inconclusive: "),
		blamesSilence:   strings.Contains(r.Reason, "silent"),
		passedEveryStep: strings.HasPrefix(r.Reason, "every"),
		droppedGroup:    strings.Contains(r.Reason, "dropped"),
		unverified:      strings.Contains(r.Reason, "--on-change nothing"),
		untried:         strings.Contains(r.Reason, "untried"),
	}
}
