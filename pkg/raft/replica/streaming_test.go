package replica_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// rottingStorage has a snapshot that can't be read while corrupt is set. Saving a snapshot clears that.
type rottingStorage struct {
	replica.Storage
	corrupt     atomic.Bool
	failedReads atomic.Int64
	newest      raft.Index
	first       raft.Index
}

func (s *rottingStorage) OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := s.Storage.OpenSnapshot()
	if err != nil || !s.corrupt.Load() {
		return meta, file, err
	}
	s.failedReads.Add(1)
	return meta, io.NopCloser(iotest.ErrReader(errors.New("wrong checksum"))), file.Close()
}

func (s *rottingStorage) SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (_ raft.Index, err error) {
	time.Sleep(time.Second)
	defer s.corrupt.Store(false)
	if meta.Index != s.newest {
		s.newest = meta.Index
		s.first, err = s.Storage.SaveSnapshot(meta, write)
	}
	return s.first, err
}

// streamingSender adds snapshots to a test network.
type streamingSender struct {
	*network
	storages *[3]rottingStorage
}

func (s streamingSender) SendSnapshot(
	m raft.Message, open func() (raft.SnapshotMeta, io.ReadCloser, error), done func(error),
) {
	stream := func() error {
		to := s.receiver(&m)
		if to == nil {
			return errors.New("unreachable")
		}
		meta, file, err := open()
		if err != nil {
			return err
		}
		defer file.Close()
		if err := s.storages[m.To-1].ReceiveSnapshot(context.Background(), meta, file); err != nil {
			return err
		}
		m.Snapshot = &meta
		to.Receive(m)
		return nil
	}
	go func() { done(stream()) }()
}

func TestLeaderReplacesUnreadableSnapshot(t *testing.T) {
	for name, laterWrites := range map[string]int{"idle": 0, "with a later write": 1} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var storages [3]rottingStorage
				c := startCluster(t, 3, func(o *replica.Options) {
					storages[o.Core.ID-1].Storage = o.Storage
					o.Storage = &storages[o.Core.ID-1]
					o.Sender = streamingSender{o.Sender.(*network), &storages}
				})
				defer c.close()
				at := c.leader()
				leader, away := c.replicas[at], (at+1)%3
				c.network.setLose(func(m *raft.Message) bool { return m.To == raft.MemberID(away+1) })
				for i := range 2 + laterWrites {
					_, _, err := leader.Propose(t.Context(), []byte("x"))
					must(t, err)
					if i < 2 {
						_, err = leader.TakeSnapshot(t.Context())
						must(t, err)
					}
				}
				storages[at].corrupt.Store(true)
				c.network.setLose(nil)
				time.Sleep(2 * time.Second)
				if got, want := c.replicas[away].Applied(), leader.Applied(); got != want {
					t.Errorf("the returning member has applied %d, want %d", got, want)
				}
				if got := storages[at].failedReads.Load(); got != 1 {
					t.Errorf("the leader read the corrupt snapshot %d times, want once", got)
				}
			})
		})
	}
}
