package badgerlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// ErrNoSnapshot means that there is no snapshot yet.
var ErrNoSnapshot = errors.New("there is no snapshot")

// ErrSnapshotRunning means that a snapshot is refused because another one is being taken, or
// received. It may be tried again later.
var ErrSnapshotRunning = errors.New("another snapshot is being written")

const (
	snapshotSuffix = ".snap"
	receivedSuffix = ".received"
)

func (l *Log) snapshotPath(meta raft.SnapshotMeta, suffix string) string {
	return filepath.Join(l.dir, snapshotDirectory, fmt.Sprintf("%020d-%020d%s", meta.Term, meta.Index, suffix))
}

// SaveSnapshot stores the output of write as the snapshot that meta describes, then compacts
// the log up to the previous snapshot. It returns the log's first remaining index. If Save
// has installed a newer snapshot meanwhile, this one is dropped without an error. A failure
// to write the file leaves the log unchanged. A failure to compact stops the log.
func (l *Log) SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (first raft.Index, err error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.leave()
	if !l.snapshotting.TryLock() {
		return 0, ErrSnapshotRunning
	}
	defer l.snapshotting.Unlock()
	start := time.Now()
	chain, installs, err := l.beginSnapshot(meta)
	if err != nil {
		return 0, fmt.Errorf("take snapshot: %w", err)
	}
	meta.ChainHash = chain
	size, err := l.writeSnapshot(meta, snapshotSuffix, write)
	if err != nil {
		return 0, fmt.Errorf("take snapshot at %d: %w", meta.Index, err)
	}
	if err := l.compact(meta, installs); err != nil {
		return 0, err
	}
	l.removeReplaced()
	l.snapshotBytes.Store(size)
	l.stats.snapshot(time.Since(start), size)
	return l.view.Load().base + 1, nil
}

// beginSnapshot returns the chain hash of the log at a snapshot that is about
// to be taken, and how many were installed before.
func (l *Log) beginSnapshot(meta raft.SnapshotMeta) (chain, installs uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return 0, 0, err
	}
	v := l.view.Load()
	if meta.Index <= l.base.newest().Index || meta.Index <= v.base || meta.Index > v.last {
		return 0, 0, fmt.Errorf("a snapshot at %d doesn't lie between the newest one at %d and the end of the log at %d",
			meta.Index, l.base.newest().Index, v.last)
	}
	if term := v.term(meta.Index); term != meta.Term {
		return 0, 0, fmt.Errorf("a snapshot at %d of term %d, where the log has term %d", meta.Index, meta.Term, term)
	}
	return v.chain(meta.Index), l.installs, nil
}

// writeSnapshot makes a whole and durable snapshot file.
func (l *Log) writeSnapshot(meta raft.SnapshotMeta, suffix string, write func(io.Writer) error) (size int64, err error) {
	path := l.snapshotPath(meta, suffix)
	w, err := createSnapshot(path+temporary, l.identity.ClusterID, l.keyring(), meta, l.mayGoOn)
	if err != nil {
		return 0, err
	}
	defer func() {
		w.abandon()
		if err == nil && suffix == snapshotSuffix {
			l.olderBytes.Store(l.snapshotBytes.Load())
		}
		l.writtenBytes.Add(-int64(w.bytes))
	}()
	w.wrote = func(bytes int) bool {
		l.writtenBytes.Add(int64(bytes))
		_, tight := l.Headroom()
		return tight
	}
	if err := write(w); err != nil {
		return 0, err
	}
	size, err = w.finish()
	if err != nil {
		return 0, err
	}
	if suffix == receivedSuffix {
		// What came over the network is read back before it may count.
		if _, _, err := verifySnapshot(path+temporary, l.identity.ClusterID, l.keyring()); err != nil {
			return 0, err
		}
	}
	return size, moveFile(path+temporary, path)
}

