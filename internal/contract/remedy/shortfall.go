package remedy

import (
	"fmt"
	"strings"
)

const (
	shortfallStart  = "the release needs "
	shortfallFormat = shortfallStart + "%d more bytes, and deleting the operator's unused releases would free %d"
)

// Shortfall says by how much a rollout's release exceeds a quota. A node appends it to the error's detail, and the
// operator parses it, so its text must not change.
type Shortfall struct {
	// MissingBytes is the number of bytes by which the release exceeds the quota.
	MissingBytes int64
	// UnusedBytes is the number of bytes freed by deleting all operator-generated releases that no channel uses.
	UnusedBytes int64
}

// String returns the shortfall as a clause of an error's detail.
func (s Shortfall) String() string {
	return fmt.Sprintf(shortfallFormat, s.MissingBytes, s.UnusedBytes)
}

// ParseShortfall returns the shortfall in an error's detail, or the zero value.
func ParseShortfall(detail string) Shortfall {
	start := strings.LastIndex(detail, shortfallStart)
	if start < 0 {
		return Shortfall{}
	}
	var s Shortfall
	if _, err := fmt.Sscanf(detail[start:], shortfallFormat, &s.MissingBytes, &s.UnusedBytes); err != nil {
		return Shortfall{}
	}
	return s
}
