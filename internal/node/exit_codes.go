package node

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// DataError means that the node's data directory is corrupt beyond repair. The member must be replaced by a new
// member with an empty directory.
type DataError struct{ Err error }

func (e *DataError) Error() string { return e.Err.Error() }
func (e *DataError) Unwrap() error { return e.Err }

// wrapCorruption wraps an error from opening the data directory in a DataError if it reports corruption.
// Corruption that is found while the node runs isn't a DataError, because the next start repairs most of it.
func wrapCorruption(err error) error {
	if errors.Is(err, badgerlog.ErrDamaged) {
		return &DataError{fmt.Errorf("%w. If no other member has the data, keep this directory instead: "+
			"`node recover` says whether it can save the log; otherwise restore a backup", err)}
	}
	return err
}

// ExitCode returns the exit code for an error from Run: [admin.ExitDamaged] if the member must be replaced, and
// 1 otherwise.
func ExitCode(err error) int {
	if dataErr := (*DataError)(nil); errors.As(err, &dataErr) {
		return admin.ExitDamaged
	}
	return 1
}
