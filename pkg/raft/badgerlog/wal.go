package badgerlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// wal syncs and preallocates Badger's write-ahead log. That log has one memory-mapped file for each memtable.
//
// Badger could sync the file itself, but it would also sync its unused value log with each transaction. That
// second flush of the disk's cache takes half the time of a small write. So Badger's syncing is off wherever a
// file sync also covers the file's mapping (see syncCoversMmap).
//
// Badger creates each file sparse. On a full disk, writing to an unallocated page of a mapping kills the process
// with SIGBUS, even for a vote of a few bytes. So the file is preallocated as soon as the disk has enough space.
// Writes to it then survive another program filling the disk. Syncing the file here, and adviseRandom, avoid a fork
// of Badger but rely on its internals. So rerun the power-cut tests after upgrading it.
type wal struct {
	dir string

	mu sync.Mutex
	// file is the newest write-ahead log file.
	file *os.File
	// next is the number of the file that Badger will create next.
	next uint64
	// preallocated is set once preallocate has run for file.
	preallocated bool
}

// openWAL finds and syncs the write-ahead log files of a Badger that was just opened. The previous process may
// have crashed before its sync, and this process treats everything that it reads as durable.
func openWAL(dir string) (*wal, error) {
	names, err := globNames(dir, "*.mem")
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, name := range names {
		var number uint64
		if _, err := fmt.Sscanf(name, "%d.mem", &number); err == nil {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	w := &wal{dir: dir}
	for _, number := range numbers {
		w.next = number // advance opens this file.
		found, err := w.advance()
		// If the file is gone, Badger has flushed it to a table and synced that.
		if found && err == nil {
			err = syncData(w.file)
		}
		if err != nil {
			w.close()
			return nil, err
		}
	}
	return w, nil
}

// advance switches to the next file if that exists, and reports whether it did.
func (w *wal) advance() (found bool, err error) {
	f, err := os.OpenFile(filepath.Join(w.dir, fmt.Sprintf("%05d.mem", w.next)), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if w.file != nil {
		_ = w.file.Close()
	}
	w.file = f
	w.next++
	w.preallocated = false
	adviseRandom(f)
	return true, syncDirectory(w.dir)
}

// position returns a positive number that grows with each memtable that a synced transaction has reached.
func (w *wal) position() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next
}

// sync makes the last transaction durable. All earlier transactions must be durable already. Syncing the newest
// file is enough, because Badger never splits a transaction across files.
func (w *wal) sync() error {
	w.mu.Lock()
	_, err := w.advance()
	f := w.file
	w.mu.Unlock()
	if err != nil {
		return err
	}
	// This is needed even after Badger's own msync, which leaves the data in the drive's cache on macOS.
	return syncData(f)
}

// preallocate reserves the disk space of the current file. It tries once for each file.
func (w *wal) preallocate() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.preallocated || w.file == nil {
		return nil
	}
	info, err := w.file.Stat()
	if err != nil {
		return err
	}
	// The file is twice as long as a memtable. Badger uses the first half, plus at most one transaction of 15 %
	// of a memtable, so 5/8 of the file is enough.
	w.preallocated = true
	return preallocate(w.file, info.Size()/2+info.Size()/8)
}

// close closes the current file. It ignores errors, because every successful commit has been synced.
func (w *wal) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file != nil {
		_ = w.file.Close()
		w.file = nil
	}
}
