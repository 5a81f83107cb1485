package sizing

// This file chooses a store's quota and history size when the user sets none. Fit gives the largest sizes, up to
// Default, that the members' memory and volumes (Limits) can hold.

// autoSizeOffset marks a size that the cluster chose from its members' limits: such a size is this many bytes
// short of a whole MiB. Feature level 1 has no field for who chose a size, so the size itself records it. That
// survives snapshots and clients that write back what they read. Existing stores hold such sizes,
// so the number must never change.
const autoSizeOffset = 331

// IsAutoSized reports whether the cluster chose a size, and may therefore raise it.
func IsAutoSized(bytes int64) bool { return (bytes+autoSizeOffset)%mib == 0 }

// AutoSize returns the result of Fit, with both sizes marked as auto-sized. Default stays unmarked, because
// sizes don't grow beyond it.
func (l Limits) AutoSize() Store {
	s := l.Fit()
	if s == Default {
		return s
	}
	return Store{QuotaBytes: markAutoSized(s.QuotaBytes), HistoryBytes: markAutoSized(s.HistoryBytes)}
}

// markAutoSized marks a whole number of MiB as auto-sized.
func markAutoSized(bytes int64) int64 { return bytes - autoSizeOffset }

// Grow raises the auto-sized values of s towards AutoSize, as far as the store still fits. It never lowers a
// size, or changes a size that a user chose.
func (l Limits) Grow(s Store) Store {
	target := l.AutoSize()
	for {
		next := Store{
			QuotaBytes:   growOneMiB(s.QuotaBytes, target.QuotaBytes),
			HistoryBytes: growOneMiB(s.HistoryBytes, target.HistoryBytes),
		}
		if next == s || !l.Holds(next) {
			return s
		}
		s = next
	}
}

// growOneMiB raises an auto-sized value by one MiB, but not beyond target. It returns any other value unchanged.
func growOneMiB(size, target int64) int64 {
	if !IsAutoSized(size) || size >= target {
		return size
	}
	return min(size+mib, target)
}

// Reset returns the sizes after a reset of the settings, given the current settings and usage. An auto-sized
// store gets AutoSize. Any other store may predate its limits, so it gets AutoSize only if its settings differ
// from Default and its data fits. Otherwise it gets Default.
func (l Limits) Reset(current, used Store) Store {
	autoSized := l.AutoSize()
	if current.hasAutoSize() {
		return autoSized
	}
	if current != Default && used.within(autoSized) {
		return autoSized
	}
	return Default
}

// Omitted returns the sizes to use when a write of the settings omits them. An auto-sized value stays unchanged.
// A store without such a value gets AutoSize only if its current settings and data fit, and its history limit
// wouldn't fall. Otherwise it gets Default.
func (l Limits) Omitted(current, used Store) Store {
	if !current.hasAutoSize() {
		// The new sizes must hold the existing data, and as much history as before.
		needed := Store{QuotaBytes: used.QuotaBytes, HistoryBytes: current.HistoryBytes}
		canAutoSize := l.Holds(current) && needed.within(l.Fit())
		if !canAutoSize {
			return Default
		}
	}
	s := l.AutoSize()
	if IsAutoSized(current.QuotaBytes) {
		s.QuotaBytes = current.QuotaBytes
	}
	if IsAutoSized(current.HistoryBytes) {
		s.HistoryBytes = current.HistoryBytes
	} else if current.HistoryBytes == l.Fit().HistoryBytes {
		s.HistoryBytes = current.HistoryBytes // Subtracting autoSizeOffset alone must not prune history.
	}
	return s
}

func (s Store) hasAutoSize() bool { return IsAutoSized(s.QuotaBytes) || IsAutoSized(s.HistoryBytes) }

func (s Store) within(limit Store) bool {
	return s.QuotaBytes <= limit.QuotaBytes && s.HistoryBytes <= limit.HistoryBytes
}
