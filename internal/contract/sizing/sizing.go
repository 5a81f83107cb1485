package sizing

import (
	"fmt"
	"strings"
)

const (
	mib = 1 << 20
	// minFitBytes is the smallest quota and the smallest history that Fit returns.
	minFitBytes = 8 * mib
)

// Limits are the memory and the volume of one member. Zero means no known limit.
type Limits struct {
	MemoryBytes int64
	VolumeBytes int64
}

// Store holds the two settings that decide how large a store can grow.
type Store struct {
	QuotaBytes   int64
	HistoryBytes int64
}

// Default is the size of a store whose members have enough memory and disk space.
var Default = Store{QuotaBytes: 256 * mib, HistoryBytes: 256 * mib}

// Needs returns the smallest limits that hold the store when it is full.
func Needs(s Store) Limits {
	return Limits{MemoryBytes: memoryFor(s), VolumeBytes: volumeFor(s)}
}

// Min returns the smaller memory and the smaller volume of l and other.
func (l Limits) Min(other Limits) Limits {
	return Limits{minKnown(l.MemoryBytes, other.MemoryBytes), minKnown(l.VolumeBytes, other.VolumeBytes)}
}

// minKnown returns the smaller of two limits, where 0 means unknown.
func minKnown(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Fit returns Default if it fits. Otherwise it returns the largest store that
// fits, in whole MiB with equal quota and history, and at least 8 MiB of each.
func (l Limits) Fit() Store {
	s := Default
	for s.QuotaBytes > minFitBytes && !l.Holds(s) {
		s.QuotaBytes -= mib
		s.HistoryBytes -= mib
	}
	return s
}

// Holds reports whether the store fits when it is full.
func (l Limits) Holds(s Store) bool {
	needs := Needs(s)
	// Min ignores unknown limits, so this is true unless a known limit is below its need.
	return l.Min(needs) == needs
}

// Check returns nil if the store fits. Otherwise the error names the required memory or volume, and the settings
// that would fit.
func (l Limits) Check(s Store) error {
	needs := Needs(s)
	var short []string
	if l.MemoryBytes != 0 && l.MemoryBytes < needs.MemoryBytes {
		short = append(short, fmt.Sprintf("%s of memory (the limit is %s)", MiB(needs.MemoryBytes), MiB(l.MemoryBytes)))
	}
	if l.VolumeBytes != 0 && l.VolumeBytes < needs.VolumeBytes {
		short = append(short, fmt.Sprintf("a volume of %s (it has %s)", MiB(needs.VolumeBytes), MiB(l.VolumeBytes)))
	}
	if len(short) == 0 {
		return nil
	}
	remedy := "no settings fit these limits"
	if fit := l.Fit(); l.Holds(fit) {
		remedy = fmt.Sprintf("a quota of %s and a history of %s fit", MiB(fit.QuotaBytes), MiB(fit.HistoryBytes))
	}
	return fmt.Errorf("a quota of %s and a history of %s need %s; %s",
		MiB(s.QuotaBytes), MiB(s.HistoryBytes), strings.Join(short, " and "), remedy)
}

// MiB formats a size in MiB, rounded up.
func MiB(bytes int64) string { return fmt.Sprintf("%d MiB", (bytes+mib-1)/mib) }
