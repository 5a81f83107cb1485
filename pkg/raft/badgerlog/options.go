package badgerlog

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/conclave-dev/conclave/pkg/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// Options say how a log is opened. The zero value works.
type Options struct {
	// Logger receives events for operators. The default is slog.Default().
	Logger *slog.Logger
	// ClusterID, unless empty, is the cluster that the directory must belong
	// to; another one is an error.
	ClusterID string
	// OnFailure is called at most once, with the error that stopped the log's writes. It
	// runs inside the failing call, so it must return at once and must not call the log.
	OnFailure func(error)
	// OnSave is called after each Save that reached the disk, by the goroutine
	// that saved. It must return at once.
	OnSave func(SaveReport)
	// SpaceReserveBytes is the free space below which the disk counts as full.
	// Default: 242 MiB, which is what Badger may need for itself.
	SpaceReserveBytes int64
	// SpaceMarginBytes sets when the disk counts as low: below the reserve, plus this
	// margin, plus the size of the newest snapshot. The default is 64 MiB.
	SpaceMarginBytes int64
	// LowMemory limits the log to three memtables, all in the newest segment. Older
	// segments are reopened read-only, and unread tables are paged out. Memtables are smaller
	// while writes are small. By default, each segment keeps a memtable.
	LowMemory bool
	// Keys, unless empty, turn encryption on for good. The first key encrypts, and all
	// decrypt. Older files keep their key, or stay plain, until a rewrite: see BeginRewrite.
	Keys []diskkey.Key

	// segmentBytes, in tests, is what a segment holds before another one is begun.
	segmentBytes int64
	// freeBytes, in tests, tells how much of a directory's disk is free.
	freeBytes func(dir string) (int64, error)
	// watermarkTicks, in tests, tell when the watermark is to be synced.
	watermarkTicks <-chan time.Time
	// StartTime, if set, raises the boot number to a floor that grows with time. A directory that is
	// restored from an old copy then still gets a greater number than at any start since the copy.
	StartTime time.Time
	// ForRecovery opens a log that no member will run on, and so accepts a corrupt start counter.
	// The counter stays corrupt, and Boot returns 0.
	ForRecovery bool
}

// SaveReport describes the cost of one Save.
type SaveReport struct {
	// Sync is the time from handing the batch to Badger to its being durable.
	Sync time.Duration
	// Entries and Bytes count what was appended; Bytes are those of the
	// records, without Badger's own overhead.
	Entries int
	Bytes   int
}

// Validate returns an error if an option is invalid.
func (o Options) Validate() error {
	if len(o.ClusterID) > clusterIDBytesMax {
		return fmt.Errorf("badgerlog options: ClusterID is longer than %d bytes", clusterIDBytesMax)
	}
	if o.SpaceReserveBytes < 0 || o.SpaceMarginBytes < 0 {
		return fmt.Errorf("badgerlog options: SpaceReserveBytes %d and SpaceMarginBytes %d must not be negative",
			o.SpaceReserveBytes, o.SpaceMarginBytes)
	}
	return nil
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.OnFailure == nil {
		o.OnFailure = func(error) {}
	}
	if o.OnSave == nil {
		o.OnSave = func(SaveReport) {}
	}
	if o.SpaceReserveBytes == 0 {
		o.SpaceReserveBytes = spaceReserveBytes
	}
	if o.SpaceMarginBytes == 0 {
		o.SpaceMarginBytes = spaceMarginBytes
	}
	if o.segmentBytes == 0 {
		o.segmentBytes = segmentBytes
	}
	if o.freeBytes == nil {
		o.freeBytes = freeBytes
	}
	return o
}

// memTableBytes is the least size of a table in memory, and that of a table on the disk.
// Badger copies a whole table into a file that it maps, which Go can't interrupt: the
// longer that takes, the longer the process stands still when it collects garbage. It
// bounds a transaction to 15 % of the size, which must hold more than a record's value.
// Up to three tables lie in memory while the log is written to at full speed.
const memTableBytes = 4 << 20

// memTableBytesOf returns the size of a member's tables: from size to half as much
// more. Members write the same, so with tables of one size they would all flush and
// merge in the same second, and their cluster would stand still for it. A member's ID
// was drawn at random.
func memTableBytesOf(member raft.MemberID, size int64) int64 {
	return size + int64(uint64(member)%uint64(size/2))
}

// badgerOptions returns how Badger is opened in dir. Whatever isn't set here
// has Badger's default, which is also named where it matters.
func badgerOptions(dir string, logger badger.Logger) badger.Options {
	o := badger.DefaultOptions(dir).WithLogger(logger)

	// Durability. Badger leaves syncing to wal where that can do it.
	o = o.WithSyncWrites(!syncsMapped)
	// There is one writer, so conflicts can't be, and looking for them costs
	// memory for each key written.
	o = o.WithDetectConflicts(false)
	// Only the newest version of a record is ever read. The head gets a new
	// version with each Write; this lets compaction drop the others.
	o = o.WithNumVersionsToKeep(1)
	// Values stay below this threshold, so nothing is
	// written to the value log.
	o = o.WithValueThreshold(valueThresholdBytes)
	// The value log stays empty, and yet a file of twice this size, all hole,
	// is mapped and synced. This is the smallest allowed.
	o = o.WithValueLogFileSize(1 << 20)
	// Verifies each table when it is opened and when it was written: a damaged
	// one is found before it can hide a record. Blocks aren't verified again
	// at each read since the records carry checksums of their own.
	o = o.WithChecksumVerificationMode(options.OnTableRead)

	// A table is built in memory whose pieces grow with the block that is being
	// filled: with the default of 4 KiB, large records leave several hundred MiB
	// of it behind. Records are read in their order, to which large blocks do
	// no harm.
	o = o.WithBlockSize(64 << 10)
	// Memory, most of which an idle node never touches. Two tables wait to be
	// flushed at most, instead of five; the free space that must be kept on
	// the disk for them follows from this number.
	o = o.WithMemTableSize(memTableBytes).WithNumMemtables(2)
	// Commands are often compressed or small; without compression blocks are
	// read from the page cache in place, and no block cache is needed.
	o = o.WithCompression(options.None).WithBlockCacheSize(0)
	// 0 keeps the index of each table in memory. There are few tables.
	o = o.WithIndexCacheSize(0)
	// Process-wide expvar counters, which nobody reads.
	o = o.WithMetricsEnabled(false)

	// A segment has fewer tables than this when the next is begun, so none are merged,
	// unless a member that is restarted often leaves many small ones, or no segment can
	// be begun. Writes wait before more than 32 of them lie around.
	o = o.WithNumLevelZeroTables(24).WithNumLevelZeroTablesStall(32)
	// Two is the smallest number Badger accepts; a log has one busy place.
	o = o.WithNumCompactors(2)
	// The first level would be merged with all of the second, so a small one keeps merges
	// short, though Badger merges a record once more for each level.
	o = o.WithBaseTableSize(memTableBytes).WithBaseLevelSize(4 * memTableBytes)
	return o
}
