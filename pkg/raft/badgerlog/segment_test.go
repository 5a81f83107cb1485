package badgerlog

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// beginSegment waits until another segment is written to.
func beginSegment(t *testing.T, l *Log) {
	t.Helper()
	l.mu.Lock()
	number := l.active.number
	l.needsRotation = true
	l.mu.Unlock()
	l.maintenanceDue <- struct{}{}
	awaitSegments(t, l, func() bool { return l.active.number > number })
}

// awaitSegments waits until background maintenance has made done true.
func awaitSegments(t *testing.T, l *Log, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		l.mu.Lock()
		is := done()
		l.mu.Unlock()
		if is {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("waited for a minute; there are the segments %s", segmentsOf(t, l))
		}
	}
}

// segmentsOf names the directories of a log's segments.
func segmentsOf(t *testing.T, l *Log) string {
	t.Helper()
	names, err := globNames(filepath.Join(l.dir, logDirectory), "*")
	if err != nil {
		t.Fatal(err)
	}
	for n := range names {
		names[n] = strings.TrimLeft(names[n], "0")
	}
	return strings.Join(names, " ")
}

// segmented returns a log with entries 1 to 10 in one segment, those up to 20 in the next
// and those up to 30 in a third, all of term 1.
func segmented(t *testing.T) *Log {
	t.Helper()
	l := openSmall(t, Options{})
	for last := raft.Index(10); last <= 30; last += 10 {
		if last > 10 {
			beginSegment(t, l)
		}
		save(t, l, raft.Write{HardState: raft.HardState{Term: 1}, Entries: commands(1, last-9, last, 50)})
	}
	return l
}

// expectLog expects entries, as they are and when the log is opened again.
func expectLog(t *testing.T, l *Log, expected []raft.Entry) {
	t.Helper()
	for again := range 2 {
		compare(t, l, expected)
		v, err := l.Verify(t.Context())
		if err != nil || int(v.Last-v.First+1) != len(expected) {
			t.Errorf("Verify = %+v, %v, of %d entries", v, err, len(expected))
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if again == 0 {
			l, _ = reopenSmall(t, l.dir)
		}
	}
}

func TestALogIsReadAcrossItsSegments(t *testing.T) {
	l := segmented(t)
	for _, c := range []struct{ lo, hi raft.Index }{
		{1, 31},
		{1, 11},
		{10, 12},
		{10, 21},
		{11, 21},
		{20, 31},
		{30, 31},
		{31, 31},
	} {
		entries, err := l.Entries(c.lo, c.hi, 1<<20)
		if err != nil || len(entries) != int(c.hi-c.lo) || (len(entries) > 0 && entries[0].Index != c.lo) {
			t.Errorf("from %d up to %d came %d entries, error %v", c.lo, c.hi, len(entries), err)
		}
	}
	size := commands(1, 1, 1, 50)[0].SizeBytes()
	if entries, err := l.Entries(9, 31, 4*size); err != nil || len(entries) != 4 {
		t.Errorf("of the size of 4 came %d entries, error %v", len(entries), err)
	}
	expectLog(t, l, commands(1, 1, 30, 50))
}

// After the truncation, the newest segment covers indexes for which older segments still have records.
func TestALogIsCutBeforeItsNewestSegment(t *testing.T) {
	for _, c := range []struct {
		from     raft.Index
		segments string
	}{{25, "1 2 3"}, {21, "1 2 3"}, {20, "1 2 3"}, {11, "1 3"}, {5, "1 3"}, {1, "3"}} {
		t.Run(fmt.Sprint("from ", c.from), func(t *testing.T) {
			l := segmented(t)
			last := c.from + 1
			save(t, l, raft.Write{
				HardState:        raft.HardState{Term: 2},
				HardStateChanged: true,
				TruncateFrom:     c.from,
				Entries:          commands(2, c.from, last, 60),
			})
			awaitSegments(t, l, func() bool { return segmentsOf(t, l) == c.segments })
			expectLog(t, l, append(commands(1, 1, c.from-1, 50), commands(2, c.from, last, 60)...))
		})
	}
}

func TestCompactedSegmentIsRemoved(t *testing.T) {
	l := segmented(t)
	for _, c := range []struct {
		snapshot raft.Index
		segments string
	}{{9, "1 2 3"}, {10, "1 2 3"}, {15, "2 3"}, {25, "2 3"}, {26, "3"}, {27, "3"}} {
		if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: c.snapshot, Term: 1},
			func(io.Writer) error { return nil }); err != nil {
			t.Fatal(err)
		}
		awaitSegments(t, l, func() bool { return segmentsOf(t, l) == c.segments })
	}
	expectLog(t, l, commands(1, 1, 30, 50)[26:])
}

