package sizing

// MemberDiskBytes returns about the most that a member with a state of stateBytes keeps on its volume: the log and
// three snapshots, as volumeFor counts them.
func MemberDiskBytes(stateBytes int64) int64 { return logBytes + 3*stateBytes }

// WritableBytes returns the use of a volume at which its member refuses writes that add data. The rest of the
// volume is reserved for the log, and for the next snapshot of a state of stateBytes.
func WritableBytes(volumeBytes, stateBytes int64) int64 {
	return max(volumeBytes-reservedBytes-stateBytes, 0)
}
