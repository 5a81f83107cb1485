package machine_test

import (
	"bufio"
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// withEverySection returns a state whose snapshot has each kind of frame.
func withEverySection(t *testing.T) *log {
	t.Helper()
	l := withArchive(t)
	apply := func(commands ...statetest.Command) {
		t.Helper()
		for _, c := range commands {
			if err := l.Apply(c).Err(); err != nil {
				t.Fatalf("Apply(%+v): %v", c, err)
			}
		}
	}
	apply(&config.Put{Namespace: "other", Key: "k"}, &config.Purge{Namespace: "other"})
	layered := statetest.LayeredChannel("base/")
	apply(put("base/k", "1"), &layered,
		&config.MakeRelease{Namespace: "pay", Name: "v3", Layers: config.JoinLayers([]string{"base/"})},
		&config.SetChannel{Namespace: "pay", Name: "main", Channel: &config.Channel{
			Policy: config.DefaultChannelPolicy(""), Stable: l.State.View().Releases("pay")[0].Ref(),
		}},
		&config.AttachSchema{Namespace: "shop", Document: []byte(statetest.ObjectSchema)},
		keyed("once", "c", "1"), del("c"), grant("planned", "user:a"))
	l.ApplyFrom(config.Origin{Member: 1, Boot: 1, Sequence: 1},
		&config.Txn{Namespace: "pay", Then: []config.Operation{putOp("d", "1")}})

	kinds := statetest.KindsOf(statetest.Payloads(snapshot(t, l.State)))
	for _, kind := range "HGXAULYBMQFOVSTKNCERPDZ" {
		if !strings.ContainsRune(kinds, kind) {
			t.Fatalf("frames = %s, want one of kind %c", kinds, kind)
		}
	}
	return l
}

// snapshotBufferBytes is the size of the buffer through which WriteTo writes.
const snapshotBufferBytes = 64 << 10

// A snapshot whose WriteTo succeeds counts as saved, and the log before it may then be deleted.
func TestSnapshotReturnsWriteErrorAtEveryByte(t *testing.T) {
	state := withEverySection(t).State
	frozen := state.Snapshot()
	// WriteTo adopts a bufio.Writer that is large enough. Filling that buffer beforehand chooses the byte at which it
	// is flushed. With a plain writer, a snapshot this small would fail only after its last frame.
	out := bufio.NewWriterSize(nil, snapshotBufferBytes)
	filler := make([]byte, snapshotBufferBytes)
	for room := range len(snapshot(t, state)) + 1 {
		out.Reset(brokenWriter{})
		if _, err := out.Write(filler[room:]); err != nil {
			t.Fatal(err)
		}
		if _, err := frozen.WriteTo(out); !errors.Is(err, errBroken) {
			t.Fatalf("WriteTo with a failure after %d bytes = %v, want the writer's error", room, err)
		}
	}
}

// failOnceWriter fails the write that would exceed limit, and accepts later ones, like a disk that was briefly full.
type failOnceWriter struct {
	written bytes.Buffer
	limit   int
	failed  bool
}

func (w *failOnceWriter) Write(p []byte) (int, error) {
	room := w.limit - w.written.Len()
	if w.failed || len(p) <= room {
		return w.written.Write(p)
	}
	w.failed = true
	w.written.Write(p[:room])
	return room, errBroken
}

func TestSnapshotStopsAtTransientWriteError(t *testing.T) {
	l := withEverySection(t)
	large := strings.Repeat("v", 2*snapshotBufferBytes)
	l.Apply(put("large", large+"1"), makeRelease("v4", "", 0), put("large", large+"2"))
	complete := snapshot(t, l.State)
	const steps = 40
	for step := range steps + 1 {
		out := &failOnceWriter{limit: (len(complete) - 1) * step / steps}
		n, err := l.State.Snapshot().WriteTo(out)
		if !errors.Is(err, errBroken) || n != int64(out.limit) || !bytes.Equal(out.written.Bytes(), complete[:out.limit]) {
			t.Errorf("WriteTo = %d, %v and wrote %d bytes, want the writer's error and the snapshot's first %d bytes",
				n, err, out.written.Len(), out.limit)
		}
	}
}

// frameEdit replaces one field in a frame that holds a msgpack array.
type frameEdit struct {
	// kinds is a run of frame kinds. offset counts frames from the start of its first occurrence.
	kinds         string
	offset, field int
	value         any
}

// editedSnapshot returns a snapshot with the edit, and with valid checksums.
func editedSnapshot(t *testing.T, data []byte, edit frameEdit) []byte {
	t.Helper()
	frames := statetest.Payloads(data)
	start := strings.Index(statetest.KindsOf(frames), edit.kinds)
	if start < 0 {
		t.Fatalf("frames = %s, want %s among them", statetest.KindsOf(frames), edit.kinds)
	}
	payload := frames[start+edit.offset]
	var fields []any
	if _, err := codec.DecodeFirst(payload[1:], &fields); err != nil {
		t.Fatal(err)
	}
	fields[edit.field] = edit.value
	payload, err := codec.AppendMsgpack([]byte{payload[0]}, fields)
	if err != nil {
		t.Fatal(err)
	}
	frames[start+edit.offset] = payload
	return frame(frames)
}

// checkRestoreFails checks that Restore rejects a snapshot for the given cause, and leaves the state as it was.
func checkRestoreFails(t *testing.T, data []byte, cause string) {
	t.Helper()
	l := withArchive(t)
	before := snapshot(t, l.State)
	err := l.State.Restore(bytes.NewReader(data))
	if !errors.Is(err, config.ErrBadSnapshot) || !strings.Contains(err.Error(), cause) {
		t.Errorf("Restore = %v, want ErrBadSnapshot with %q", err, cause)
	}
	if !bytes.Equal(snapshot(t, l.State), before) {
		t.Error("Restore changed the state, want it unchanged")
	}
}

func TestRestoreRejectsInvalidSectionFields(t *testing.T) {
	data := snapshot(t, withEverySection(t).State)
	// The channels are live and main. The floors are those of "", other and pay. The archive has revisions 1, 2 (two
	// changes) and 4 of pay, whose floor is 5.
	const channels, floors, archive, future = "XMM", "XQFFF", "XOVPVPVPVP", 1000
	if !bytes.Equal(editedSnapshot(t, data, frameEdit{archive, 2, 0, "pay"}), data) {
		t.Fatal("an edit that keeps a field's value changed the snapshot")
	}
	for name, c := range map[string]struct {
		edit  frameEdit
		cause string
	}{
		"channels with a revision":     {frameEdit{channels, 0, 1, 1}, "the channels have revision"},
		"channel with an invalid name": {frameEdit{channels, 2, 1, "x y"}, "invalid"},
		"channel twice":                {frameEdit{channels, 2, 1, "live"}, "channel live of pay"},
		"channel without a revision":   {frameEdit{channels, 1, 2, 0}, "channel live of pay"},
		"channel from the future":      {frameEdit{channels, 1, 2, future}, "channel live of pay"},
		"channel without a record":     {frameEdit{channels, 1, 3, []byte{}}, "channel live of pay"},
		"channel without its release":  {frameEdit{channels, 2, 0, "shop"}, "channel main of shop"},

		"purge from the future":      {frameEdit{floors, 0, 1, future}, "has revision 1000"},
		"purge that never began":     {frameEdit{floors, 0, 1, 0}, "the purge of revision"},
		"purge ending in the future": {frameEdit{floors, 1, 0, future}, "the purge of revision"},
		"floors without frames":      {frameEdit{floors, 0, 0, 0}, "the purge of revision"},
		"floor twice":                {frameEdit{floors, 4, 0, "other"}, "follows that of"},
		"floor with an invalid name": {frameEdit{floors, 3, 0, "o o"}, "follows that of"},
		"floor of 0":                 {frameEdit{floors, 3, 1, 0}, "follows that of"},
		"floor from the future":      {frameEdit{floors, 3, 1, future}, "follows that of"},
		"two equal floors":           {frameEdit{floors, 3, 1, 5}, "follows that of"},
		"history below a floor":      {frameEdit{floors, 4, 1, 9}, "below their floors"},

		"too many versions":               {frameEdit{archive, 1, 0, 1 << 40}, "invalid"},
		"archived in an invalid name":     {frameEdit{archive, 2, 0, "p p"}, "archived change"},
		"archived with too long a reason": {frameEdit{archive, 2, 1, strings.Repeat("r", 5000)}, "archived change"},
		"archived above the floor":        {frameEdit{archive, 8, 2, 9}, "archived change"},
		"archived out of order":           {frameEdit{archive, 8, 2, 1}, "archived change"},
		"archived beyond its revision":    {frameEdit{archive, 2, 3, 1}, "archived change"},
		"archived in two namespaces":      {frameEdit{archive, 6, 0, "other"}, "archived change"},
		"archived and purged by no purge": {frameEdit{archive, 2, 5, true}, "archived change"},
	} {
		t.Run(name, func(t *testing.T) { checkRestoreFails(t, editedSnapshot(t, data, c.edit), c.cause) })
	}
}

func TestRestoreRejectsDeleteInArchive(t *testing.T) {
	frames := statetest.Payloads(snapshot(t, withArchive(t).State))
	frames[strings.Index(statetest.KindsOf(frames), "VP")+1][0] = 'D'
	checkRestoreFails(t, frame(frames), "where an archived put")
}

func TestRestoreRejectsSnapshotCutAtAnyFrame(t *testing.T) {
	frames := statetest.Payloads(snapshot(t, withEverySection(t).State))
	for count := range frames {
		checkRestoreFails(t, frame(frames[:count]), "")
	}
}
