package badgerlog

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlockSizeIsNotTheTransferSize(t *testing.T) {
	if got := blockSize(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("blockSize() = %d, want the fragment size 4096", got)
	}
}
