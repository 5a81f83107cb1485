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

// A snapshot takes effect when the base record, which also says where the log starts, lists its file. The member
// either takes a snapshot itself (SaveSnapshot), or receives one (ReceiveSnapshot) that a later Save puts into
// effect.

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
//
// A snapshot at the newest one's index is accepted only if that file can't be read. It then replaces the file.
func (l *Log) SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (first raft.Index, err error) {
	if err := l.beginCall(); err != nil {
		return 0, err
	}
	defer l.endCall()
	if !l.snapshotMu.TryLock() {
		return 0, ErrSnapshotRunning
	}
	defer l.snapshotMu.Unlock()
	if newest, installs := l.newestSnapshot(); newest.Index != 0 && isSameEntry(meta, newest) {
		if err := l.replaceUnreadable(newest, installs, write); err != nil {
			return 0, fmt.Errorf("replace the snapshot at %d: %w", meta.Index, err)
		}
		return l.view.Load().base + 1, nil
	}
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
	l.newestSnapshotBytes.Store(size)
	l.stats.recordSnapshot(time.Since(start), size)
	return l.view.Load().base + 1, nil
}

// beginSnapshot checks meta against the log. It returns the chain hash at meta.Index, and the current value of
// l.installs for compact.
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

// writeSnapshot writes a snapshot file atomically and durably, and returns its size.
func (l *Log) writeSnapshot(
	meta raft.SnapshotMeta, suffix string, write func(io.Writer) error,
) (size int64, err error) {
	path := l.snapshotPath(meta, suffix)
	w, err := createSnapshot(path+tempSuffix, l.identity.ClusterID, l.keyring(), meta, l.checkSnapshotAbort)
	if err != nil {
		return 0, err
	}
	// olderSnapshotBytes and partialSnapshotBytes let Space compute how much disk space the next snapshot still needs.
	defer func() {
		w.abandon()
		if err == nil && suffix == snapshotSuffix {
			l.olderSnapshotBytes.Store(l.newestSnapshotBytes.Load())
		}
		l.partialSnapshotBytes.Add(-int64(w.bytes))
	}()
	// While disk space is tight, the writer syncs less often to finish sooner.
	w.onChunk = func(bytes int) bool {
		l.partialSnapshotBytes.Add(int64(bytes))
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
		// Read a received snapshot back and verify it before it can be installed.
		if _, _, err := verifySnapshot(path+tempSuffix, l.identity.ClusterID, l.keyring()); err != nil {
			return 0, err
		}
	}
	return size, moveFile(path+tempSuffix, path)
}

// compact adds a snapshot, whose file is durable, to the base record, and moves the log's base to the previous
// snapshot. It does nothing if Save has installed or adopted a snapshot since beginSnapshot, because the new
// snapshot then describes a replaced state.
func (l *Log) compact(meta raft.SnapshotMeta, installsAtStart uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return err
	}
	if l.installs != installsAtStart {
		return nil
	}
	// Keep the previous snapshot and the entries after it, as a fallback if the new file becomes corrupt.
	next := base{at: l.base.at, snapshots: []raft.SnapshotMeta{meta}}
	if older := l.base.newest(); older.Index != 0 {
		next.at = older
		next.snapshots = []raft.SnapshotMeta{older, meta}
	}
	l.view.Load().markObsolete(l.base.at.Index+1, next.at.Index)
	// Start a new segment early. The entries up to this snapshot become obsolete together, and their segment can
	// then be removed as a whole.
	if l.active.bytes >= l.options.segmentBytes/snapshotRotationDivisor {
		l.needsRotation = true
	}
	if err := l.writeBounds(l.view.Load(), next, l.head); err != nil {
		return l.failure.set(fmt.Errorf("compact to %d: %w", next.at.Index, err))
	}
	return nil
}

// install saves a write that replaces the log by a received snapshot. Where needed, it first lowers the
// watermark, which records the log's acknowledged end. Otherwise Open could report lost entries after a crash.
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
		// Committed entries are only replaced if this log has forked from the cluster's. The old and new logs
		// may then share no entry, so reset the watermark's position.
		if err := l.lowerWatermark(position{}); err != nil {
			return err
		}
	}
	if !next.position().isUpToDate(l.head.end) {
		// The new log is less up to date than the old one. A crash may leave either log, so lower the watermark
		// to a position that both have reached.
		if err := l.lowerWatermark(l.base.position()); err != nil {
			return err
		}
	}
	l.installs++
	l.view.Load().markObsolete(l.base.at.Index+1, l.head.end.index)
	if err := l.rebase(next, head{hard: w.HardState, end: next.position()}); err != nil {
		return err
	}
	return l.raiseWatermark()
}

