package badgerlog_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	oldKey, newKey = diskkey.Key{1}, diskkey.Key{2}
	marker         = []byte("marker-hunter2")
)

func withKeys(keys ...diskkey.Key) badgerlog.Options {
	return badgerlog.Options{Logger: quiet(), Keys: keys}
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openKeyed(t testing.TB, dir string, keys ...diskkey.Key) *badgerlog.Log {
	t.Helper()
	l, err := badgerlog.Open(dir, withKeys(keys...))
	noError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// saveMarked saves entry i with the marker, and a snapshot at i if asked.
func saveMarked(t *testing.T, l *badgerlog.Log, i raft.Index, snapshot bool) {
	t.Helper()
	noError(t, l.Save(&raft.Write{
		HardState: raft.HardState{Term: 1},
		Entries:   []raft.Entry{{Index: i, Term: 1, Kind: raft.EntryCommand, Data: marker}},
	}))
	if snapshot {
		_, err := l.SaveSnapshot(raft.SnapshotMeta{Index: i, Term: 1}, func(w io.Writer) error {
			_, err := w.Write(bytes.Repeat(marker, 30_000))
			return err
		})
		noError(t, err)
	}
}

// hashFiles returns the hash of every file, and the files that hold the marker.
func hashFiles(t *testing.T, dir string) (sums map[string][32]byte, marked []string) {
	t.Helper()
	sums = map[string][32]byte{}
	noError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if sums[path] = sha256.Sum256(data); bytes.Contains(data, marker) {
			marked = append(marked, path)
		}
		return err
	}))
	return sums, marked
}

func wantKeyUse(t *testing.T, l *badgerlog.Log, fingerprints ...string) badgerlog.KeyUse {
	t.Helper()
	use, err := l.KeyUse()
	if slices.Sort(fingerprints); err != nil || !slices.Equal(use.Fingerprints, fingerprints) {
		t.Fatalf("keys in use: %v, %v; want %v", use.Fingerprints, err, fingerprints)
	}
	return use
}

func rewriteAt(t *testing.T, l *badgerlog.Log, i raft.Index) {
	t.Helper()
	begun, err := l.BeginRewrite()
	noError(t, err)
	saveMarked(t, l, i, true)
	if l.Rewritten(begun, i) == nil {
		t.Error("the rewrite counts as complete before the trim")
	}
	_, err = l.Trim()
	noError(t, errors.Join(err, l.Rewritten(begun, i)))
}

func TestAnEncryptedLogIsAStorage(t *testing.T) {
	tier.Long(t)
	rafttest.TestStorage(t, func(t *testing.T) rafttest.StorageDisk {
		return &directory{t: t, path: formatted(t), options: withKeys(oldKey)}
	})
}

func TestARewriteEncryptsAPlainLogAndRotatesItsKey(t *testing.T) {
	dir := formatted(t)
	format := func() string {
		data, err := os.ReadFile(filepath.Join(dir, "identity"))
		noError(t, err)
		line, _, _ := strings.Cut(string(data), "\n")
		return line[len(line)-1:]
	}
	l := openKeyed(t, dir)
	saveMarked(t, l, 1, true)
	saveMarked(t, l, 2, false)
	noError(t, l.Close())
	if _, marked := hashFiles(t, dir); len(marked) != 2 || format() != "3" {
		t.Fatalf("a plain directory has format %s and the marker in %v", format(), marked)
	}

	l = openKeyed(t, dir, oldKey)
	wantKeyUse(t, l, badgerlog.Plain, oldKey.Fingerprint())
	rewriteAt(t, l, 3)
	wantKeyUse(t, l, oldKey.Fingerprint())
	saveMarked(t, l, 4, false)
	if _, marked := hashFiles(t, dir); len(marked) != 0 || format() != "4" {
		t.Errorf("an encrypted directory has format %s and the marker in %v", format(), marked)
	}

	noError(t, l.SetKeys([]diskkey.Key{newKey})) // The log keeps the old key.
	saveMarked(t, l, 5, false)
	wantKeyUse(t, l, oldKey.Fingerprint(), newKey.Fingerprint())
	if entries, err := l.Entries(4, 6, 1<<20); err != nil || len(entries) != 2 || !bytes.Equal(entries[0].Data, marker) {
		t.Errorf("entries under two keys: %v, %v", entries, err)
	}
	_, err := l.Verify(t.Context())
	noError(t, err)
	rewriteAt(t, l, 6)
	noError(t, l.Close())
	if state := openKeyed(t, dir, newKey).State(); state.Last != 6 || state.Faulty {
		t.Errorf("with the new key alone: %+v", state)
	}
}

