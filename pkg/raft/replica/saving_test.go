package replica_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// largeMachine is a state machine that writes its snapshot in chunks, each of which takes a millisecond.
type largeMachine struct {
	echo
	pieces int
	// written are those that were taken, and took is how long all of them did.
	written int
	took    time.Duration
}

const largeMachineChunkBytes = 256 << 10

// Snapshot implements replica.StateMachine.
func (v *largeMachine) Snapshot() func(io.Writer) error {
	return func(w io.Writer) error {
		start := time.Now()
		for v.written = range v.pieces {
			time.Sleep(time.Millisecond)
			if _, err := w.Write(make([]byte, largeMachineChunkBytes)); err != nil {
				return err
			}
		}
		v.took = time.Since(start)
		return nil
	}
}

func TestASnapshotTakesAQuarterOfTheTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		state := &largeMachine{pieces: 50}
		c := startCluster(t, 1, func(o *replica.Options) { o.StateMachine = state })
		defer c.close()
		_, _, err := c.replicas[0].Propose(t.Context(), []byte("x"))
		must(t, err)
		_, err = c.replicas[0].TakeSnapshot(t.Context())
		must(t, err)
		if want := 4 * 50 * time.Millisecond; state.took != want {
			t.Errorf("50 ms of work took %v, want %v", state.took, want)
		}
	})
}

func TestAReplicaThatStopsGivesItsSnapshotUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		state := &largeMachine{pieces: 1000}
		c := startCluster(t, 1, func(o *replica.Options) { o.StateMachine = state })
		_, _, err := c.replicas[0].Propose(t.Context(), []byte("x"))
		must(t, err)
		go func() {
			time.Sleep(time.Second)
			c.stop()
		}()
		if _, err := c.replicas[0].TakeSnapshot(t.Context()); !errors.Is(err, replica.ErrStopping) {
			t.Errorf("TakeSnapshot = %v, want %v", err, replica.ErrStopping)
		}
		c.close()
		if state.written < 200 || state.written > 300 {
			t.Errorf("%d of %d pieces were made in the second before it stopped, want a quarter", state.written, state.pieces)
		}
	})
}

// The member freezes a view of its wrong state, and parks before the storage has written that view.
func TestSnapshotInProgressFailsOnceMemberParks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startHashingCluster(t, 3, func(o *replica.Options) { o.Storage = slowSnapshots{o.Storage} })
		defer c.close()
		leader := c.leader()
		bad := (leader + 1) % 3
		c.carrier.setClosed(true)
		c.write(bad)
		c.machines[bad].tamper()
		result := make(chan error, 1)
		go func() {
			_, err := c.replicas[bad].TakeSnapshot(t.Context())
			result <- err
		}()
		synctest.Wait()
		c.write(leader)
		c.await(bad, raft.ParkDiffers)
		if err := <-result; !errors.Is(err, replica.ErrParked) {
			t.Errorf("TakeSnapshot() = %v, want %v", err, replica.ErrParked)
		}
		time.Sleep(2 * time.Second)
		if meta, file, err := c.carrier.storages[raft.MemberID(bad+1)].OpenSnapshot(); err == nil {
			file.Close()
			t.Errorf("the parked member's storage has a snapshot at %d, want none", meta.Index)
		}
	})
}