// compact makes a snapshot whose file is durable count, and moves the base of
// the log to the snapshot before it. If another log was installed since the
// snapshot was begun, it is no state of this log and is dropped.
func (l *Log) compact(meta raft.SnapshotMeta, installs uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return err
	}
	if l.installs != installs {
		return nil
	}
	next := base{at: l.base.at, snapshots: []raft.SnapshotMeta{meta}}
	if older := l.base.newest(); older.Index != 0 {
		next.at = older
		next.snapshots = []raft.SnapshotMeta{older, meta}
	}
	l.view.Load().bury(l.base.at.Index+1, next.at.Index)
	l.long = l.long || l.bytes >= l.options.segmentBytes/snapshotShare
	if err := l.rewrite(l.view.Load(), next, l.head); err != nil {
		return l.failure.set(fmt.Errorf("compact to %d: %w", next.at.Index, err))
	}
	return nil
}

// install saves a write that replaces the log by a received snapshot.
func (l *Log) install(w *raft.Write) error {
	meta, err := l.receivedSnapshot(w)
	if err != nil {
		return err
	}
	if err := l.moveReceived(meta); err != nil {
		return err
	}
	next := base{at: meta, snapshots: []raft.SnapshotMeta{meta}}
	if meta.Index <= max(l.base.at.Index, l.head.hard.Commit) {
		// Only a forked log loses committed entries. It may share none with the new log.
		if err := l.lowerWatermark(position{}); err != nil {
			return err
		}
	}
	if !next.position().covers(l.head.end) {
		// A crash must find the watermark in both logs, the old and the new.
		if err := l.lowerWatermark(l.base.position()); err != nil {
			return err
		}
	}
	l.installs++
	l.view.Load().bury(l.base.at.Index+1, l.head.end.index)
	if err := l.rebase(next, head{hard: w.HardState, end: next.position()}); err != nil {
		return err
	}
	return l.raiseWatermark()
}

// adopt saves a write that puts a received snapshot in the place of all others and
// leaves the log after it.
func (l *Log) adopt(w *raft.Write) error {
	meta, err := l.receivedSnapshot(w)
	if err != nil {
		return err
	}
	v := l.view.Load()
	if meta.Index < v.base || meta.Index > v.last || v.term(meta.Index) != meta.Term {
		return fmt.Errorf("a snapshot at %d of term %d can't be adopted by a log from %d to %d", meta.Index, meta.Term, v.base, v.last)
	}
	if v.chain(meta.Index) != meta.ChainHash {
		return damaged("the snapshot at %d is of another log: the chain hash differs", meta.Index)
	}
	if err := l.moveReceived(meta); err != nil {
		return err
	}
	l.installs++
	l.view.Load().bury(l.base.at.Index+1, meta.Index)
	next := base{at: meta, snapshots: []raft.SnapshotMeta{meta}}
	if err := l.rebase(next, head{hard: w.HardState, end: l.head.end}); err != nil {
		return err
	}
	return l.raiseWatermark()
}

// receivedSnapshot returns what the file of a received snapshot says of itself.
func (l *Log) receivedSnapshot(w *raft.Write) (raft.SnapshotMeta, error) {
	if w.TruncateFrom != 0 || len(w.Entries) > 0 {
		return raft.SnapshotMeta{}, errors.New("a write with a snapshot and entries")
	}
	r, err := openSnapshot(l.snapshotPath(*w.Snapshot, receivedSuffix), l.identity.ClusterID, l.keyring())
	if err != nil {
		return raft.SnapshotMeta{}, fmt.Errorf("the snapshot at %d was not received: %w", w.Snapshot.Index, err)
	}
	info, err := r.file.Stat()
	if err := errors.Join(err, r.Close()); err != nil {
		return raft.SnapshotMeta{}, err
	}
	l.snapshotBytes.Store(info.Size())
	l.olderBytes.Store(0)
	return r.meta, nil
}

// moveReceived gives a received snapshot the name of one that counts.
func (l *Log) moveReceived(meta raft.SnapshotMeta) error {
	return moveFile(l.snapshotPath(meta, receivedSuffix), l.snapshotPath(meta, snapshotSuffix))
}

