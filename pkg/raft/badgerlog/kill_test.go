package badgerlog_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// writerDirectory, when set, makes the test binary a process that writes to a
// log until it is killed, and says on standard output what it has saved.
const writerDirectory = "BADGERLOG_WRITER_DIRECTORY"

// writerSegments, when set, has it begin another segment after each write.
const writerSegments = "BADGERLOG_WRITER_SEGMENTS"

// writerSmall, when set, has it alternate between a small write to a small segment, and a large
// write that must begin a normal one. With the value "encrypted", the log has a key.
const writerSmall = "BADGERLOG_WRITER_SMALL"

func writerOptions() badgerlog.Options {
	options := badgerlog.Options{Logger: quiet(), LowMemory: os.Getenv(writerSmall) != ""}
	if os.Getenv(writerSmall) == "encrypted" {
		options.Keys = withKeys(oldKey).Keys
	}
	return options
}

func TestSaveSurvivesKillDuringRotation(t *testing.T) {
	for _, mode := range []string{"plain", "encrypted"} {
		t.Run(mode, func(t *testing.T) {
			t.Setenv(writerSmall, mode)
			outlivesKill(t, tier.ShortSize(2, 3))
		})
	}
}

func TestSaveSurvivesKill(t *testing.T) {
	tier.CI(t)
	outlivesKill(t, 10)
}

func TestSaveSurvivesKillWithManySegments(t *testing.T) {
	tier.Long(t)
	t.Setenv(writerSegments, "1")
	outlivesKill(t, 10)
}

// outlivesKill goes on in each round with the directory that the one before left.
func outlivesKill(t *testing.T, rounds int) {
	dir := formatted(t)
	for round := range rounds {
		saved := killWriter(t, dir)
		l, err := badgerlog.Open(dir, writerOptions())
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		state := l.State()
		t.Logf("round %d: saved %+v, found entries %d to %d, snapshot at %d",
			round, saved, state.Base+1, state.Last, state.Snapshot.Index)
		switch {
		case state.Faulty:
			t.Fatalf("round %d: the log ends at %d and is faulty, its watermark is %+v", round, state.Last, state.Watermark)
		case state.HardState.Term < saved.term:
			t.Fatalf("round %d: the term is %d, and %d was saved", round, state.HardState.Term, saved.term)
		case state.HardState.Term == saved.term && state.Last < saved.last:
			t.Fatalf("round %d: the log ends at %d, and %d was saved", round, state.Last, saved.last)
		case state.Snapshot.Index < saved.snapshot:
			t.Fatalf("round %d: the snapshot is at %d, and one at %d was saved", round, state.Snapshot.Index, saved.snapshot)
		}
		for lo := state.Base + 1; lo <= state.Last; lo++ {
			e, err := l.Entries(lo, lo+1, 1)
			if err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
			if !bytes.Equal(e[0].Data, writerData(lo, e[0].Term)) {
				t.Fatalf("round %d: entry %d is not what was saved", round, lo)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// progress is what a writer has reported.
type progress struct {
	term     raft.Term
	last     raft.Index
	snapshot raft.Index
}

// killWriter runs a writer, kills it after it has reported a random number of
// operations, and returns the last report that it finished.
func killWriter(t *testing.T, dir string) progress {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), writerDirectory+"="+dir)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var p progress
	reports := bufio.NewReader(out)
	// A line without its end doesn't count, because Kill may have cut it.
	readReport := func() bool {
		line, err := reports.ReadString('\n')
		if err == io.EOF {
			return false
		}
		if err != nil {
			t.Fatal(err)
		}
		p.read(t, line)
		return true
	}
	if os.Getenv(writerSmall) == "" {
		for n := 1 + rand.IntN(60); n > 0; n-- {
			readReport()
		}
	} else {
		// The first large write shows how long one takes. The kill falls into the second.
		var at [3]time.Time
		for n := 0; n < len(at) && readReport(); n++ {
			at[n] = time.Now()
		}
		time.Sleep(rand.N(max(at[1].Sub(at[0]), 1)))
	}
	_ = cmd.Process.Kill()
	for readReport() {
		// What it reported until the signal came counts too.
	}
	_ = cmd.Wait()
	if stderr.Len() > 0 {
		t.Fatalf("the writer failed: %s", stderr.String())
	}
	if p.term == 0 {
		t.Fatal("the writer reported nothing")
	}
	return p
}

func (p *progress) read(t *testing.T, line string) {
	t.Helper()
	if _, err := fmt.Sscanf(line, "%d %d %d", &p.term, &p.last, &p.snapshot); err != nil {
		t.Fatalf("report %q: %v", line, err)
	}
}

// writerData is the command that a writer puts at a place of the log.
func writerData(i raft.Index, term raft.Term) []byte {
	size := 100
	if i%50 == 0 {
		size = 1200 << 10 // Three records.
	}
	return bytes.Repeat(fmt.Appendf(nil, "%016d%08d", i, term), size/24)
}

// runWriter is the process that is killed.
func runWriter(dir string) int {
	options := writerOptions()
	if os.Getenv(writerSegments) != "" {
		options = options.InManySegments()
	}
	l, err := badgerlog.Open(dir, options)
	if err == nil {
		err = write(l)
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// write appends, truncates, changes term and takes snapshots, one operation
// after another, and reports each once it is done.
func write(l *badgerlog.Log) error {
	state := l.State()
	p := progress{term: state.HardState.Term, last: state.Last, snapshot: state.Snapshot.Index}
	for large, small := false, os.Getenv(writerSmall) != ""; ; large = !large {
		if small && !large {
			if err := l.BeginSmallSegment(); err != nil {
				return err
			}
		}
		w := raft.Write{}
		if rand.IntN(8) == 0 || p.term == 0 {
			p.term++
			w.HardStateChanged = true
			// A new term may cut off what is not in a snapshot.
			if p.last > p.snapshot+1 {
				p.last -= raft.Index(rand.Uint64N(uint64(p.last - p.snapshot)))
				w.TruncateFrom = p.last + 1
			}
		}
		w.HardState = raft.HardState{Term: p.term, Vote: 7}
		count := 1 + rand.IntN(30)
		if toLarge := int(50 - p.last%50); small && large {
			count = toLarge
		} else if small {
			count = min(count, toLarge-1)
		}
		for range count {
			p.last++
			w.Entries = append(w.Entries, raft.Entry{
				Index: p.last, Term: p.term, Kind: raft.EntryCommand, Data: writerData(p.last, p.term),
			})
		}
		if err := l.Save(&w); err != nil {
			return err
		}
		if p.last > p.snapshot+200 && !(small && large) {
			p.snapshot = p.last
			_, err := l.SaveSnapshot(raft.SnapshotMeta{Index: p.last, Term: p.term}, func(out io.Writer) error {
				_, err := out.Write(make([]byte, 300<<10))
				return err
			})
			if err != nil {
				return err
			}
		}
		if _, err := fmt.Println(uint64(p.term), uint64(p.last), uint64(p.snapshot)); err != nil {
			return err
		}
	}
}