func TestAnInstalledSnapshotTakesThePlaceOfAllSegments(t *testing.T) {
	for _, at := range []raft.Index{5, 25, 100} {
		l := segmented(t)
		meta := raft.SnapshotMeta{Index: at, Term: 2}
		if err := l.ReceiveSnapshot(t.Context(), meta, strings.NewReader("state")); err != nil {
			t.Fatal(err)
		}
		save(t, l, raft.Write{HardState: raft.HardState{Term: 2}, HardStateChanged: true, Snapshot: &meta})
		save(t, l, raft.Write{HardState: raft.HardState{Term: 2}, Entries: commands(2, at+1, at+3, 50)})
		awaitSegments(t, l, func() bool { return len(l.segments) == 1 })
		expectLog(t, l, commands(2, at+1, at+3, 50))
	}
}

// A process may end when it has made a segment and not written to it, or when it has begun to
// remove one.
func TestSegmentsThatWereBeingMadeOrRemovedAreNoDamage(t *testing.T) {
	l := segmented(t)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(l.dir, logDirectory)
	other := openSmall(t, Options{})
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	for what, make := range map[string]func() error{
		"an empty directory": func() error { return os.Mkdir(filepath.Join(log, "00000004"), 0o700) },
		"an empty Badger": func() error {
			return os.CopyFS(filepath.Join(log, "00000004"), os.DirFS(filepath.Join(other.dir, logDirectory, "00000001")))
		},
		"some files of one that was removed": func() error {
			return os.CopyFS(filepath.Join(log, "00000002"+tempSuffix), os.DirFS(filepath.Join(log, "00000002")))
		},
	} {
		if err := make(); err != nil {
			t.Fatal(err)
		}
		l, logged := reopenSmall(t, l.dir)
		if state := l.State(); state.Faulty || state.Last != 30 || len(l.SetAside()) > 0 {
			t.Errorf("beside %s the log ends with entry %d, faulty %t: %s", what, state.Last, state.Faulty, logged)
		}
		if got := segmentsOf(t, l); got != "1 2 3" {
			t.Errorf("beside %s there were the segments %s", what, got)
		}
		expectLog(t, l, commands(1, 1, 30, 50))
	}
}

