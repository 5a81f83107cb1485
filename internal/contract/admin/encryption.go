package admin

// KeyNone and KeyUnknown are the entries of Encryption.InUse that aren't fingerprints.
const (
	KeyNone    = "none"
	KeyUnknown = "unknown"
)

// Encryption says which keys a node's files are encrypted with. It names keys by fingerprint.
type Encryption struct {
	// Key encrypts new files. It is the first key of the last valid key file.
	Key string `json:"key"`
	// InUse lists the keys of the log, the snapshots and the watermark. "none" stands for unencrypted files, and
	// "unknown" for a file whose key label is corrupt.
	InUse []string `json:"inUse"`
	// Missing lists keys in use that the key file lacks. The node can't start again without them.
	Missing []string `json:"missing,omitempty"`
	// Leftovers lists the directories of old logs that have unencrypted files, or files with another key.
	Leftovers []string `json:"leftovers,omitempty"`
	// Error says why the key file or the labels can't be read, or why the rewrite fails.
	Error string `json:"error,omitempty"`
	// Current is true if the key file is valid and Key encrypts every file.
	Current bool `json:"current"`
}
