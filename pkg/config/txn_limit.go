package config

// MaxLargeTxnOperations replaces MaxTxnOperations from ReleaseLevel on.
const MaxLargeTxnOperations = 1000

// Both layouts of a transaction have the same fields. Only one that exceeds
// MaxTxnOperations uses the large layout.
const (
	smallTxnLayout = 1
	largeTxnLayout = 2
)

// TxnLimit returns how many operations, and how many conditions, a transaction
// may have at a feature level.
func TxnLimit(level uint64) int {
	if level >= ReleaseLevel {
		return MaxLargeTxnOperations
	}
	return MaxTxnOperations
}

// EncodeAt is Encode for a store that has reached a feature level.
func (t *Txn) EncodeAt(level uint64) ([]byte, error) { return encodeGuarded(t.command(level)) }

func (f *txnFields) layout() byte {
	if max(len(f.If), len(f.Then)+len(f.Else)) > MaxTxnOperations {
		return largeTxnLayout
	}
	return smallTxnLayout
}

// checkSize applies the limit of a feature level.
func (f *txnFields) checkSize(level uint64) error {
	limit, remedy := TxnLimit(level), ""
	if level < ReleaseLevel && f.layout() == largeTxnLayout {
		remedy = "; feature level 4 allows 1000 (upgrade all members, then run conclave settings set --feature-level 4)"
	}
	if n := len(f.Then) + len(f.Else); n == 0 || n > limit {
		return invalid("transaction", "it has %d operations and must have 1 to %d%s", n, limit, remedy)
	}
	if len(f.If) > limit {
		return invalid("transaction", "it has %d conditions; the limit is %d%s", len(f.If), limit, remedy)
	}
	return nil
}
