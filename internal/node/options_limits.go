package node

import (
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// limits returns the node's memory limit and the current size of its volume.
func (o *Options) limits() sizing.Limits {
	size, _ := o.volume()
	return sizing.Limits{MemoryBytes: o.MemoryLimit, VolumeBytes: size}
}

// volume returns the size and the free space of the data directory's file
// system, or zeros if they are unknown.
func (o *Options) volume() (sizeBytes, freeBytes int64) {
	sizeBytes, freeBytes, err := badgerlog.DiskBytes(o.DataDir)
	if err != nil {
		return 0, 0
	}
	return sizeBytes, freeBytes
}

// usableVolume is like volume, but counts no byte as free while the volume lacks inodes. The warnings about a full
// disk thus cover that case too, on every member.
func (n *node) usableVolume() (sizeBytes, freeBytes int64) {
	sizeBytes, freeBytes = n.options.volume()
	if n.log != nil && n.log.ShortOfInodes() {
		return sizeBytes, 0
	}
	return sizeBytes, freeBytes
}

func (o *Options) budgets() sizing.Budgets { return sizing.BudgetsFor(o.MemoryLimit) }

// canUseHugePages reports whether startup may use huge pages. The kernel refills a huge page after the runtime
// has freed a part of it, so huge pages need spare memory.
func (o *Options) canUseHugePages(snapshotsBytes int64) bool {
	return o.MemoryLimit == 0 || snapshotsBytes < o.MemoryLimit/16
}
