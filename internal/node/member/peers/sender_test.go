package peers

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

type discardingSender struct{ replica.Sender }

func (discardingSender) Send([]raft.Message) {}

func TestResentBytesCountsOnlyRepetitions(t *testing.T) {
	command := make([]byte, 10)
	entry := func(to raft.MemberID, term raft.Term, index raft.Index) raft.Message {
		return raft.Message{To: to, Term: term, Entries: []raft.Entry{{Index: index, Data: command}}}
	}
	proposal := raft.Message{To: 2, Term: 1, Proposals: []raft.Proposal{{Origin: raft.Origin{Sequence: 1}, Data: command}}}
	probe := raft.Message{To: 2, Proposals: []raft.Proposal{{}}}
	for name, tc := range map[string]struct {
		messages []raft.Message
		want     uint64
	}{
		"two followers":   {[]raft.Message{entry(2, 1, 5), entry(3, 1, 5)}, 0},
		"two terms":       {[]raft.Message{entry(2, 1, 5), entry(2, 2, 5)}, 0},
		"catching up":     {[]raft.Message{entry(2, 1, 9), entry(2, 1, 5), entry(2, 1, 6)}, 0},
		"lost entries":    {[]raft.Message{entry(2, 1, 5), entry(2, 1, 6), entry(2, 1, 5), entry(2, 1, 6)}, 20},
		"a lost proposal": {[]raft.Message{proposal, probe, proposal}, 10},
	} {
		var network Network
		sender := network.Sender().(*resendCounter)
		sender.Sender = discardingSender{}
		sender.Send(tc.messages)
		if got := network.ResentBytes(); got != tc.want {
			t.Errorf("%s: ResentBytes() = %d, want %d", name, got, tc.want)
		}
	}
}
