package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// segment is a part of the log, stored as a separate Badger database in a numbered directory. All writes go to
// the newest segment. An older segment is removed as a whole once the log's base has passed it. Removing a
// directory is cheap, whereas deleting keys makes Badger compact the remaining data repeatedly.
type segment struct {
	number int
	dir    string
	db     *badger.DB
	wal    *wal
	// sealer is nil in a plain segment.
	sealer *sealer
	// obsolete tracks the entries that still have records here but are no longer in the log. Log.mu guards it.
	obsolete *obsoleteRanges
	// bytes is the approximate size of the segment's records. Log.mu guards it.
	bytes int64
	// small is set if the segment has small memtables, to save memory; see small.go.
	small bool
	// hadLargeWrite keeps the next segment from being small. Log.mu guards it.
	hadLargeWrite bool
	// checkedMemtable is the position of wal at the last check of limitTables, or 0. Log.mu guards it.
	checkedMemtable uint64
	// inUse is read-locked by readers. close write-locks it to wait for them.
	inUse sync.RWMutex
	// reopenMu guards db against reopen, which closes Badger and opens it again.
	reopenMu sync.RWMutex
	// dbOptions are the options that db was first opened with.
	dbOptions badger.Options
	// readOnly is set while db is open only for reading, which needs no memtable.
	readOnly bool
	// lastRead is when the last read of records began, or nil before the first.
	lastRead atomic.Pointer[time.Time]
}

const (
	// segmentBytes is the size at which a segment is rotated. It then still has too few tables to need a
	// compaction; see level0.go.
	segmentBytes = 16 * memTableBytes
	// snapshotRotationDivisor divides segmentBytes to give the rotation size right after a snapshot. The entries
	// up to a snapshot become obsolete together, so later entries should go to a different segment.
	snapshotRotationDivisor = 4
)

// segmentNumbers returns the numbers of the segments in dir, in ascending order. It also finishes interrupted
// removals of segments.
func segmentNumbers(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		if filepath.Ext(e.Name()) == tempSuffix {
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return nil, err
			}
		} else if number, err := strconv.Atoi(e.Name()); err == nil {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// openSegment opens or creates a segment. preferSmall applies only to a new segment, with Options.LowMemory.
// ErrDamaged means that the segment is corrupt. System errors, such as a full disk, don't wrap ErrDamaged.
func (l *Log) openSegment(number int, preferSmall bool) (*segment, error) {
	s := &segment{
		number:   number,
		dir:      filepath.Join(l.dir, logDirectory, fmt.Sprintf("%08d", number)),
		obsolete: newObsoleteRanges(),
	}
	_, statErr := os.Stat(s.dir)
	isNew := errors.Is(statErr, os.ErrNotExist)
	s.small = preferSmall && isNew && l.options.LowMemory
	if err := makeDirectory(s.dir); err != nil {
		return nil, err
	}
	options := l.segmentOptions(s)
	s.dbOptions = options
	if err := errors.Join(checkManifest(s.dir), removeEmptyLogFiles(s.dir), verifyTables(options)); err != nil {
		return nil, err
	}
	var err error
	if s.sealer, err = l.keyring().segmentSealer(s.dir); err != nil {
		return nil, err
	}
	if s.db, err = openDB(options); err != nil && !isSystemError(err) {
		return nil, corruptf("badger: %v", err)
	}
	if err != nil {
		return nil, err
	}
	if s.wal, err = openWAL(s.dir); err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	for _, table := range s.db.Tables() {
		s.bytes += int64(table.OnDiskSize)
	}
	return s, nil
}

// segmentOptions returns the Badger options for a segment.
func (l *Log) segmentOptions(s *segment) badger.Options {
	options := l.badgerOptions(s.dir, badgerLogger{logger: l.options.Logger, failure: l.failure})
	options.MemTableSize = jitteredMemTableBytes(l.identity.Member, options.MemTableSize)
	if l.options.LowMemory {
		options.NumMemtables = 1
		// Badger's table builder keeps every copy of a block that outgrows its size. With
		// space for two of the largest records, it mostly needs 8 MiB instead of 24.
		options.BlockSize += 2 * partBytesMax
	}
	if s.small {
		options = withSmallTables(options, l.identity.Member)
	}
	return options
}

// close waits for the segment's readers, and closes Badger.
func (s *segment) close() error {
	s.inUse.Lock() // Never unlocked, so that pinView can't pin a closed segment.
	s.wal.close()
	return s.db.Close()
}

// remove closes a segment and deletes its files.
func (s *segment) remove() error {
	if err := s.close(); err != nil {
		return err
	}
	return removeSegmentFiles(s.dir)
}

// removeSegmentFiles removes a closed segment, or what remains of one.
func removeSegmentFiles(dir string) error {
	if filepath.Ext(dir) == tempSuffix {
		return os.RemoveAll(dir)
	}
	// Rename first, so that Open can't mistake a half-removed directory for a segment after a crash.
	if err := moveFile(dir, dir+tempSuffix); err != nil {
		return err
	}
	return os.RemoveAll(dir + tempSuffix)
}

// pinView returns the current view, and keeps its segments open until release is called.
func (l *Log) pinView() (v *view, release func()) {
	for {
		v := l.view.Load()
		pinned := 0
		for _, span := range v.ranges {
			if locked := span.segment.inUse.TryRLock(); !locked {
				break
			}
			pinned++
		}
		release := func() {
			for _, span := range v.ranges[:pinned] {
				span.segment.inUse.RUnlock()
			}
			// Schedule maintenance for when reads have ended, so that it can page the tables out again.
			l.afterReads.Reset(2 * readIdleTime)
		}
		if pinned == len(v.ranges) {
			return v, release
		}
		// A segment is being closed. A view without it was published before that, so retry with the newer view.
		release()
	}
}

// addSegment opens a segment during Open, and makes it the newest. With Options.LowMemory, it first reopens the
// previous segment read-only.
func (l *Log) addSegment(number int) error {
	if l.active != nil {
		readOnly := l.options.LowMemory
		if err := l.active.reopen(readOnly); err != nil {
			return err
		}
	}
	// If the segment doesn't exist yet, it may start with small memtables.
	const preferSmall = true
	s, err := l.openSegment(number, preferSmall)
	if err != nil {
		return err
	}
	l.active = s
	l.segments = append(l.segments, s)
	return nil
}
