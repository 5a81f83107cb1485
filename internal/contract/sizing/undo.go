package sizing

import (
	"fmt"
)

// This file predicts whether a rollback can undo a delete. The store decides that: it refuses a large rollback, and
// a full history may prune a large change at once. The store's rules are frozen with their feature levels, and
// TestUndoBoundsHoldInFullStores in pkg/config compares this prediction with them.

// These constants mirror the store's history accounting and rollback limits.
const (
	entryOverheadBytes  = 128
	changeOverheadBytes = 64
	maxRollbackKeys     = 10_000
	maxRollbackBytes    = 8 * mib
)

// The bounds, as divisors of the history's size.
const (
	// reserveDivisor leaves room for the writes that follow the delete.
	reserveDivisor = 16
	// The archive may take half of a full history, and the journal has the other half.
	// The newest revision can be pruned once it holds half of the journal, and the first of several once the rest
	// hold an eighth. That makes 4 and 16. The divisors are larger, because the next writes count too, and because
	// the overhead of deleted namespaces can take most of the journal's half.
	transactionDivisor = 12
	batchesDivisor     = 32
	// stepDivisor gives the step to which a bound is rounded down.
	stepDivisor = 32
)

// History describes a store's history.
type History struct {
	UsedBytes, LimitBytes int64
}

// SmallestHistory stands in for a history that the caller can't see. It is full, and has the smallest size that a
// cluster chooses by itself.
var SmallestHistory = History{UsedBytes: minFitBytes, LimitBytes: minFitBytes}

// UndoBounds says how many bytes of history a change may take, and still be kept at first. No bound protects a change
// from later writes: a full history prunes a busy namespace first, however small its oldest change is.
type UndoBounds struct {
	// Transaction applies to a change in one transaction, and Batches to a change in several.
	Transaction, Batches int64
}

// The names under which a node lists UndoBounds among its limits.
const (
	UndoTransactionLimit = "undo_transaction"
	UndoBatchesLimit     = "undo_batches"
)

// UndoBounds returns the bounds for the next change.
func (h History) UndoBounds() UndoBounds {
	usable := h.LimitBytes - h.LimitBytes/reserveDivisor
	room := usable - h.UsedBytes
	return UndoBounds{
		Transaction: max(h.roundDown(room), h.LimitBytes/transactionDivisor),
		Batches:     max(h.roundDown(room), h.LimitBytes/batchesDivisor),
	}
}

// roundDown makes a bound coarse. Callers that may not read the store's usage see the bounds, and an exact one would
// show them the size of each write in other namespaces.
func (h History) roundDown(bound int64) int64 {
	step := max(h.LimitBytes/stepDivisor, 1)
	return bound - bound%step
}

// A Change sums up the keys that a command deletes or writes.
type Change struct {
	// InBatches is set if the command may need several transactions.
	InBatches bool

	keys                        int
	rollbackBytes, historyBytes int64
}

// Add counts a key, with the media type and the value that it loses. Both are empty for a new key. A write takes
// slightly less history than Add counts, because it leaves no tombstone.
func (c *Change) Add(key, mediaType string, value []byte) {
	tombstone := int64(len(key)) + entryOverheadBytes
	entry := tombstone + int64(len(mediaType)+len(value))
	c.keys++
	c.rollbackBytes += entry
	c.historyBytes += changeOverheadBytes + entry + tombstone
}

// ExceedsRollback reports whether the change is too large for one rollback, whatever history keeps.
func (c *Change) ExceedsRollback() bool {
	return c.keys > maxRollbackKeys || c.rollbackBytes > maxRollbackBytes
}

// ExceedsHistory reports whether history may drop the old values at once, so that only a backup has them.
func (c *Change) ExceedsHistory(bounds UndoBounds) bool { return c.historyBytes > c.bound(bounds) }

func (c *Change) bound(bounds UndoBounds) int64 {
	if c.InBatches {
		return bounds.Batches
	}
	return bounds.Transaction
}

// UndoWarning says why a rollback may fail to undo the change. It returns "" if the change is within bounds.
func (c *Change) UndoWarning(bounds UndoBounds) string {
	const risk = "you may not be able to undo this delete"
	if c.ExceedsRollback() {
		return fmt.Sprintf("%s: it exceeds the %d keys or %s of one rollback", risk, maxRollbackKeys, MiB(maxRollbackBytes))
	}
	if !c.ExceedsHistory(bounds) {
		return ""
	}
	return fmt.Sprintf("%s: it needs %d KiB of history, and history has room for only %d KiB",
		risk, (c.historyBytes+1023)/1024, c.bound(bounds)/1024)
}
