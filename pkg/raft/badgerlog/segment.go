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

// segment is a part of the log: a Badger of its own, in a directory that is named by a
// number. All writes go to the newest. The others only lose what they hold, each all at
// once, when the base of the log has left them behind: removing a directory costs next to
// nothing, while deletions make Badger merge what it keeps, over and over.
type segment struct {
	number int
	dir    string
	db     *badger.DB
	wal    *wal
	// sealer is nil in a plain segment.
	sealer *sealer
	// graves are the entries whose records are there though they count no more, bytes
	// what it holds. Both are guarded by the log's mu.
	graves *graves
	bytes  int64
	// small is set if its memtables are; see small.go. hadLargeWrite, which mu guards, keeps
	// its successor from being small.
	small, hadLargeWrite bool
	// users hold it for reading, and who closes it for writing.
	users sync.RWMutex
	// reopening guards db against reopen, which uses dbOptions and sets readOnly.
	reopening sync.RWMutex
	dbOptions badger.Options
	readOnly  bool
	lastRead  atomic.Pointer[time.Time]
}

// piece says for which entries a segment speaks: from first up to that of the next piece.
// What it holds beyond is dead.
type piece struct {
	first raft.Index
	*segment
}

const (
	// segmentBytes is what a segment holds before another one is begun. Its tables are
	// too few then for Badger to merge them.
	segmentBytes = 16 * memTableBytes
	// snapshotShare divides it: so much is enough after a snapshot. What is before will be
	// dead with the next but one, and what comes after had better not lie beside it.
	snapshotShare = 4
)

