package machine_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRestoreRejectsCorruptLevel3Snapshot(t *testing.T) {
	data := snapshot(t, statetest.WithAccess(t).State)
	all := statetest.Payloads(data)
	if kinds := statetest.KindsOf(all); kinds != "HGXAAXUUUUNEERPRRRPRDRPZ" {
		t.Fatalf("the frames are %s", kinds)
	}
	checkRejectsCorruption(t, data)
}

func checkRejectsCorruption(t *testing.T, data []byte) {
	all := statetest.Payloads(data)
	refuseRearranged(t, all)
	for i := range data {
		damaged := bytes.Clone(data)
		damaged[i] ^= 1
		for _, bad := range [][]byte{damaged, data[:i]} {
			if err := config.NewState().Restore(bytes.NewReader(bad)); !errors.Is(err, config.ErrBadSnapshot) {
				t.Errorf("byte %d: %v", i, err)
			}
		}
	}
	for _, payload := range all { // These changes pass the checksums.
		for i := range payload {
			for _, bit := range []byte{0x01, 0x80} {
				payload[i] ^= bit
				checkRestore(t, frame(all))
				payload[i] ^= bit
			}
		}
	}
}

// withRelease returns a state with one key, and the release v1 of it.
func withRelease(t *testing.T) *log {
	l := newLog(t)
	l.Apply(&config.FirstLevel{Level: feature.ReleaseLevel}, put("a/k", "1"), makeRelease("v1", "a/", 0))
	return l
}

func TestRestoreRejectsCorruptLevel4Snapshot(t *testing.T) {
	l := withRelease(t)
	l.Apply(put("a/k", "2"), authored("user:a", put("a/l", "2")))
	l.Apply(authored("user:b", makeRelease("v2", "", 0)), del("a/k"), del("a/l"), &config.Recover{TimeMicros: 1})
	data := snapshot(t, l.State)
	if kinds := statetest.KindsOf(statetest.Payloads(data)); kinds != "HGXXUXLELEENZ" {
		t.Fatalf("the frames are %s", kinds)
	}
	checkRejectsCorruption(t, data)
	if err := config.NewStateUpTo(3).Restore(bytes.NewReader(data)); !errors.Is(err, config.ErrBadSnapshot) {
		t.Errorf("level 3 restores level 4: %v", err)
	}
}

func TestARestoredStateIsTheSameState(t *testing.T) {
	for name, l := range map[string]*log{"empty": newLog(t), "filled": statetest.Filled(t)} {
		data := snapshot(t, l.State)
		restored := newLog(t)
		restored.Apply(put("left", "over"), put("from", "before"))
		if err := restored.State.Restore(iotest.OneByteReader(bytes.NewReader(data))); err != nil {
			t.Fatal(err)
		}
		restored.Index = l.Index
		if !bytes.Equal(snapshot(t, restored.State), data) {
			t.Errorf("%s: its snapshot has other bytes", name)
		}
		// It must also go on in the same way.
		for _, one := range []*log{l, restored} {
			one.Apply(put("empty", "now"), del("bytes"), &config.Delete{Namespace: "other", Key: "k"})
		}
		if l.State.View().Hash != restored.State.View().Hash ||
			!bytes.Equal(snapshot(t, l.State), snapshot(t, restored.State)) {
			t.Errorf("%s: the restored state diverged", name)
		}
	}
}

func TestASnapshotIsOfTheMomentItWasTaken(t *testing.T) {
	l := statetest.Filled(t)
	want := snapshot(t, l.State)
	l.State.Apply(l.Index+1, config.Stamp{}, config.Origin{}, encode(t, put("new", "unpublished")))
	frozen := l.State.Snapshot()
	if frozen.Index() != l.Index+1 {
		t.Errorf("it is of index %d, want the last that was applied, %d", frozen.Index(), l.Index+1)
	}
	l.Index++
	var first bytes.Buffer
	if _, err := frozen.WriteTo(&first); err != nil {
		t.Fatal(err)
	}
	l.Apply(put("new", "later"), del("empty"))
	var second bytes.Buffer
	if _, err := frozen.WriteTo(&second); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first.Bytes(), second.Bytes()) || bytes.Equal(first.Bytes(), want) {
		t.Error("a snapshot changes with the state, or lacks what was applied before it")
	}
}

