package raft_test

import (
	"fmt"
	"math/rand/v2"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// This driver runs a one-member cluster until it has applied a command. With more
// members, it would also deliver messages to their Step methods.
func Example() {
	// A cluster's log starts with its membership.
	first := raft.NewMembership(raft.Member{ID: 1, Name: "a", Address: "a:8401"})
	disk := rafttest.NewMemoryDisk() // A real member uses package badgerlog.
	empty, err := disk.Open()
	must(err)
	must(empty.Save(&raft.Write{Entries: []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}}}))
	must(empty.Close())
	stored, err := disk.Open()
	must(err)
	core, err := raft.New(raft.Config{ID: 1, Boot: 1, Random: rand.New(rand.NewPCG(1, 2)), Log: stored.Storage},
		stored.State)
	must(err)

	drive := func() {
		for core.HasReady(true) {
			ready, err := core.Ready(true)
			must(err)
			// Send ready.Messages here.
			if ready.Write != nil {
				must(stored.Save(ready.Write))
				// Send ready.Write.Messages only now that the write is durable.
				core.Saved(ready.Write.ID)
			}
			for _, entry := range ready.Committed {
				if entry.Kind == raft.EntryCommand {
					fmt.Printf("apply %q at index %d\n", entry.Data, entry.Index)
				}
				core.Applied(entry.Index)
			}
		}
	}
	for core.Status().Role != raft.Leader {
		core.Tick()
		drive()
	}
	core.Propose(raft.Proposal{Data: []byte("x=1")})
	drive()
	// Output: apply "x=1" at index 3
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
