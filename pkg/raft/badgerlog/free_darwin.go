package badgerlog

import "golang.org/x/sys/unix"

// blockSize returns the unit of a file system's counts of blocks.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }
