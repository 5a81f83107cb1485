package raft_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// Three members replicate an account over TCP, and then add a fourth member.
func Example_cluster() {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	// Bootstrap: every founding member stores the same first entry, once in its life.
	a := newServer(1, "a")
	b := newServer(2, "b")
	c := newServer(3, "c")
	founders := []*server{a, b, c}
	for _, s := range founders {
		s.bootstrap(raft.NewMembership(a.member, b.member, c.member))
		s.start(ctx, &running)
	}

	// Any member takes a proposal. A client that gets no answer repeats its command, here through another member.
	fmt.Println("first deposit:", a.propose(ctx, deposit{ID: "first", Amount: 10}))
	fmt.Println("repeated:", b.propose(ctx, deposit{ID: "first", Amount: 10}))

	// A later member starts with an empty disk. It joins as a learner, and votes once it has caught up.
	d := newServer(4, "d")
	d.start(ctx, &running)
	addVoter(ctx, founders, d.member)
	fmt.Println("second deposit:", d.propose(ctx, deposit{ID: "second", Amount: 5}))
	fmt.Println("voters:", len(d.replica.Membership().Membership.Voters))
	// Output:
	// first deposit: 10
	// repeated: 10
	// second deposit: 15
	// voters: 4
}

// deposit is a command. The client chooses an ID that no other deposit has.
type deposit struct {
	ID     string
	Amount int
}

// account is the state machine. The log may hold a command twice: a client repeats it after ErrOutcomeUnknown, and
// a replica repeats it for a new leader. The command's ID reveals both kinds of copy. A state machine whose commands
// have no ID must recognize the replica's copies by Entry.Origin.
type account struct {
	Balance int
	// Results maps each deposit's ID to the balance after it. A real state machine lets old IDs expire.
	Results map[string]int
}

func (a *account) Apply(entries []raft.Entry) []any {
	results := make([]any, len(entries))
	for i, entry := range entries {
		if entry.Kind != raft.EntryCommand {
			continue
		}
		var command deposit
		panicOn(json.Unmarshal(entry.Data, &command))
		_, isRepeated := a.Results[command.ID]
		if !isRepeated {
			a.Balance += command.Amount
			a.Results[command.ID] = a.Balance
		}
		results[i] = a.Results[command.ID]
	}
	return results
}

func (a *account) Snapshot() func(io.Writer) error {
	frozen := account{Balance: a.Balance, Results: maps.Clone(a.Results)}
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(frozen) }
}

func (a *account) Restore(r io.Reader) error {
	*a = account{}
	return json.NewDecoder(r).Decode(a)
}

// server holds the parts of one member.
type server struct {
	member   raft.Member
	listener net.Listener
	disk     *rafttest.MemoryDisk // A real member uses package badgerlog.
	replica  *replica.Replica
}

func newServer(id raft.MemberID, name string) *server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	panicOn(err)
	member := raft.Member{ID: id, Name: name, Address: listener.Addr().String()}
	return &server{member: member, listener: listener, disk: rafttest.NewMemoryDisk()}
}

func (s *server) bootstrap(first raft.Membership) {
	storage, err := s.disk.Open()
	panicOn(err)
	entry := raft.Entry{Index: 1, Kind: raft.EntryMembership, Membership: &first}
	panicOn(storage.Save(&raft.Write{Entries: []raft.Entry{entry}}))
	panicOn(storage.Close())
}

// start runs the member until ctx ends.
func (s *server) start(ctx context.Context, running *sync.WaitGroup) {
	const boot = 1 // A real member stores this number, and raises it at each start.
	stored, err := s.disk.Open()
	panicOn(err)

	// The transport and the replica need each other, so an early message waits for the replica.
	created := make(chan struct{})
	peers, err := transport.Listen(ctx, transport.Options{
		ClusterID: "example", Member: s.member.ID, Name: s.member.Name, Address: s.member.Address, Boot: boot,
		Listener: s.listener, Logger: slog.New(slog.DiscardHandler), ReceiveSnapshot: stored.ReceiveSnapshot,
		Receive: func(m raft.Message) {
			<-created
			s.replica.Receive(m)
		},
		Resolve: func(id raft.MemberID) (raft.Member, bool) {
			<-created
			current := s.replica.Membership().Membership
			return current.Member(id)
		},
	})
	panicOn(err)
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	s.replica, err = replica.New(replica.Options{
		LoopOptions: replica.LoopOptions{
			Core:  raft.Config{ID: s.member.ID, Random: random, Log: stored.Storage},
			State: stored.State, Boot: boot,
		},
		Storage: stored.Storage, Sender: peers, StateMachine: &account{Results: map[string]int{}},
	})
	panicOn(err)
	close(created)
	running.Go(func() {
		panicOn(s.replica.Run(ctx))
		peers.Close()
		panicOn(stored.Close())
	})
}

// propose repeats a command until it has a result, which the command's ID makes safe.
func (s *server) propose(ctx context.Context, command deposit) any {
	data, err := json.Marshal(command)
	panicOn(err)
	for {
		result, _, err := s.replica.Propose(ctx, data)
		if !errors.Is(err, replica.ErrNoLeader) && !errors.Is(err, replica.ErrOutcomeUnknown) {
			panicOn(err)
			return result
		}
		backOff(ctx, err)
	}
}

// addVoter asks the leader for the next step until the member votes. The leader refuses a promotion while the
// learner is behind.
func addVoter(ctx context.Context, servers []*server, member raft.Member) {
	for {
		err := replica.ErrNoLeader
		for _, s := range servers {
			if s.replica.Leader() != s.member.ID {
				continue
			}
			current := s.replica.Membership().Membership
			if current.IsVoter(member.ID) && !current.IsJoint() {
				return
			}
			change := raft.Change{Kind: raft.AddLearner, Member: member}
			_, hasJoined := current.Member(member.ID)
			if hasJoined {
				change.Kind = raft.Promote
			}
			err = s.replica.ChangeMembership(ctx, change)
		}
		backOff(ctx, err)
	}
}

// backOff waits before another attempt, or gives up if ctx has ended.
func backOff(ctx context.Context, cause error) {
	if ctx.Err() != nil {
		panicOn(errors.Join(ctx.Err(), cause))
	}
	time.Sleep(10 * time.Millisecond)
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
