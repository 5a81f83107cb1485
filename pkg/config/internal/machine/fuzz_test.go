package machine_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func FuzzApplyAtLevel3(f *testing.F) {
	f.Add(encode(f, &config.SetAccess{Document: statetest.FullDocument()}))
	f.Add(encode(f, &config.SetAccess{Namespace: "planned"}))
	f.Add(encode(f, authored("user:d", keyed("i", "k", "3"))))
	f.Fuzz(func(t *testing.T, command []byte) {
		one, other := machineWithAccess(t), machineWithAccess(t)
		for _, l := range []*statetest.MachineLog{one, other} {
			if l.Machine.Apply(l.Index+1, config.Stamp{}, config.Origin{}, command).Outcome == config.OutcomeUnknownCommand {
				return
			}
		}
		compareTwins(t, one, other, true)
	})
}

// FuzzApply feeds arbitrary bytes to a state as a command. Two states must
// agree on them, and unless they change something nothing may change.
func FuzzApply(f *testing.F) {
	for _, c := range []statetest.Command{
		put("a", "1"), put("db/url", ""), del("a"), del("none"), keyed("k", "a", "2"), &config.Delete{
			Namespace: "new", Key: "a", Idempotency: "k",
		},
		&config.Txn{
			Namespace: "pay",
			If:        []config.Condition{{Key: "a", Is: config.IfVersion(1)}},
			Then:      []config.Operation{putOp("b", "1"), delOp("a")},
			Else:      []config.Operation{getOp("a")},
		},
		&config.Rollback{Namespace: "pay", Prefix: "a", Reason: "why"},
		&config.Put{Namespace: "pay", Key: "a", If: config.IfRevision(1)}, &config.Delete{
			Namespace: "pay", Key: "a", If: config.IfExists(),
		},
		&config.PutSettings{}, &config.PutSettings{Settings: config.Settings{QuotaBytes: 1 << 20}, If: config.IfAbsent()},
		quota("pay", 1<<20), quota("new", 1<<20),
		attach("b", statetest.ObjectSchema), attach("a", statetest.ObjectSchema), detach(""),
	} {
		f.Add(encode(f, c))
	}
	f.Fuzz(func(t *testing.T, command []byte) {
		var hashes []config.Hash
		for range 2 {
			l := newLog(t)
			l.Apply(put("a", "1"))
			before := l.State.View()
			result := l.State.Apply(2, config.Stamp{}, config.Origin{}, bytes.Clone(command))
			l.State.Publish()
			after := l.State.View()
			hashes = append(hashes, after.Hash)
			changed := after.Revision != before.Revision || after.Keys != before.Keys || after.LiveBytes != before.LiveBytes
			if changed && result.Outcome != config.OutcomeApplied {
				t.Fatalf("%x: %+v, and yet revision %d, %d keys", command, result, after.Revision, after.Keys)
			}
			if (result.Outcome == config.OutcomeUnknownCommand) != (l.State.Fault() != nil) ||
				(l.State.Fault() != nil) != (after.Index == 1) {
				t.Fatalf("%x: %+v, fault %v, index %d", command, result, l.State.Fault(), after.Index)
			}
			if l.State.Fault() != nil {
				continue
			}
			if err := config.NewState().Restore(bytes.NewReader(snapshot(t, l.State))); err != nil {
				t.Fatalf("%x: its snapshot can't be restored: %v", command, err)
			}
		}
		if hashes[0] != hashes[1] {
			t.Fatalf("%x: two hashes", command)
		}
	})
}

// FuzzRestore feeds arbitrary bytes to Restore, as they are.
func FuzzRestore(f *testing.F) {
	f.Add(snapshot(f, config.NewState()))
	f.Add(snapshot(f, statetest.Filled(f).State))
	f.Add(snapshot(f, sessions(f).State))
	f.Add(snapshot(f, withIdempotencyRecords(f).State))
	f.Add(snapshot(f, statetest.WithSchemas(f).State))
	f.Add(snapshot(f, withArchive(f).State))
	f.Fuzz(checkRestore)
}

// FuzzRestoreFrames lets arbitrary payloads past the checksums: data is cut
// into frames, each with its length in front.
func FuzzRestoreFrames(f *testing.F) {
	for _, l := range []*log{
		newLog(f), statetest.Filled(f), sessions(f), withIdempotencyRecords(f),
		statetest.WithSchemas(f), statetest.WithAccess(f), withArchive(f),
	} {
		f.Add(unframe(snapshot(f, l.State)))
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkRestore(t, reframe(data)) })
}

// unframe writes the payloads of a snapshot one after the other, each with its
// length in front, and reframe makes a snapshot of them.
func unframe(snapshot []byte) (data []byte) {
	for _, payload := range statetest.Payloads(snapshot) {
		data = binary.BigEndian.AppendUint16(data, uint16(len(payload)))
		data = append(data, payload...)
	}
	return data
}

func reframe(data []byte) []byte {
	var all [][]byte
	for len(data) > 2 {
		length := min(int(binary.BigEndian.Uint16(data)), len(data)-2)
		all, data = append(all, data[2:2+length]), data[2+length:]
	}
	return frame(all)
}

// checkRestore restores a snapshot that may be anything.
func checkRestore(t *testing.T, data []byte) {
	l := newLog(t)
	l.Apply(put("kept", "1"))
	before := l.State.View()
	err := l.State.Restore(bytes.NewReader(data))
	if err != nil {
		if !errors.Is(err, config.ErrBadSnapshot) || l.State.View() != before {
			t.Fatalf("%v, and the view is %+v", err, l.State.View())
		}
		return
	}
	// What is accepted is a state that can be written and read again.
	again := config.NewState()
	if err := again.Restore(bytes.NewReader(snapshot(t, l.State))); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshot(t, again), snapshot(t, l.State)) {
		t.Fatal("a restored state has another snapshot")
	}
}