// Badger makes its files one after the other, the manifest first, and each with no length
// and then full of zeros.
func TestOpenToleratesPartlyCreatedSegment(t *testing.T) {
	other := openSmall(t, Options{})
	made := filepath.Join(t.TempDir(), "made")
	copyFiles(t, filepath.Join(other.dir, logDirectory, "00000001"), made)
	files := []string{"MANIFEST", "KEYREGISTRY", "00001.mem", "DISCARD", "000001.vlog"}
	for n, last := range files[2:] {
		for _, zeros := range []int64{0, 1 << 20} {
			l := segmented(t)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			begun := filepath.Join(l.dir, logDirectory, "00000004")
			if err := os.CopyFS(begun, os.DirFS(made)); err != nil {
				t.Fatal(err)
			}
			for _, later := range files[n+2:] {
				if err := os.Remove(filepath.Join(begun, later)); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(filepath.Join(begun, last), make([]byte, zeros), 0o600); err != nil {
				t.Fatal(err)
			}
			l, logged := reopenSmall(t, l.dir)
			if state := l.State(); state.Faulty || state.Last != 30 || len(l.SetAside()) > 0 {
				t.Errorf("beside a segment that ends with %d zeros of %s the log ends with entry %d, faulty %t: %s",
					zeros, last, state.Last, state.Faulty, logged)
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// What an older segment has lost is missing in the log.
func TestALostSegmentMakesAFaultyMember(t *testing.T) {
	for lost, last := range map[string]raft.Index{"00000001": 0, "00000002": 9, "00000003": 20} {
		l := segmented(t)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(filepath.Join(l.dir, logDirectory, lost)); err != nil {
			t.Fatal(err)
		}
		l, logged := reopenSmall(t, l.dir)
		state := l.State()
		if !state.Faulty || state.Last != last || state.Watermark != (raft.LogPosition{Index: 30, Term: 1}) {
			t.Errorf("without segment %s the log ends with entry %d, expected %d; faulty %t, watermark %+v: %s",
				lost, state.Last, last, state.Faulty, state.Watermark, logged)
		}
		save(t, l, raft.Write{HardState: raft.HardState{Term: 1}, Entries: commands(1, last+1, 30, 50)})
		expectLog(t, l, commands(1, 1, 30, 50))
	}
}

// A byte that flips in a log of several segments is found out as in one.
func TestOneFlippedByteNeverShortensALogOfSegmentsUnseen(t *testing.T) {
	tier.Long(t)
	l := openSmall(t, Options{})
	hard := raft.HardState{Term: 3}
	save(t, l, raft.Write{HardState: hard, HardStateChanged: true, Entries: commands(3, 1, 15, 40)})
	beginSegment(t, l)
	save(t, l, raft.Write{HardState: hard, Entries: commands(3, 16, 40, 40)})
	saveSnapshots(t, l, 10, 20)
	hard.Term = 4
	save(t, l, raft.Write{HardState: hard, HardStateChanged: true, TruncateFrom: 36, Entries: commands(4, 36, 50, 40)})
	beginSegment(t, l)
	save(t, l, raft.Write{HardState: hard, Entries: commands(4, 51, 60, 40)})
	save(t, l, raft.Write{HardState: raft.HardState{Term: 5, Vote: 9, Commit: 55}, HardStateChanged: true})
	dir := filepath.Join(t.TempDir(), "data")
	copyFiles(t, l.dir, dir)
	step := 197
	if testing.Short() {
		step = 401
	}
	flipEach(t, dir, l.head.end, step)
}

// The directory holds what the log needs and little more, though nothing is merged.
func TestDiskUsageStaysBounded(t *testing.T) {
	tier.Long(t)
	const cycle = 4 << 20
	l := openSmall(t, Options{segmentBytes: 6 << 20})
	last, numbers := raft.Index(0), []int{}
	for range 40 {
		for range 8 {
			save(t, l, raft.Write{Entries: commands(0, last+1, last+8, cycle/64)})
			last += 8
		}
		saveSnapshot(t, l, last)
		l.mu.Lock()
		if !slices.Contains(numbers, l.active.number) {
			numbers = append(numbers, l.active.number)
		}
		l.mu.Unlock()
	}
	awaitSegments(t, l, func() bool { return !l.needsRotation && len(l.segments) == len(l.view.Load().ranges) })
	s, err := l.Stats()
	if err != nil {
		t.Fatal(err)
	}
	l.mu.Lock()
	left := len(l.segments)
	l.mu.Unlock()
	if len(numbers) < 5 || left > 4 || s.LogBytes > 100<<20 {
		t.Errorf("%d MiB were written, into segments %v; %d are left, of %d MiB", s.Bytes>>20, numbers, left, s.LogBytes>>20)
	}
}

func saveSnapshot(t *testing.T, l *Log, at raft.Index) {
	t.Helper()
	if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: at}, func(io.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

func TestNewerSegmentOverridesOlder(t *testing.T) {
	for _, c := range []struct {
		firsts []raft.Index
		base   raft.Index
		want   string
	}{
		{[]raft.Index{1}, 0, "1"},
		{[]raft.Index{1, 11, 21}, 0, "1 11 21"},
		{[]raft.Index{1, 11, 21}, 9, "1 11 21"},
		{[]raft.Index{1, 11, 21}, 10, "11 21"},
		{[]raft.Index{1, 11, 21}, 50, "21"},
		{[]raft.Index{1, 11, 21, 6}, 0, "1 6"},
		{[]raft.Index{1, 11, 21, 6, 40}, 0, "1 6 40"},
		{[]raft.Index{1, 11, 21, 6, 40}, 5, "6 40"},
		{[]raft.Index{1, 11, 11}, 0, "1 11"},
		{[]raft.Index{5, 1}, 0, "1"},
	} {
		var ranges []segmentRange
		for _, first := range c.firsts {
			ranges = append(ranges, segmentRange{first: first})
		}
		var got []string
		for _, p := range liveRanges(ranges, c.base) {
			got = append(got, fmt.Sprint(p.first))
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("of segments that begin with %d, in a log after %d, those speak that begin with %s; expected %s",
				c.firsts, c.base, got, c.want)
		}
	}
}
