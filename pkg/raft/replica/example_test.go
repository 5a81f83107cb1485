package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// byteCounter is a state machine that adds up the lengths of its commands. With
// several members, it would also skip entries whose Origin it has already applied.
type byteCounter struct{ total int }

func (c *byteCounter) Apply(entries []raft.Entry) []any {
	results := make([]any, len(entries))
	for i, entry := range entries {
		c.total += len(entry.Data)
		results[i] = c.total
	}
	return results
}

func (c *byteCounter) Snapshot() func(io.Writer) error {
	frozen := c.total
	return func(w io.Writer) error {
		_, err := fmt.Fprintln(w, frozen)
		return err
	}
}

func (c *byteCounter) Restore(r io.Reader) error {
	_, err := fmt.Fscanln(r, &c.total)
	return err
}

// noPeers is the Sender of a one-member cluster. Larger ones use package transport.
type noPeers struct{}

func (noPeers) Send([]raft.Message) {}

func (noPeers) SendSnapshot(_ raft.Message, _ func() (raft.SnapshotMeta, io.ReadCloser, error), done func(error)) {
	go done(errors.New("no peers"))
}

// A one-member cluster applies two commands to a state machine.
func Example() {
	first := raft.NewMembership(raft.Member{ID: 1, Name: "a", Address: "a:8401"})
	disk := rafttest.NewMemoryDisk() // A real member uses package badgerlog.
	empty, err := disk.Open()
	orPanic(err)
	orPanic(empty.Save(&raft.Write{Entries: []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}}}))
	orPanic(empty.Close())
	stored, err := disk.Open()
	orPanic(err)
	member, err := replica.New(replica.Options{
		LoopOptions: replica.LoopOptions{
			Core:  raft.Config{ID: 1, Random: rand.New(rand.NewPCG(1, 2)), Log: stored.Storage},
			State: stored.State, Boot: 1,
		},
		Storage: stored.Storage, Sender: noPeers{}, StateMachine: &byteCounter{},
	})
	orPanic(err)

	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- member.Run(ctx) }()
	for member.Leader() == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	for _, command := range []string{"hello", "raft"} {
		total, _, err := member.Propose(ctx, []byte(command))
		orPanic(err)
		fmt.Println(total)
	}
	stop()
	orPanic(<-stopped)
	// Output:
	// 5
	// 9
}

func orPanic(err error) {
	if err != nil {
		panic(err)
	}
}
