package node

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestARestoreInShortMemoryWaitsForTheSnapshotBeingWritten(t *testing.T) {
	n := &node{state: config.NewState(), replicator: new(replicator.Replicator), options: Options{MemoryLimit: 512 << 20}}
	n.state.Apply(1, config.Stamp{}, config.Origin{}, nil)
	m := n.machine()
	var saved bytes.Buffer
	if err := m.Snapshot()(&saved); err != nil {
		t.Fatal(err)
	}
	disk, file := io.Pipe()
	defer disk.Close()
	go m.Snapshot()(file)
	disk.Read(make([]byte, 1)) // The write has begun, and blocks.
	restored := make(chan error, 1)
	go func() { restored <- m.Restore(&saved) }()
	select {
	case <-restored:
		t.Fatal("the new state was loaded while a snapshot held the old one")
	case <-time.After(100 * time.Millisecond):
	}
	disk.Close()
	if err := <-restored; err != nil || n.state.Fault() != nil {
		t.Errorf("restore: %v; fault: %v", err, n.state.Fault())
	}
}
