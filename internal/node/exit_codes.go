package node

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// DataError is the error of a node whose data directory can't be used any more: the
// member has to be replaced by one with an empty directory.
type DataError struct{ Err error }

func (e *DataError) Error() string { return e.Err.Error() }
func (e *DataError) Unwrap() error { return e.Err }

// beyondRepair makes an error of opening the data a DataError if it says so. Damage
// that shows while the node runs is none: most of it mends at the next start.
func beyondRepair(err error) error {
	if errors.Is(err, badgerlog.ErrDamaged) {
		return &DataError{fmt.Errorf("%w. If no other member has the data, keep this directory instead: "+
			"`node recover` says whether it can save the log; otherwise restore a backup", err)}
	}
	return err
}

// ExitCode is the code with which the program ends after an error of Run:
// [admin.ExitDamaged] when the member has to be replaced, 1 otherwise.
func ExitCode(err error) int {
	if damage := (*DataError)(nil); errors.As(err, &damage) {
		return admin.ExitDamaged
	}
	return 1
}