func TestADamagedSnapshotIsRefusedAndChangesNothing(t *testing.T) {
	data := snapshot(t, statetest.Filled(t).State)
	refuse := func(what string, damaged []byte) {
		t.Helper()
		l := newLog(t)
		l.Apply(put("kept", "1"))
		before := l.State.View()
		err := l.State.Restore(bytes.NewReader(damaged))
		if !errors.Is(err, config.ErrBadSnapshot) {
			t.Errorf("%s: %v, want ErrBadSnapshot", what, err)
		}
		if l.State.View() != before || l.Apply(put("kept", "2")).Revision != 2 {
			t.Errorf("%s: the state has changed", what)
		}
	}
	stride := tier.ShortSize(7, 1)
	for i := 0; i < len(data); i += stride {
		for _, bit := range []byte{0x01, 0x80} {
			damaged := bytes.Clone(data)
			damaged[i] ^= bit
			refuse(fmt.Sprintf("bit %02x of byte %d", bit, i), damaged)
		}
	}
	for i := 0; i < len(data); i += stride {
		refuse(fmt.Sprintf("cut at %d", i), data[:i])
	}
	refuse("with a tail", append(bytes.Clone(data), 0))
	refuse("twice", append(bytes.Clone(data), data...))
}

// frame puts payloads into frames, with checksums that fit.
func frame(payloads [][]byte) []byte {
	snapshot := []byte(statetest.Magic)
	for _, payload := range payloads {
		if len(payload) > 4 && payload[0] == 'Z' {
			// The end closes with a checksum of all before it.
			const uint32Marker = 0xce
			payload = append(bytes.Clone(payload[:len(payload)-5]), uint32Marker)
			payload = binary.BigEndian.AppendUint32(payload, crc(snapshot))
		}
		snapshot = binary.BigEndian.AppendUint32(snapshot, uint32(len(payload)))
		snapshot = binary.BigEndian.AppendUint32(snapshot, crc(payload))
		snapshot = append(snapshot, payload...)
	}
	return snapshot
}

func crc(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// TestASnapshotThatContradictsItselfIsRefused takes frames out, doubles and
// swaps them, each time with checksums that fit.
func TestASnapshotThatContradictsItselfIsRefused(t *testing.T) {
	data := snapshot(t, statetest.Filled(t).State)
	all := statetest.Payloads(data)
	if kinds := statetest.KindsOf(all); kinds != "HGNENEEENRPRPRPRPRPRDRPRRRZ" || !bytes.Equal(frame(all), data) {
		t.Fatalf("the snapshot holds frames %s, or other bytes when framed again", kinds)
	}
	refuseRearranged(t, all)
}

// refuseRearranged takes each frame out, doubles it and swaps it with others.
func refuseRearranged(t *testing.T, all [][]byte) {
	t.Helper()
	refuse := func(what string, chosen [][]byte) {
		t.Helper()
		if err := config.NewState().Restore(bytes.NewReader(frame(chosen))); !errors.Is(err, config.ErrBadSnapshot) {
			t.Errorf("%s of %s: %v, want ErrBadSnapshot", what, statetest.KindsOf(all), err)
		}
	}
	refuse("nothing", nil)
	for i := range all {
		refuse(fmt.Sprintf("all but frame %d", i), slices.Delete(slices.Clone(all), i, i+1))
		refuse(fmt.Sprintf("frame %d twice", i), slices.Insert(slices.Clone(all), i, all[i]))
		for j := range i {
			swapped := slices.Clone(all)
			swapped[i], swapped[j] = all[j], all[i]
			refuse(fmt.Sprintf("frames %d and %d swapped", j, i), swapped)
		}
	}
}

func TestSnapshotReturnsIOErrors(t *testing.T) {
	data := snapshot(t, statetest.Filled(t).State)
	failing := io.MultiReader(bytes.NewReader(data[:100]), iotest.ErrReader(errBroken))
	if err := config.NewState().Restore(failing); !errors.Is(err, errBroken) || errors.Is(err, config.ErrBadSnapshot) {
		t.Errorf("Restore = %v, want the reader's own error", err)
	}
	n, err := statetest.Filled(t).State.Snapshot().WriteTo(brokenWriter{})
	if !errors.Is(err, errBroken) || n != 0 {
		t.Errorf("WriteTo = %d, %v, want the writer's own error", n, err)
	}
}

var errBroken = errors.New("broken for the test")

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errBroken }