// adopt saves a write that replaces all snapshots with a received snapshot, and keeps the entries after it.
func (l *Log) adopt(w *raft.Write) error {
	meta, err := l.receivedSnapshot(w)
	if err != nil {
		return err
	}
	v := l.view.Load()
	if meta.Index < v.base || meta.Index > v.last || v.term(meta.Index) != meta.Term {
		return fmt.Errorf("a snapshot at %d of term %d can't be adopted by a log from %d to %d",
			meta.Index, meta.Term, v.base, v.last)
	}
	if v.chain(meta.Index) != meta.ChainHash {
		return corruptf("the snapshot at %d is of another log: the chain hash differs", meta.Index)
	}
	if err := l.moveReceived(meta); err != nil {
		return err
	}
	l.installs++
	l.view.Load().markObsolete(l.base.at.Index+1, meta.Index)
	next := base{at: meta, snapshots: []raft.SnapshotMeta{meta}}
	if err := l.rebase(next, head{hard: w.HardState, end: l.head.end}); err != nil {
		return err
	}
	return l.raiseWatermark()
}

// receivedSnapshot returns the metadata from the file of w's received snapshot, and records the file's size.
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
	l.newestSnapshotBytes.Store(info.Size())
	l.olderSnapshotBytes.Store(0)
	return r.meta, nil
}

// moveReceived renames a received snapshot's file to the name of an installed snapshot.
func (l *Log) moveReceived(meta raft.SnapshotMeta) error {
	return moveFile(l.snapshotPath(meta, receivedSuffix), l.snapshotPath(meta, snapshotSuffix))
}

// rebase writes the base and the head in one batch, then removes the snapshot files that the base no longer
// lists.
func (l *Log) rebase(next base, h head) error {
	if err := l.writeBounds(l.view.Load(), next, h); err != nil {
		return err
	}
	l.removeSnapshots(snapshotSuffix)
	return nil
}

// writeBounds commits the base, first-index and head records to the newest segment in one batch. It then
// publishes v with the new bounds.
func (l *Log) writeBounds(v *view, next base, h head) error {
	value, err := next.encode()
	if err != nil {
		return err
	}
	v = v.withBase(next, h.end.index)
	b := l.newBatch()
	defer b.txn.Discard()
	if err := b.set(baseKey, value); err != nil {
		return err
	}
	if err := b.set(firstKey, encodeFirstIndex(v.newest().first)); err != nil {
		return err
	}
	if err := b.set(headKey, h.encode()); err != nil {
		return err
	}
	if err := b.sweep(l.active.obsolete, int(b.count)); err != nil {
		return err
	}
	if _, err := l.commit(b); err != nil {
		return err
	}
	l.base = next
	l.head = h
	l.publish(v)
	return nil
}

// OpenSnapshot opens the newest snapshot, or returns ErrNoSnapshot. The reader verifies the
// data, and stays usable until it is closed, whatever happens to the log.
func (l *Log) OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error) {
	if err := l.beginCall(); err != nil {
		return raft.SnapshotMeta{}, nil, err
	}
	defer l.endCall()
	return l.openNewest()
}

// openNewest is OpenSnapshot for callers that have already called beginCall. A nested beginCall would deadlock
// with a waiting Close.
func (l *Log) openNewest() (raft.SnapshotMeta, io.ReadCloser, error) {
	// Count the reader before opening the file, so that removeReplaced can't truncate it in between.
	l.snapshotReaders.Add(1)
	release := sync.OnceFunc(func() { l.snapshotReaders.Add(-1) })
	r, err := l.openNewestFile()
	if err != nil {
		release()
		return raft.SnapshotMeta{}, nil, err
	}
	return r.meta, pinnedSnapshot{r, release}, nil
}

// pinnedSnapshot is a snapshot reader that keeps removeReplaced from truncating its file until Close.
type pinnedSnapshot struct {
	*snapshotReader
	release func()
}

// Close releases the file.
func (s pinnedSnapshot) Close() error {
	defer s.release()
	return s.snapshotReader.Close()
}

// openNewestFile opens the newest snapshot's file, without protecting it from truncation.
func (l *Log) openNewestFile() (r *snapshotReader, err error) {
	// A concurrent snapshot may replace the file before it is opened. A retry finds the newer file.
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
// log keeps the last maxReceived snapshots, so a new snapshot doesn't evict a snapshot that is about to
// be installed. Close waits for a running Read of r.
func (l *Log) ReceiveSnapshot(ctx context.Context, meta raft.SnapshotMeta, r io.Reader) error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	if !l.receiveMu.TryLock() {
		return ErrSnapshotRunning
	}
	defer l.receiveMu.Unlock()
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
	l.stats.recordReceived()
	return nil
}

