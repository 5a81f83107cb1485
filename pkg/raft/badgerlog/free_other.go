//go:build !linux && !darwin

package badgerlog

import (
	"errors"
	"math"
)

// DiskBytes fails, because this platform has no way to measure a file system.
func DiskBytes(string) (size, free int64, err error) { return 0, 0, errors.ErrUnsupported }

// freeBytes reports unlimited space, because it can't measure it on this platform.
func freeBytes(string) (int64, error) { return math.MaxInt64, nil }

// freeInodes reports unlimited inodes, for the same reason.
func freeInodes(string) (uint64, error) { return math.MaxUint64, nil }
