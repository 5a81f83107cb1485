package peers

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestAPeersProbeConfirmsAMemberThatCannotReachItself(t *testing.T) {
	g := copyGuard{recordedAddress: "public:1", differingAddress: "private:1"}
	if !g.admit(wire.Hello{To: raft.NoMember, Purpose: wire.PurposeBootstrap}) || g.err() == nil {
		t.Error("a connection meant for no member must be admitted and confirm nothing")
	}
	if !g.admit(wire.Hello{To: 1, Purpose: wire.PurposeProbe}) || g.err() != nil {
		t.Errorf("after a probe: %v", g.err())
	}
	g.otherAnswered = true // the copy may have received an IP address of the original
	if g.admit(wire.Hello{To: 1, Purpose: wire.PurposeLog}) || g.err() == nil {
		t.Error("a known copy accepted the log")
	}
}
