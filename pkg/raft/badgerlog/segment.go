package badgerlog

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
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
	// small is set if the segment has small memtables; see small.go. hadLargeWrite, which Log.mu guards, keeps
	// the next segment from being small.
	small, hadLargeWrite bool
	// inUse is read-locked by readers. close write-locks it to wait for them.
	inUse sync.RWMutex
	// reopenMu guards db against reopen, which uses dbOptions and sets readOnly.
	reopenMu  sync.RWMutex
	dbOptions badger.Options
	readOnly  bool
	// lastRead is when the last read of records began, or nil before the first.
	lastRead atomic.Pointer[time.Time]
}

// segmentRange is a segment with the indexes that it covers: from first until the next segmentRange begins. The
// segment's records outside that range are obsolete.
type segmentRange struct {
	first raft.Index
	*segment
}

const (
	// segmentBytes is the size at which a segment is rotated. It then still has too few tables for Badger to
	// compact.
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

// openSegment opens or creates a segment. small applies only to a new segment, with Options.LowMemory.
// ErrDamaged means that the segment is corrupt. System errors, such as a full disk, don't wrap ErrDamaged.
func (l *Log) openSegment(number int, small bool) (*segment, error) {
	s := &segment{
		number:   number,
		dir:      filepath.Join(l.dir, logDirectory, fmt.Sprintf("%08d", number)),
		obsolete: newObsoleteRanges(),
	}
	_, statErr := os.Stat(s.dir)
	s.small = small && l.options.LowMemory && errors.Is(statErr, os.ErrNotExist)
	if err := makeDirectory(s.dir); err != nil {
		return nil, err
	}
	options := l.badgerOptions(s.dir, badgerLogger{logger: l.options.Logger, failure: l.failure})
	options.MemTableSize = jitteredMemTableBytes(l.identity.Member, options.MemTableSize)
	if l.options.LowMemory {
		options.NumMemtables = 1
		// Badger's table builder keeps every copy of a block that outgrows its size. With
		// room for two of the largest records, it mostly needs 8 MiB instead of 24.
		options.BlockSize += 2 * partBytesMax
	}
	if s.small {
		options = withSmallTables(options, l.identity.Member)
	}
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
		for pinned < len(v.ranges) && v.ranges[pinned].inUse.TryRLock() {
			pinned++
		}
		release := func() {
			for _, span := range v.ranges[:pinned] {
				span.inUse.RUnlock()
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

// rangeAt returns the segment range that covers index i, and the last index of that range.
func (v *view) rangeAt(i raft.Index) (span segmentRange, last raft.Index) {
	n := len(v.ranges) - 1
	last = v.last
	for ; n > 0 && v.ranges[n].first > i; n-- {
		last = v.ranges[n].first - 1
	}
	return v.ranges[n], last
}

// markObsolete marks the entries from first to last as obsolete in the segments that cover them. None of them
// may be obsolete already.
func (v *view) markObsolete(first, last raft.Index) {
	for n, span := range v.ranges {
		end := last
		if n+1 < len(v.ranges) {
			end = min(last, v.ranges[n+1].first-1)
		}
		span.obsolete.markObsolete(max(first, span.first), end)
	}
}

// liveRanges returns the ranges that cover at least one index after base, and always the newest range. A range
// ends where any newer range begins. For example, if ranges begin at 1, 100 and (after a truncation) 80, the
// second covers nothing.
func liveRanges(ranges []segmentRange, base raft.Index) []segmentRange {
	var live []segmentRange
	end := raft.Index(math.MaxUint64)
	for _, span := range slices.Backward(ranges) {
		if len(live) == 0 || max(span.first, base+1) < end {
			live = append(live, span)
		}
		end = min(end, span.first)
	}
	slices.Reverse(live)
	return live
}

// liveRangesFrom is like liveRanges, but first extends the newest range to cover all indexes from i on.
func liveRangesFrom(i raft.Index, ranges []segmentRange, base raft.Index) []segmentRange {
	ranges = slices.Clone(ranges)
	newest := &ranges[len(ranges)-1]
	newest.first = min(newest.first, i)
	return liveRanges(ranges, base)
}

// readRanges reads each segment's first index, and returns the live ranges.
func (l *Log) readRanges() ([]segmentRange, error) {
	ranges := make([]segmentRange, len(l.segments))
	for n, s := range l.segments {
		ranges[n].segment = s
		if err := s.db.View(func(txn *badger.Txn) (err error) {
			ranges[n].first, err = readFirstIndex(txn, s)
			return err
		}); err != nil {
			return nil, fmt.Errorf("segment %d: %w", s.number, err)
		}
	}
	return liveRanges(ranges, l.base.at.Index), nil
}

// addSegment opens a segment during Open, and makes it the newest. With Options.LowMemory, it first reopens the
// previous segment read-only.
func (l *Log) addSegment(number int) error {
	if l.segment != nil {
		if err := l.reopen(l.options.LowMemory); err != nil {
			return err
		}
	}
	// If the segment doesn't exist yet, it may start with small memtables.
	s, err := l.openSegment(number, true)
	if err == nil {
		l.segment, l.segments = s, append(l.segments, s)
	}
	return err
}

// retryInterval is the delay after segment maintenance has failed.
const retryInterval = 10 * time.Second

// runMaintenance calls maintainSegments on request, until the log is closed or has failed.
func (l *Log) runMaintenance() {
	for {
		select {
		case <-l.closing:
			return
		case <-l.failure.done:
			return
		case <-l.maintenanceDue:
		}
		err := l.maintainSegments()
		if err == nil {
			continue
		}
		l.options.Logger.Warn("can't create or remove a log segment; the log keeps working", "error", err)
		select {
		case <-l.closing:
			return
		case <-time.After(retryInterval):
		}
	}
}

// maintainSegments removes, adds, reopens and pages out segments as needed. A new segment may leave
// its predecessor without live entries, so removal runs twice.
func (l *Log) maintainSegments() error {
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	for _, step := range []func() error{
		l.removeObsoleteSegments, l.rotateIfNeeded, l.removeObsoleteSegments, l.releaseMemtables, l.releaseTables,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// removeObsoleteSegments removes the segments that the current view no longer uses.
func (l *Log) removeObsoleteSegments() error {
	l.mu.Lock()
	ranges := l.view.Load().ranges
	var obsolete []*segment
	l.segments = slices.DeleteFunc(l.segments, func(s *segment) bool {
		isLive := slices.ContainsFunc(ranges, func(span segmentRange) bool { return span.segment == s })
		if !isLive {
			obsolete = append(obsolete, s)
		}
		return !isLive
	})
	l.mu.Unlock()
	var err error
	for _, s := range obsolete {
		err = errors.Join(err, s.remove())
	}
	return err
}

// rotateIfNeeded begins a new segment if needsRotation is set.
func (l *Log) rotateIfNeeded() error {
	l.mu.Lock()
	needsRotation := l.needsRotation
	l.mu.Unlock()
	if !needsRotation {
		return nil
	}
	if err := l.checkReserve(); err != nil {
		return err
	}
	return l.beginSegment()
}

// beginSegment creates a segment and directs all further writes to it. The caller holds maintenanceMu.
func (l *Log) beginSegment() error {
	l.mu.Lock()
	number, small := l.number+1, !l.hadLargeWrite && len(l.segments) < smallSegmentsMax
	l.mu.Unlock()
	// Open Badger without holding mu, so that writes to the current segment can continue.
	s, err := l.openSegment(number, small)
	if err != nil {
		return err
	}
	if err := s.wal.preallocate(); err != nil {
		return errors.Join(err, s.close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return errors.Join(err, s.close())
	}
	v := *l.view.Load()
	v.ranges = append(slices.Clip(v.ranges), segmentRange{first: v.last + 1, segment: s})
	l.segment, l.segments, l.needsRotation = s, append(l.segments, s), false
	// Open reads the head and base only from the newest segment, so copy them there.
	if err := l.writeBounds(&v, l.base, l.head); err != nil {
		return l.failure.set(fmt.Errorf("begin a segment: %w", err))
	}
	return nil
}
