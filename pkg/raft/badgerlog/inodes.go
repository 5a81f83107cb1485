package badgerlog

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
)

// A volume can run out of inodes while it still has free bytes. Badger then can't create its next memtable or table,
// which stops the log. So a shortage of inodes counts as a full disk. Badger also creates files when it opens and
// closes. So the log keeps some empty files, and deletes them at those moments if it needs their inodes.

const (
	// reserveInodes is the number of free inodes below which the disk counts as full. It covers the files of the work
	// that spaceReserveBytes lists.
	reserveInodes = 64
	// spareDirectory holds up to spareFiles empty files. Opening a segment takes about three inodes.
	spareDirectory = "spare"
	spareFiles     = 64
	// flushInodes is the number of inodes that spare files leave free, for the memtables that Badger flushes in the
	// background after Open.
	flushInodes = 8
)

// freeInodes returns the number of files that the volume can still take. The result is unlimited if it is unknown.
func (l *Log) freeInodes() uint64 {
	free, err := l.options.freeInodes(l.dir)
	if err != nil || l.inodesUncounted {
		return math.MaxUint64
	}
	return free
}

// measureInodes records and reports whether the volume has too few inodes for writes. It logs the start of a shortage,
// so that an operator learns why a disk with free bytes is full.
func (l *Log) measureInodes() (isShort bool) {
	minFree := uint64(reserveInodes)
	if l.shortOfInodes.Load() {
		minFree += minFree / hysteresisDivisor
	}
	free := l.freeInodes()
	isShort = free < minFree
	wasShort := l.shortOfInodes.Swap(isShort)
	if isShort && !wasShort {
		l.options.Logger.Error("the disk counts as full, because it has too few free inodes; enlarge the volume or remove other files from it",
			"directory", l.dir, "free_inodes", free, "min_free_inodes", minFree)
	}
	return isShort
}

// ShortOfInodes reports whether the last call of Space found too few free inodes. The disk then counts as full,
// however many bytes it has free.
func (l *Log) ShortOfInodes() bool { return l.shortOfInodes.Load() }

// checkInodeReserve is the part of checkReserve that concerns inodes.
func (l *Log) checkInodeReserve() error {
	const minFree = reserveInodes / 2
	if free := l.freeInodes(); free < minFree {
		return fmt.Errorf("%w: %s has %d free inodes and must keep %d; enlarge the volume or remove other files from it",
			ErrDiskFull, l.dir, free, minFree)
	}
	return nil
}

// prepareInodes makes inodes available to Open, and finds out whether the file system counts them. Some don't, such as
// Btrfs, and always report none as free. Open then creates files, so it can succeed only if that report is wrong.
func (l *Log) prepareInodes() {
	l.releaseSpareFiles()
	l.inodesUncounted = l.freeInodes() == 0
}

func (l *Log) sparePath(number int) string {
	return filepath.Join(l.dir, spareDirectory, strconv.Itoa(number))
}

// releaseSpareFiles deletes the spare files if the volume is short of inodes.
func (l *Log) releaseSpareFiles() {
	if l.freeInodes() >= reserveInodes {
		return
	}
	for number := range spareFiles {
		err := os.Remove(l.sparePath(number))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			l.options.Logger.Warn("can't delete a spare file to free its inode", "error", err)
			return
		}
	}
}

// createSpareFiles creates the missing spare files, as far as the volume has inodes. It syncs nothing and ignores
// errors, because the log works without these files.
func (l *Log) createSpareFiles() {
	if l.inodesUncounted {
		return
	}
	_ = os.Mkdir(filepath.Join(l.dir, spareDirectory), 0o700)
	for number := range spareFiles {
		if l.freeInodes() <= flushInodes {
			return
		}
		file, err := os.OpenFile(l.sparePath(number), os.O_RDONLY|os.O_CREATE, 0o600)
		if err != nil {
			return
		}
		_ = file.Close()
	}
}
