package node

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestRevealsDuplicate(t *testing.T) {
	one := raft.NewMembership(raft.Member{ID: 1})
	three := raft.NewMembership(raft.Member{ID: 1}, raft.Member{ID: 2}, raft.Member{ID: 3})
	for name, test := range map[string]struct {
		from, to    raft.MemberID
		index       raft.Index
		membership  raft.Membership
		isNew, want bool
	}{
		"sole founder":         {8, 9, 1, one, false, true},
		"three new founders":   {8, 9, 1, three, true, true},
		"established cluster":  {8, 9, 1, three, false, false},
		"removed member":       {8, 9, 5, one, true, false},
		"stale IP of a member": {8, 2, 1, three, true, false},
		"own peer":             {2, 9, 1, three, true, false},
		"waiting to be added":  {8, 9, 0, raft.Membership{}, true, false},
	} {
		current := raft.MembershipAt{Index: test.index, Membership: test.membership}
		if got := revealsDuplicate(wire.Hello{From: test.from, To: test.to}, current, test.isNew); got != test.want {
			t.Errorf("%s: revealsDuplicate = %t, want %t", name, got, test.want)
		}
	}
}
