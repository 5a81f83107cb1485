package remedy

import (
	"fmt"
	"strings"
)

const (
	shortfallStart  = "the release needs "
	shortfallFormat = shortfallStart + "%d more bytes, and deleting the operator's unused releases would free %d"
)

// Shortfall ends a node's refusal of a rollout whose release exceeds a quota. The operator reads it, so its text
// must not change.
type Shortfall struct {
	// MissingBytes is what the quota lacks for the release.
	MissingBytes int64
	// UnusedBytes is what deleting all releases would free that the operator has generated, and no channel uses.
	UnusedBytes int64
}

// String returns the shortfall as a clause of an error's detail.
func (s Shortfall) String() string {
	return fmt.Sprintf(shortfallFormat, s.MissingBytes, s.UnusedBytes)
}

// ParseShortfall returns the shortfall in an error's detail, or the zero value. A node of 0.10.0 names none.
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