// segmentNumbers returns the numbers of the segments in a directory, ascending. It removes
// what is left of those that were being removed.
func segmentNumbers(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		if filepath.Ext(e.Name()) == temporary {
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

// openSegment opens a segment, or makes it. An ErrDamaged means that it can't be used; what
// ails the machine is another error. Only a new segment can be small.
func (l *Log) openSegment(number int, small bool) (*segment, error) {
	s := &segment{number: number, dir: filepath.Join(l.dir, logDirectory, fmt.Sprintf("%08d", number)), graves: newGraves()}
	_, absent := os.Stat(s.dir)
	s.small = small && l.options.LowMemory && errors.Is(absent, os.ErrNotExist)
	if err := makeDirectory(s.dir); err != nil {
		return nil, err
	}
	options := l.badgerOptions(s.dir, badgerLogger{logger: l.options.Logger, failure: l.failure})
	options.MemTableSize = memTableBytesOf(l.identity.Member, options.MemTableSize)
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
	if err := errors.Join(withoutManifest(s.dir), removeUnborn(s.dir), verifyTables(options)); err != nil {
		return nil, err
	}
	var err error
	if s.sealer, err = l.keyring().segmentSealer(s.dir); err != nil {
		return nil, err
	}
	if s.db, err = openOrPanic(options); err != nil && !ofMachine(err) {
		return nil, damaged("badger: %v", err)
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

// close waits for those who read, and closes Badger.
func (s *segment) close() error {
	s.users.Lock() // for good: nobody may use it any more
	s.wal.close()
	return s.db.Close()
}

// remove closes a segment and removes it. What a crash leaves of it has no number.
func (s *segment) remove() error {
	if err := s.close(); err != nil {
		return err
	}
	return removeSegmentFiles(s.dir)
}

// removeSegmentFiles removes a closed segment, or what remains of one.
func removeSegmentFiles(dir string) error {
	if filepath.Ext(dir) == temporary {
		return os.RemoveAll(dir)
	}
	if err := moveFile(dir, dir+temporary); err != nil {
		return err
	}
	return os.RemoveAll(dir + temporary)
}

// hold returns what readers may rely on, and keeps its segments open until release is
// called.
func (l *Log) hold() (v *view, release func()) {
	for {
		v := l.view.Load()
		held := 0
		for held < len(v.pieces) && v.pieces[held].users.TryRLock() {
			held++
		}
		release := func() {
			for _, p := range v.pieces[:held] {
				p.users.RUnlock()
			}
			l.afterReads.Reset(2 * readQuiet)
		}
		if held == len(v.pieces) {
			return v, release
		}
		// Somebody closes one. There was a view without it before that.
		release()
	}
}

// piece returns the piece that speaks for an entry, and the last entry for which it does.
func (v *view) piece(i raft.Index) (p piece, last raft.Index) {
	n := len(v.pieces) - 1
	last = v.last
	for ; n > 0 && v.pieces[n].first > i; n-- {
		last = v.pieces[n].first - 1
	}
	return v.pieces[n], last
}

// bury notes that the entries from first to last, none of which is dead yet, are dead.
func (v *view) bury(first, last raft.Index) {
	for n, p := range v.pieces {
		end := last
		if n+1 < len(v.pieces) {
			end = min(last, v.pieces[n+1].first-1)
		}
		p.graves.bury(max(first, p.first), end)
	}
}

// speaking returns the pieces that have something to say of a log after base. Each speaks up
// to where one that is newer begins; the newest always has a say.
func speaking(pieces []piece, base raft.Index) []piece {
	var some []piece
	end := raft.Index(math.MaxUint64)
	for _, p := range slices.Backward(pieces) {
		if len(some) == 0 || max(p.first, base+1) < end {
			some = append(some, p)
		}
		end = min(end, p.first)
	}
	slices.Reverse(some)
	return some
}

// speakingFrom returns the same once the newest speaks for all entries from i on.
func speakingFrom(i raft.Index, pieces []piece, base raft.Index) []piece {
	pieces = slices.Clone(pieces)
	newest := &pieces[len(pieces)-1]
	newest.first = min(newest.first, i)
	return speaking(pieces, base)
}

// readPieces finds out for which entries the segments speak.
func (l *Log) readPieces() ([]piece, error) {
	pieces := make([]piece, len(l.segments))
	for n, s := range l.segments {
		pieces[n].segment = s
		if err := s.db.View(func(txn *badger.Txn) (err error) {
			pieces[n].first, err = readFirst(txn, s)
			return err
		}); err != nil {
			return nil, fmt.Errorf("segment %d: %w", s.number, err)
		}
	}
	return speaking(pieces, l.base.at.Index), nil
}

// addSegment opens a segment to which all is written from now on.
func (l *Log) addSegment(number int) error {
	if l.segment != nil {
		if err := l.reopen(l.options.LowMemory); err != nil {
			return err
		}
	}
	s, err := l.openSegment(number, true)
	if err == nil {
		l.segment, l.segments = s, append(l.segments, s)
	}
	return err
}

// retryInterval is the pause after a segment could not be begun or removed.
const retryInterval = 10 * time.Second

// keepSegments begins and removes segments until the log is closed or has failed.
func (l *Log) keepSegments() {
	for {
		select {
		case <-l.closing:
			return
		case <-l.failure.done:
			return
		case <-l.tend:
		}
		err := l.tendSegments()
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

// tendSegments removes, adds, reopens and pages out segments as needed. A new segment may leave
// its predecessor without live entries, so removal runs twice.
func (l *Log) tendSegments() error {
	l.tending.Lock()
	defer l.tending.Unlock()
	for _, step := range []func() error{l.removeSilent, l.extend, l.removeSilent, l.releaseMemtables, l.releaseTables} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// removeSilent removes the segments that have nothing more to say.
func (l *Log) removeSilent() error {
	l.mu.Lock()
	pieces := l.view.Load().pieces
	var silent []*segment
	l.segments = slices.DeleteFunc(l.segments, func(s *segment) bool {
		speaks := slices.ContainsFunc(pieces, func(p piece) bool { return p.segment == s })
		if !speaks {
			silent = append(silent, s)
		}
		return !speaks
	})
	l.mu.Unlock()
	var err error
	for _, s := range silent {
		err = errors.Join(err, s.remove())
	}
	return err
}

// extend begins another segment if it is time.
func (l *Log) extend() error {
	l.mu.Lock()
	long := l.long
	l.mu.Unlock()
	if !long {
		return nil
	}
	if err := l.checkFloor(); err != nil {
		return err
	}
	return l.beginSegment()
}

// beginSegment makes a segment, to which all is written from then on. The caller holds tending.
func (l *Log) beginSegment() error {
	l.mu.Lock()
	number, small := l.number+1, !l.hadLargeWrite && len(l.segments) < smallSegmentsMax
	l.mu.Unlock()
	// Small writes go on meanwhile.
	s, err := l.openSegment(number, small)
	if err != nil {
		return err
	}
	if err := s.wal.takeRoom(); err != nil {
		return errors.Join(err, s.close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return errors.Join(err, s.close())
	}
	v := *l.view.Load()
	v.pieces = append(slices.Clip(v.pieces), piece{first: v.last + 1, segment: s})
	l.segment, l.segments, l.long = s, append(l.segments, s), false
	if err := l.rewrite(&v, l.base, l.head); err != nil {
		return l.failure.set(fmt.Errorf("begin a segment: %w", err))
	}
	return nil
}
