package sizing

const (
	// reservedBytes is the free space that the Raft log (package badgerlog) reserves by default, plus its
	// margin. With less free space than this plus one snapshot, a node refuses writes that add data.
	reservedBytes = (242 + 64) * mib
	// logBytes is one log segment and its write-ahead files.
	logBytes = 80 * mib
	// usablePercent is the share of a volume that is left after the blocks that ext4 reserves.
	usablePercent = 93
)

// volumeFor returns the file system size that a member needs for a full store. It
// counts three snapshots: the newest, the next, and one in transfer between members.
func volumeFor(s Store) int64 {
	snapshot := s.QuotaBytes + s.HistoryBytes + s.IdempotencyBytes()
	free := reservedBytes + snapshot
	free += free / 16 // Writes resume this far above the threshold that stopped them.
	return (free + 2*snapshot + logBytes) / usablePercent * 100
}