func TestAMissingKeyChangesNoByteAndIsNoDamage(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir, oldKey)
	saveMarked(t, l, 1, true)
	saveMarked(t, l, 2, false)
	noError(t, l.SetKeys([]diskkey.Key{newKey, oldKey}))
	saveMarked(t, l, 3, false)
	crashed := &directory{t: t, path: dir}
	noError(t, crashed.Crash())
	noError(t, l.Close())
	for _, dir := range []string{dir, crashed.path} {
		before, _ := hashFiles(t, dir)
		for _, c := range []struct {
			keys   []diskkey.Key
			needed diskkey.Key
		}{{nil, oldKey}, {[]diskkey.Key{{3}}, newKey}, {[]diskkey.Key{oldKey}, newKey}, {[]diskkey.Key{newKey}, oldKey}} {
			_, err := badgerlog.Open(dir, withKeys(c.keys...))
			if !errors.Is(err, badgerlog.ErrKeyMissing) || errors.Is(err, badgerlog.ErrDamaged) ||
				!strings.Contains(err.Error(), c.needed.Fingerprint()) {
				t.Errorf("with keys %v: %v", c.keys, err)
			}
		}
		if after, _ := hashFiles(t, dir); !maps.Equal(before, after) {
			t.Error("a refused open changed the files")
		}
		if state := openKeyed(t, dir, newKey, oldKey).State(); state.Last != 3 || state.Faulty {
			t.Errorf("with both keys: %+v", state)
		}
	}
}

func TestADamagedLabelIsDamageAndItsLogALeftover(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir, oldKey)
	saveMarked(t, l, 1, true)
	saveMarked(t, l, 2, false)
	noError(t, l.Close())
	path := filepath.Join(dir, "log", "00000001", "label")
	data, err := os.ReadFile(path)
	noError(t, err)
	data[8] ^= 1 // The fingerprint.
	noError(t, os.WriteFile(path, data, 0o600))
	l = openKeyed(t, dir, oldKey)
	if state := l.State(); state.Last != 1 || !state.Faulty {
		t.Errorf("state: %+v", state)
	}
	if use := wantKeyUse(t, l, oldKey.Fingerprint()); !slices.Equal(use.Leftovers, []string{"log.damaged-1"}) {
		t.Errorf("leftovers: %v", use.Leftovers)
	}
}

func TestARecoveryEncryptsTheNewLogAndReportsTheOldOne(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir)
	saveMarked(t, l, 1, true)
	saveMarked(t, l, 2, false)
	noError(t, l.Close())
	to := badgerlog.Identity{Member: 8, ClusterID: "next", Name: identity.Name}
	noError(t, badgerlog.Recover(t.Context(), dir, to, withKeys(oldKey),
		func(raft.State, raft.Term) []raft.Entry { return nil }))
	use := wantKeyUse(t, openKeyed(t, dir, oldKey), oldKey.Fingerprint())
	if !slices.Equal(use.Leftovers, []string{"before-recovery-cluster"}) {
		t.Fatalf("leftovers: %v", use.Leftovers)
	}
	noError(t, os.RemoveAll(filepath.Join(dir, use.Leftovers[0])))
	if _, marked := hashFiles(t, dir); len(marked) != 0 {
		t.Errorf("the marker is in %v", marked)
	}
}

// BenchmarkEncryption saves the same writes in turn to a plain and an encrypted log, so
// that both see the same load on the machine. It reports the median of each.
func BenchmarkEncryption(b *testing.B) {
	for _, c := range []struct{ entries, bytes int }{{1, 256}, {64, 256}, {1, 64 << 10}, {1, 1 << 20}} {
		b.Run(fmt.Sprintf("%dx%dB", c.entries, c.bytes), func(b *testing.B) {
			logs := []*badgerlog.Log{openKeyed(b, formatted(b)), openKeyed(b, formatted(b), oldKey)}
			data, next := make([]byte, c.bytes), raft.Index(1)
			var took [2][]float64
			for b.Loop() {
				entries := payload(next, c.entries)
				for i := range entries {
					entries[i].Data = data
				}
				for turn := range 2 {
					n, start := (turn+int(next)/c.entries)%2, b.Elapsed()
					noError(b, logs[n].Save(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: entries}))
					took[n] = append(took[n], float64((b.Elapsed() - start).Nanoseconds()))
				}
				next += raft.Index(c.entries)
			}
			for n, unit := range []string{"plain-ns", "encrypted-ns"} {
				slices.Sort(took[n])
				b.ReportMetric(took[n][len(took[n])/2], unit)
			}
		})
	}
}
