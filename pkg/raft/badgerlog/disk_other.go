//go:build !linux

package badgerlog

import "os"

// syncData makes a file's data durable. On macOS, Sync uses F_FULLFSYNC, which also flushes the drive's cache.
func syncData(f *os.File) error { return f.Sync() }

// syncCoversMmap is false because POSIX only guarantees that msync flushes changes made through a memory
// mapping.
const syncCoversMmap = false

// adviseRandom does nothing: the advice is specific to Linux's page cache.
func adviseRandom(*os.File) {}

// pageOutTables does nothing: there is no portable way.
func pageOutTables(string) {}

// preallocate does nothing: there is no portable way.
func preallocate(*os.File, int64) error { return nil }
