package admin

// Capacity is a node's memory and volume, and how much of each it uses. A limit
// of 0 is unknown.
type Capacity struct {
	MemoryLimitBytes int64 `json:"memoryLimitBytes"`
	// StateBytes is the memory that keys, history and idempotency records take.
	StateBytes int64 `json:"stateBytes"`
	// StateLimitBytes is the state size at which the node refuses writes that need more memory.
	StateLimitBytes int64 `json:"stateLimitBytes"`
	VolumeBytes     int64 `json:"volumeBytes"`
	VolumeFreeBytes int64 `json:"volumeFreeBytes"`
}
