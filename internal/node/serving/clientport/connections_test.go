package clientport

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestMaxClientsReservesFileDescriptors(t *testing.T) {
	for files, want := range map[uint64]int{
		0: httpserver.DefaultMaxConnections, 1 << 20: httpserver.DefaultMaxConnections,
		httpserver.DefaultMaxConnections + reservedFiles: httpserver.DefaultMaxConnections,
		httpserver.DefaultMaxConnections:                 httpserver.DefaultMaxConnections - reservedFiles,
		4096:                                             4096 - reservedFiles, 1024: 64, 1: 64,
	} {
		if got := maxClients(files); got != want {
			t.Errorf("with %d files %d clients may be connected, want %d", files, got, want)
		}
		if watches := maxWatches(want); watches > config.DefaultMaxWatches || watches < want/2 || watches > want-10 {
			t.Errorf("of %d clients %d may wait for a change", want, watches)
		}
	}
}
