package cluster

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestProvesRemoval(t *testing.T) {
	const self, ownIndex = 1, 10
	reply := func(sender raft.MemberID, applied uint64, members ...raft.MemberID) wire.Bootstrap {
		frame := wire.Bootstrap{MemberID: sender, AppliedIndex: applied}
		for _, id := range members {
			frame.Members = append(frame.Members, raft.Member{ID: id})
		}
		return frame
	}
	for name, test := range map[string]struct {
		replies []wire.Bootstrap
		want    bool
	}{
		"no reply":                      {[]wire.Bootstrap{{}, {}}, false},
		"a newer membership":            {[]wire.Bootstrap{{}, reply(2, 12, 2, 3)}, true},
		"a peer that missed the add":    {[]wire.Bootstrap{{}, reply(2, 9, 2, 3)}, false},
		"a lagging and a current peer":  {[]wire.Bootstrap{reply(3, 12, 2, 3), reply(2, 9, 2, 3)}, true},
		"a peer that lists this member": {[]wire.Bootstrap{reply(2, 12, 2, 3), reply(3, 10, self, 2, 3)}, false},
		"a removed peer":                {[]wire.Bootstrap{reply(2, 12, 3)}, false},
	} {
		if got := provesRemoval(test.replies, self, ownIndex); got != test.want {
			t.Errorf("%s: provesRemoval = %t, want %t", name, got, test.want)
		}
	}
}
