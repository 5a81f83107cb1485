package sizing

// WritableBytes returns the use of a volume at which its member refuses writes that add data. The rest of the
// volume is reserved for the log, and for the next snapshot of a state of stateBytes.
func WritableBytes(volumeBytes, stateBytes int64) int64 {
	return max(volumeBytes-reservedBytes-stateBytes, 0)
}
