package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Log is a member's durable storage. It implements replica.Storage. Only one goroutine may
// call Save; all other methods are safe for concurrent use.
type Log struct {
	dir      string
	identity Identity
	options  Options
	failure  *failure
	lock     *os.File
	mark     *watermarkFile
	// badgerOptions makes the options of each segment.
	badgerOptions func(dir string, logger badger.Logger) badger.Options
	// keys is replaced while mu is held.
	keys atomic.Pointer[keyring]
	// boot is the number of this start.
	boot uint64
	// state is what was found at open.
	state raft.State

	// gate is held for reading by every call that uses db or files, and for
	// writing by Close, which thereby waits for them.
	gate      sync.RWMutex
	closed    bool
	closing   chan struct{}
	closeOnce sync.Once
	// background counts the goroutines that end when closing is closed.
	background sync.WaitGroup
	closeErr   error

	// forkMu serializes changes to the fork backups.
	forkMu sync.Mutex

	// mu serializes what changes Badger; it guards the fields below.
	mu sync.Mutex
	// The newest segment, to which all is written.
	*segment
	// segments are all that are open, the newest last; some may be left behind, and wait
	// to be removed. long tells that it is time for another one.
	segments []*segment
	long     bool
	head     head
	base     base
	chain    *chainer
	// installs counts the logs that Save replaced by a snapshot.
	installs uint64
	// faulty tells that the log ends before the watermark, which is frozen
	// until the log has caught up with it.
	faulty bool
	// promised is the end of the log as the head record tells it at open.
	promised position

	// view and dead are replaced while mu is held, after the batch is durable;
	// dead is the number of entries in all graves.
	view atomic.Pointer[view]
	dead atomic.Uint64
	// tend tells the keeper of segments that there is something to do.
	tend chan struct{}
	// afterReads calls tendSoon once reads have ended, so that an idle log pages their tables out.
	afterReads *time.Timer
	// tending is held while segments are added, reopened or removed.
	tending sync.Mutex
	// durableUse holds the fingerprints in use when KeyUse last synced. tending guards it.
	durableUse []string

	// space is what Space told last, snapshotBytes the size of the newest
	// snapshot.
	space         atomic.Uint32
	snapshotBytes atomic.Int64
	// olderBytes is the size of the snapshot before the newest, 0 if unknown.
	olderBytes atomic.Int64
	// writtenBytes counts the unfinished snapshot files. For headroom, see Headroom.
	writtenBytes atomic.Int64
	headroom     atomic.Int64

	// snapshotting and receiving are held while a snapshot file is written.
	snapshotting sync.Mutex
	receiving    sync.Mutex
	// readers counts the snapshots that are open.
	readers atomic.Int64
	// arrived holds the files of received snapshots in the order in which they came,
	// guarded by receiving.
	arrived []string

	stats counters
}

// State returns what the log held when it was opened, for raft.New. It doesn't
// follow later writes.
func (l *Log) State() raft.State { return l.state }

// Identity returns the identity of the log's member.
func (l *Log) Identity() Identity { return l.identity }

// Boot returns the number of this start of the member. It is greater than every earlier
// start's, and Open has made it durable.
func (l *Log) Boot() uint64 { return l.boot }

// publish makes a batch that became durable visible to readers.
func (l *Log) publish(v *view) {
	l.view.Store(v)
	var dead uint64
	for _, p := range v.pieces {
		dead += p.graves.count()
	}
	l.dead.Store(dead)
	if l.long || len(v.pieces) < len(l.segments) {
		l.tendSoon()
	}
}

// tendSoon wakes the goroutine that tends the segments.
func (l *Log) tendSoon() {
	select {
	case l.tend <- struct{}{}:
	default:
	}
}

// enter begins a call; leave must follow unless it returns an error.
func (l *Log) enter() error {
	l.gate.RLock()
	if l.closed {
		l.gate.RUnlock()
		return ErrClosed
	}
	return nil
}

func (l *Log) leave() { l.gate.RUnlock() }

// closeAfterFailure bounds how long Close waits for Badger once it has failed:
// Badger tries to flush its tables forever on a disk that refuses.
const closeAfterFailure = 5 * time.Second

// errStillOpen says that Badger may still write into its directory.
var errStillOpen = errors.New("badger did not close")

// Close abandons snapshots that are being written, waits for all other calls, and unlocks
// the directory. If the log has failed, Close releases what it can and returns that failure.
// Later calls return the first call's result.
func (l *Log) Close() error {
	l.closeOnce.Do(func() {
		close(l.closing)
		l.background.Wait()
		l.gate.Lock()
		defer l.gate.Unlock()
		l.closed = true
		l.afterReads.Stop()
		err := l.closeBadger()
		if failed := l.failure.get(); failed != nil {
			err = failed
		} else if err == nil {
			err = l.mark.sync()
		}
		closeErr := l.mark.close()
		if err == nil {
			err = closeErr
		}
		unlockErr := l.lock.Close()
		if err == nil {
			err = unlockErr
		}
		if err != nil {
			l.closeErr = fmt.Errorf("close log %s: %w", l.dir, err)
		}
	})
	return l.closeErr
}

// closeBadger closes all segments, or gives up on a Badger that failed.
func (l *Log) closeBadger() error {
	done := make(chan error, 1)
	go func() {
		var err error
		for _, s := range l.segments {
			err = errors.Join(err, s.close())
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-l.failure.done:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(closeAfterFailure):
		return fmt.Errorf("%w within %v", errStillOpen, closeAfterFailure)
	}
}
