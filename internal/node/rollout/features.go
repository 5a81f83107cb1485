package rollout

import "github.com/conclave-dev/conclave/pkg/config"

// features lists the behaviors that the store's feature level allows in a rollout of a new release, the
// candidate. Each needs fields of the channel's replicated record that Raft members of a lower level can't read.
type features struct {
	// tryEachGroup records the reader groups (the readers of each document), and picks a canary for each.
	// Without it, only the single canary Rollout.First and the hashes of their names select readers.
	tryEachGroup bool
	// rescue gives the candidate to readers that fail on the stable release, and halts for them.
	rescue bool
	// pinToStable gives the stable release to individual readers that failed on the candidate.
	pinToStable bool
	// askForReports ends the readers' long polls after a bake. Without it, the step waits until they time out.
	askForReports bool
	// recordAttempt records withdrawal causes, reverts, exports' updates, and which groups owe a verdict.
	recordAttempt bool
}

func featuresAt(level uint64) features {
	fleet := level >= config.FleetLevel
	return features{
		tryEachGroup:  fleet,
		rescue:        fleet,
		pinToStable:   fleet,
		askForReports: fleet,
		recordAttempt: level >= config.RetryLevel,
	}
}

// AtLevel returns c without its Attempt if the feature level can't store that field. c may be nil.
func AtLevel(c *config.Channel, level uint64) *config.Channel {
	if c == nil || level >= config.RetryLevel || c.Attempt == (config.Attempt{}) {
		return c
	}
	next := *c
	next.Attempt = config.Attempt{}
	return &next
}
