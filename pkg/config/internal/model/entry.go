package model

import (
	"bytes"

	"github.com/conclave-dev/conclave/internal/contract/input"
)

// Entry is a key at one revision: a value, or a tombstone if the revision deleted the key.
// Entries are shared and read-only, including Value.
type Entry struct {
	Key   string
	Value []byte
	// MediaType is kept as the writer gave it.
	MediaType string
	// CreateRevision is the revision that created the key. ModRevision is the
	// revision that last wrote it.
	CreateRevision uint64
	ModRevision    uint64
	// Version counts the writes of the key, from 1 at its creation. A tombstone has version 0
	// and no value, and its ModRevision is the deletion.
	Version uint64
	// TimeMillis is the leader's wall clock at the write, in Unix milliseconds. It is
	// informational.
	TimeMillis uint64
	// Author made the write. It is empty for anonymous writes and below AccessLevel.
	Author string
}

// Deleted reports whether the entry is a tombstone. Only history has tombstones.
func (e *Entry) Deleted() bool { return e.Version == 0 }

// ModRevisionOf returns the ModRevision, and 0 for an absent key.
func ModRevisionOf(e *Entry) uint64 {
	if e == nil {
		return 0
	}
	return e.ModRevision
}

// MaxRevision bounds revisions: beyond 2^53 a reader that keeps JSON numbers in
// floating point would confuse two of them.
const MaxRevision = 1 << 53

// EntryOverheadBytes and NamespaceOverheadBytes are charged in addition to names and values. Otherwise many tiny
// keys or namespaces could use far more memory than the quota.
const (
	EntryOverheadBytes     = 128
	NamespaceOverheadBytes = 1024
)

// EntryBytes returns the size that quotas and other limits charge for an entry.
func EntryBytes(e *Entry) int64 {
	return int64(len(e.Key)+len(e.Value)+len(e.MediaType)) + EntryOverheadBytes
}

// SameContent reports whether two entries have the same value and media type. Nil is an absent key.
func SameContent(a, b *Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a == b || (a.MediaType == b.MediaType && bytes.Equal(a.Value, b.Value))
}

const (
	// MaxMediaTypeBytes is the length of the longest media type, parameters
	// included.
	MaxMediaTypeBytes = 255
	// DefaultMediaType is the media type that a write gets if it specifies no type.
	DefaultMediaType = "application/octet-stream"
)

// CheckMediaTypeBytes checks a media type's length and characters. It is the part of config.CheckMediaType that
// Apply repeats. It avoids the standard library's parser, whose changes could make members of two releases
// disagree about a command.
func CheckMediaTypeBytes(s string) error {
	if s == "" || len(s) > MaxMediaTypeBytes {
		return input.Invalidf("media type", "it has %d bytes and must have 1 to %d", len(s), MaxMediaTypeBytes)
	}
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return input.Invalidf("media type", "byte %d (0x%02x) is not printable ASCII", i, s[i])
		}
	}
	return nil
}