// maxReceived is the number of received snapshots that may await installation. Most are never installed, because
// they were outdated on arrival.
const maxReceived = 4

// pruneReceived records a received snapshot's path, and removes all but the last maxReceived files. It goes by
// arrival instead of index, because a new leader may send an older snapshot than its predecessor did.
func (l *Log) pruneReceived(path string) {
	l.receivedPaths = slices.DeleteFunc(l.receivedPaths, func(name string) bool { return name == path })
	l.receivedPaths = append(l.receivedPaths, path)
	for len(l.receivedPaths) > maxReceived {
		if err := os.Remove(l.receivedPaths[0]); !errors.Is(err, os.ErrNotExist) { // An installed snapshot was renamed.
			l.logRemovalError(err)
		}
		l.receivedPaths = l.receivedPaths[1:]
	}
}

// contextReader is a reader that fails once its context is done.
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

// loadSnapshots verifies the newest snapshot in the base record, and removes unreferenced files. If that
// snapshot is corrupt or missing, it falls back to the previous one, after which the log still has all entries.
func (l *Log) loadSnapshots() error {
	for len(l.base.snapshots) > 0 {
		newest := l.base.newest()
		meta, size, err := verifySnapshot(l.snapshotPath(newest, snapshotSuffix), l.identity.ClusterID, l.keyring())
		l.newestSnapshotBytes.Store(size)
		if err == nil && meta.ChainHash != newest.ChainHash {
			err = corruptf("it is not the one that was written")
		}
		if err == nil {
			break
		}
		if !errors.Is(err, ErrDamaged) && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		l.base.snapshots = l.base.snapshots[:len(l.base.snapshots)-1]
		// Without any snapshot, the state can only be rebuilt from a log that was never compacted.
		if len(l.base.snapshots) == 0 && l.base.at.Index > 0 {
			return corruptf("the only snapshot can't be used: %v", err)
		}
		l.options.Logger.Error("the newest snapshot is unusable; using the previous one",
			"index", newest.Index, "error", err)
	}
	v := *l.view.Load()
	v.snapshots = l.base.snapshots
	l.publish(&v)
	l.removeSnapshots(snapshotSuffix, receivedSuffix, tempSuffix)
	return nil
}

// removeSnapshots removes the files that unreferencedSnapshots returns.
func (l *Log) removeSnapshots(suffixes ...string) {
	paths, err := l.unreferencedSnapshots(suffixes...)
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	l.logRemovalError(err)
}

// unreferencedSnapshots returns the paths of the snapshot files that have one of the suffixes and aren't in the
// current view.
func (l *Log) unreferencedSnapshots(suffixes ...string) (paths []string, err error) {
	dir := filepath.Join(l.dir, snapshotDirectory)
	var keep []string
	for _, meta := range l.view.Load().snapshots {
		keep = append(keep, filepath.Base(l.snapshotPath(meta, snapshotSuffix)))
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		hasSuffix := slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(f.Name(), s) })
		if hasSuffix && !slices.Contains(keep, f.Name()) {
			paths = append(paths, filepath.Join(dir, f.Name()))
		}
	}
	return paths, err
}

// removeReplaced removes superseded snapshots. Unlike removeSnapshots, it renames them under mu and deletes them
// afterwards. The kernel takes 60 ms to free 128 MiB, and writes shouldn't wait for that.
func (l *Log) removeReplaced() {
	l.mu.Lock()
	paths, err := l.unreferencedSnapshots(snapshotSuffix)
	for n, path := range paths {
		paths[n] += tempSuffix
		err = errors.Join(err, os.Rename(path, paths[n]))
	}
	l.mu.Unlock()
	for _, path := range paths {
		// Truncation would break a reader that opened the file before the rename. No new reader can find it.
		if l.snapshotReaders.Load() == 0 {
			err = errors.Join(err, truncateGradually(path))
		}
		err = errors.Join(err, os.Remove(path))
	}
	l.logRemovalError(errors.Join(err, l.removeOutdatedReceived()))
}

// logRemovalError logs err unless it is nil. A file that couldn't be removed only wastes space until the next
// attempt.
func (l *Log) logRemovalError(err error) {
	if err != nil {
		l.options.Logger.Warn("old snapshots can't be removed", "error", err)
	}
}