// rebase moves the base and the head in one batch, then removes the snapshot
// files that don't count any more.
func (l *Log) rebase(next base, h head) error {
	if err := l.rewrite(l.view.Load(), next, h); err != nil {
		return err
	}
	l.removeSnapshots(snapshotSuffix)
	return nil
}

// rewrite writes the base and the head to the newest segment of a view.
func (l *Log) rewrite(v *view, next base, h head) error {
	value, err := next.encode()
	if err != nil {
		return err
	}
	v = v.rebased(next, h.end.index)
	b := l.newBatch()
	defer b.txn.Discard()
	if err := b.set(baseKey, value); err != nil {
		return err
	}
	if err := b.set(firstKey, encodeFirst(v.newest().first)); err != nil {
		return err
	}
	if err := b.set(headKey, h.encode()); err != nil {
		return err
	}
	if err := b.sweep(l.graves, int(b.count)); err != nil {
		return err
	}
	if _, err := l.commit(b); err != nil {
		return err
	}
	l.base, l.head = next, h
	l.publish(v)
	return nil
}

// OpenSnapshot opens the newest snapshot, or returns ErrNoSnapshot. The reader verifies the
// data, and stays usable until it is closed, whatever happens to the log.
func (l *Log) OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error) {
	if err := l.enter(); err != nil {
		return raft.SnapshotMeta{}, nil, err
	}
	defer l.leave()
	return l.openNewest()
}

// openNewest is OpenSnapshot for those who have entered already: who enters twice
// waits for a Close that waits for him.
func (l *Log) openNewest() (raft.SnapshotMeta, io.ReadCloser, error) {
	l.readers.Add(1)
	release := sync.OnceFunc(func() { l.readers.Add(-1) })
	r, err := l.findNewest()
	if err != nil {
		release()
		return raft.SnapshotMeta{}, nil, err
	}
	return r.meta, heldSnapshot{r, release}, nil
}

// heldSnapshot is a snapshot whose file stays whole until it is closed.
type heldSnapshot struct {
	*snapshotReader
	release func()
}

// Close releases the file.
func (s heldSnapshot) Close() error {
	defer s.release()
	return s.snapshotReader.Close()
}

func (l *Log) findNewest() (r *snapshotReader, err error) {
	// A snapshot that is replaced right now may be gone from the disk before
	// it is opened; the next look finds the newer one.
	for range 3 {
		snapshots := l.view.Load().snapshots
		if len(snapshots) == 0 {
			return nil, ErrNoSnapshot
		}
		r, err = openSnapshot(l.snapshotPath(snapshots[len(snapshots)-1], snapshotSuffix), l.identity.ClusterID, l.keyring())
		if err == nil {
			return r, nil
		}
		if !errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	return nil, fmt.Errorf("open snapshot: %w", err)
}

// ReceiveSnapshot stores a snapshot that a leader streams. r must return an error, not
// io.EOF, if the stream is cut short. The snapshot has no effect until Save installs it. The
// log keeps the last maxReceived snapshots, so a new one doesn't evict one that is about to
// be installed. Close waits for a running Read of r.
func (l *Log) ReceiveSnapshot(ctx context.Context, meta raft.SnapshotMeta, r io.Reader) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.leave()
	if !l.receiving.TryLock() {
		return ErrSnapshotRunning
	}
	defer l.receiving.Unlock()
	if meta.Index == 0 {
		return errors.New("receive snapshot: it has no index")
	}
	_, err := l.writeSnapshot(meta, receivedSuffix, func(w io.Writer) error {
		_, err := io.CopyBuffer(w, contextReader{ctx, r}, make([]byte, chunkBytes))
		return err
	})
	if err != nil {
		return fmt.Errorf("receive snapshot at %d: %w", meta.Index, err)
	}
	l.pruneReceived(l.snapshotPath(meta, receivedSuffix))
	l.stats.received()
	return nil
}

