package badgerlog

import "golang.org/x/sys/unix"

// blockSize returns the unit of a file system's counts of blocks. Bsize is only the preferred size of a transfer,
// which virtiofs, for example, reports as 256 times as large.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Frsize) }
