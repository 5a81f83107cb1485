//go:build !linux && !darwin

package badgerlog

import "math"

// freeBytes reports unlimited space, because it can't measure it on this platform.
func freeBytes(string) (int64, error) { return math.MaxInt64, nil }

// freeInodes reports unlimited inodes, for the same reason.
func freeInodes(string) (uint64, error) { return math.MaxUint64, nil }
