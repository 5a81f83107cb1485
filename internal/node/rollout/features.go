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
}

func featuresAt(level uint64) features {
	fleet := level >= config.FleetLevel
	return features{tryEachDocument: fleet, rescue: fleet, spare: fleet, askForReports: fleet}
}
