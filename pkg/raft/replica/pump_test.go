package replica_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// restartFrom changes a member's options so that it starts from the disk of a stopped member.
func restartFrom(t *testing.T, disk *rafttest.MemoryDisk, o *replica.Options) {
	t.Helper()
	must(t, disk.Crash())
	opened, err := disk.Open()
	must(t, err)
	o.Storage, o.Core.Log, o.State = opened.Storage, opened.Storage, opened.State
	o.Boot++
}

// openedSnapshot holds the results of OpenSnapshot.
type openedSnapshot struct {
	meta raft.SnapshotMeta
	file io.ReadCloser
	err  error
}

// hookedStorage is a storage whose onOpen, unless nil, may delay or change the results of OpenSnapshot.
type hookedStorage struct {
	replica.Storage
	onOpen func(*openedSnapshot)
}

// OpenSnapshot implements replica.Storage.
func (s *hookedStorage) OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error) {
	var opened openedSnapshot
	opened.meta, opened.file, opened.err = s.Storage.OpenSnapshot()
	if s.onOpen != nil {
		s.onOpen(&opened)
	}
	return opened.meta, opened.file, opened.err
}

var errChecksum = errors.New("wrong checksum")

// snapshotFaults lists the ways in which a restore fails, each with a part of the error that Run must return.
var snapshotFaults = map[string]struct {
	onOpen func(*openedSnapshot)
	want   string
}{
	"missing":     {func(s *openedSnapshot) { s.err = errors.New("no such file") }, "no such file"},
	"corrupt":     {func(s *openedSnapshot) { s.file = io.NopCloser(iotest.ErrReader(errChecksum)) }, "wrong checksum"},
	"other index": {func(s *openedSnapshot) { s.meta.Index-- }, "the newest snapshot is"},
	"other term":  {func(s *openedSnapshot) { s.meta.Term++ }, "the newest snapshot is"},
}

// wantFailure checks that a member stops by itself, with an error that contains want. It closes the cluster.
func (c *testCluster) wantFailure(member int, want string) {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	if _, err := c.replicas[member].Status(c.t.Context()); !errors.Is(err, replica.ErrStopping) {
		c.t.Errorf("Status() = %v, want %v", err, replica.ErrStopping)
	}
	if err := c.close()[member]; err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("Run() = %v, want an error with %q", err, want)
	}
}

// stoppedMemberDisk returns the disk of a cluster's only member. It holds a snapshot, and a committed command after it.
func stoppedMemberDisk(t *testing.T) *rafttest.MemoryDisk {
	t.Helper()
	c := startCluster(t, 1, nil)
	defer c.close()
	_, _, err := c.replicas[0].Propose(t.Context(), []byte("in the snapshot"))
	must(t, err)
	_, err = c.replicas[0].TakeSnapshot(t.Context())
	must(t, err)
	_, _, err = c.replicas[0].Propose(t.Context(), []byte("in the log"))
	must(t, err)
	return c.disks[0]
}

func TestRunFailsIfRestoreAtStartFails(t *testing.T) {
	for name, fault := range snapshotFaults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				disk, state := stoppedMemberDisk(t), &echo{}
				c := startCluster(t, 1, func(o *replica.Options) {
					restartFrom(t, disk, o)
					o.Storage, o.StateMachine = &hookedStorage{o.Storage, fault.onOpen}, state
				})
				c.wantFailure(0, fault.want)
				if len(state.entries) > 0 {
					t.Errorf("the state is %q, want nothing restored or applied", state.entries)
				}
			})
		})
	}
}

func TestRunFailsIfRestoreOfReceivedSnapshotFails(t *testing.T) {
	for name, fault := range snapshotFaults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c, storage := startPartitioned(t, fault.onOpen)
				receiveSnapshot(t, c.replicas[0], storage)
				c.wantFailure(0, fault.want)
				if got := c.replicas[0].Applied(); got >= receivedIndex {
					t.Errorf("Applied() = %d, want less than the snapshot's %d", got, receivedIndex)
				}
			})
		})
	}
}

// startPartitioned starts three members that get no messages from each other. It also returns the first member's
// storage, which calls onOpen.
func startPartitioned(t *testing.T, onOpen func(*openedSnapshot)) (*testCluster, replica.Storage) {
	t.Helper()
	storage := &hookedStorage{onOpen: onOpen}
	c := startCluster(t, 3, func(o *replica.Options) {
		if o.Core.ID == 1 {
			storage.Storage, o.Storage = o.Storage, storage
		}
	})
	c.network.setLose(loseEverything)
	return c, storage
}

// receivedIndex is the index of the snapshot that receiveSnapshot delivers.
const receivedIndex = 10

// receiveSnapshot delivers an empty snapshot to member 1, from member 2 as the leader of term 1.
func receiveSnapshot(t *testing.T, r *replica.Replica, storage replica.Storage) {
	t.Helper()
	meta := raft.SnapshotMeta{Index: receivedIndex, Term: 1, Membership: r.Membership().Membership, MembershipIndex: 1}
	must(t, storage.ReceiveSnapshot(t.Context(), meta, strings.NewReader("")))
	r.Receive(raft.Message{Kind: raft.KindInstallSnapshot, From: 2, To: 1, Term: 1, Snapshot: &meta})
}

func TestRunFailsIfLogIsUnreadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk, state := stoppedMemberDisk(t), &echo{}
		c := startCluster(t, 1, func(o *replica.Options) {
			restartFrom(t, disk, o)
			must(t, disk.Damage(o.State.Last))
			o.StateMachine = state
		})
		c.wantFailure(0, "reading the log")
		if want := []string{"", "", "in the snapshot"}; !slices.Equal(state.entries, want) {
			t.Errorf("the state is %q, want the snapshot's %q", state.entries, want)
		}
	})
}
