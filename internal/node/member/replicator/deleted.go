package replicator

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
)

// The messages of a node while its data directory is missing.
const (
	DataDirDeletedCause  = "its data directory was deleted; take a backup before you restart it"
	DataDirDeletedRemedy = "This node's memory may hold the last copy of the store. " +
		"First run conclave backup save FILE --consistency local, with all members in --ops. " +
		"Then replace the member, or restore the backup if no quorum is left"
)

// ErrDataDirDeleted rejects a write. Clients retry it at another member.
var ErrDataDirDeleted = fmt.Errorf("%w: %s. %s", config.ErrParked, DataDirDeletedCause, DataDirDeletedRemedy)
