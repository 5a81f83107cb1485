package rollout

import "github.com/conclave-dev/conclave/pkg/config"

// features say what the store's feature level allows. Each needs fields of the record that
// members of a lower level can't read.
type features struct {
	// tryEachDocument records the documents, and names a reader for each. Without it, only
	// Rollout.First and the hash select readers.
	tryEachDocument bool
	// rescue gives the candidate to readers that fail on the stable release, and halts for them.
	rescue bool
	// spare gives the stable release to single readers that failed on the candidate.
	spare bool
	// askForReports ends the readers' polls after a bake. Without it, the step waits until they end.
	askForReports bool
	// recordAttempt records causes, reverts and exports' updates, and which documents are awaited.
	recordAttempt bool
}

func featuresAt(level uint64) features {
	fleet := level >= config.FleetLevel
	return features{tryEachDocument: fleet, rescue: fleet, spare: fleet, askForReports: fleet, recordAttempt: level >= config.RetryLevel}
}

// AtLevel returns a record, which may be nil, without a cause if the feature level can't store one.
func AtLevel(c *config.Channel, level uint64) *config.Channel {
	if c == nil || level >= config.RetryLevel || c.Attempt == (config.Attempt{}) {
		return c
	}
	next := *c
	next.Attempt = config.Attempt{}
	return &next
}
