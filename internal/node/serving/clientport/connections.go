package clientport

import (
	"syscall"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// MaxOpsConnections limits the connections to the operations port.
	MaxOpsConnections = 256
	// reservedFiles is the number of file descriptors reserved for the log, the peers and
	// the operations port.
	reservedFiles = MaxOpsConnections + 768
)

// maxClients returns the limit on client connections that leaves reservedFiles free, but at
// least 64. files is the limit on open files, or 0 if it is unknown.
func maxClients(files uint64) int {
	if files == 0 || files >= httpserver.DefaultMaxConnections+reservedFiles {
		return httpserver.DefaultMaxConnections
	}
	return int(max(files, reservedFiles+64) - reservedFiles)
}

// MaxWatches returns how many clients may wait for a change. The other connections stay free for requests.
func (p *Ports) MaxWatches() int { return maxWatches(p.maxClients) }

// maxWatches scales the default limit on watches in proportion to the limit on client connections.
func maxWatches(clients int) int {
	return clients * config.DefaultMaxWatches / httpserver.DefaultMaxConnections
}

// openFileLimit returns the limit on open files, which the Go runtime has already raised.
func openFileLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return limit.Cur
}
