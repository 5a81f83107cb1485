package replica

// QuietTicks exposes quietTicks to the tests.
func (l *Loop) QuietTicks() int { return l.quietTicks() }

// The limits of batching.go.
const (
	DefaultBusyProposals = defaultBusyProposals
	QuickRoundTicks      = quickRoundTicks
	MaxBatchTicks        = maxBatchTicks
	FullBatchBytes       = fullBatchBytes
)