// maxReceived is how many received snapshots wait to be installed at a time. Most
// of them never are, because they came too late to say anything new.
const maxReceived = 4

// pruneReceived notes that a received snapshot has arrived, and removes all but the
// last ones. What counts is when they came: the leader of a later term may send an
// older snapshot than the one before it did.
func (l *Log) pruneReceived(arrived string) {
	l.arrived = slices.DeleteFunc(l.arrived, func(name string) bool { return name == arrived })
	l.arrived = append(l.arrived, arrived)
	for len(l.arrived) > maxReceived {
		if err := os.Remove(l.arrived[0]); !errors.Is(err, os.ErrNotExist) { // it may be installed
			l.warnOfRemoval(err)
		}
		l.arrived = l.arrived[1:]
	}
}

// contextReader ends a stream when nobody waits for it any more.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := context.Cause(c.ctx); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// loadSnapshots looks at the snapshot files once the records are known. The
// newest must be whole. If it isn't, the one before it takes its place: the log
// still holds everything after that one.
func (l *Log) loadSnapshots() error {
	for len(l.base.snapshots) > 0 {
		newest := l.base.newest()
		meta, size, err := verifySnapshot(l.snapshotPath(newest, snapshotSuffix), l.identity.ClusterID, l.keyring())
		l.snapshotBytes.Store(size)
		if err == nil && meta.ChainHash != newest.ChainHash {
			err = damaged("it is not the one that was written")
		}
		if err == nil {
			break
		}
		if !errors.Is(err, ErrDamaged) && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		l.base.snapshots = l.base.snapshots[:len(l.base.snapshots)-1]
		// Without an older one, only a complete log can make up for it.
		if len(l.base.snapshots) == 0 && l.base.at.Index > 0 {
			return damaged("the only snapshot can't be used: %v", err)
		}
		l.options.Logger.Error("the newest snapshot is unusable; using the previous one",
			"index", newest.Index, "error", err)
	}
	v := *l.view.Load()
	v.snapshots = l.base.snapshots
	l.publish(&v)
	l.removeSnapshots(snapshotSuffix, receivedSuffix, temporary)
	return nil
}

// removeSnapshots removes the files with the given suffixes that no record
// names.
func (l *Log) removeSnapshots(suffixes ...string) {
	paths, err := l.unnamedSnapshots(suffixes...)
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	l.warnOfRemoval(err)
}

// unnamedSnapshots returns the paths of those files.
func (l *Log) unnamedSnapshots(suffixes ...string) (paths []string, err error) {
	dir := filepath.Join(l.dir, snapshotDirectory)
	var keep []string
	for _, meta := range l.view.Load().snapshots {
		keep = append(keep, filepath.Base(l.snapshotPath(meta, snapshotSuffix)))
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		named := slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(f.Name(), s) })
		if named && !slices.Contains(keep, f.Name()) {
			paths = append(paths, filepath.Join(dir, f.Name()))
		}
	}
	return paths, err
}

// removeReplaced removes the snapshots that others have replaced. The kernel takes 60 ms to
// free 128 MiB, for which the log had better not wait. So it only waits until they have
// names under which nobody looks for them.
func (l *Log) removeReplaced() {
	l.mu.Lock()
	paths, err := l.unnamedSnapshots(snapshotSuffix)
	for n, path := range paths {
		paths[n] += temporary
		err = errors.Join(err, os.Rename(path, paths[n]))
	}
	l.mu.Unlock()
	for _, path := range paths {
		// Only who opened it before it lost its name can still read it.
		if l.readers.Load() == 0 {
			err = errors.Join(err, shrink(path))
		}
		err = errors.Join(err, os.Remove(path))
	}
	l.warnOfRemoval(errors.Join(err, l.removeOutdated()))
}

// warnOfRemoval tells of files that can't be removed. They stay until the next
// time; they cost space and are never read.
func (l *Log) warnOfRemoval(err error) {
	if err != nil {
		l.options.Logger.Warn("old snapshots can't be removed", "error", err)
	}
}
