//go:build !linux

package badgerlog

import "os"

// syncData makes the data of a file durable whose length hasn't changed. On macOS,
// Sync uses F_FULLFSYNC, which also flushes the drive's cache.
func syncData(f *os.File) error { return f.Sync() }

// syncsMapped is false where POSIX is all that is known: there only msync promises to
// write what was changed through a mapping.
const syncsMapped = false

// adviseRandom does nothing: how files are held in memory isn't known.
func adviseRandom(*os.File) {}

// pageOutTables does nothing: there is no portable way.
func pageOutTables(string) {}

// takeRoom does nothing: there is no portable way.
func takeRoom(*os.File, int64) error { return nil }
