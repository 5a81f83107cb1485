package capacity

import "github.com/conclave-dev/conclave/pkg/raft/replica"

// logCacheMiB limits the committed log entries that stay in memory. A follower that lags further is served from
// disk.
const logCacheMiB = 4

// WithRaftBudgets sets the byte limits of Raft and the replica to shares of the memory
// limit. They reach their maximum at 2 GiB, or with a limit of 0.
func WithRaftBudgets(memoryLimit int64, o replica.Options) replica.Options {
	if memoryLimit == 0 {
		o.Core.CacheBytes = logCacheMiB << 20
		return o
	}
	// share returns memoryLimit/divisor in bytes, clamped to the range from minMiB to maxMiB.
	share := func(divisor, minMiB, maxMiB int64) int {
		return int(min(max(memoryLimit/divisor, minMiB<<20), maxMiB<<20))
	}
	// MaxProposalBytes must fit the largest command. The other limits always admit at least one command.
	o.MaxProposalBytes = share(32, 8, 64)
	o.MaxReceivedBytes = share(32, 4, 64)
	o.Core.MaxUncommittedBytes = share(16, 4, 64)
	o.Core.CacheBytes = share(128, 1, logCacheMiB)
	o.Core.MaxInflightBytes = share(64, 2, 16)
	o.Core.MaxWriteBytes = share(128, 1, 4)
	o.Core.MaxApplyBytes = share(512, 1, 4)
	return o
}
