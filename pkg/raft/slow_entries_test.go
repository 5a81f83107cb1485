package raft

import (
	"bytes"
	"testing"
)

func TestLeaderRefusesCopyOfSlowEntry(t *testing.T) {
	large := bytes.Repeat([]byte("a"), largeEntryBytes)
	for _, c := range []struct {
		name                       string
		first, second              []byte
		isRecent, commits, resends bool
		want                       Reason
	}{
		{name: "copy", first: large, second: large, want: ReasonOverloaded},
		{name: "other command", first: large, second: bytes.ToUpper(large)},
		{name: "small command", first: large[1:], second: large[1:]},
		{name: "recent original", first: large, second: large, isRecent: true},
		{name: "committed original", first: large, second: large, commits: true},
		{name: "resent proposal", first: large, second: large, resends: true},
	} {
		r := leaderOf3(t)
		origin := Origin{Member: 2, Boot: 1, Sequence: 1}
		r.appendProposals([]Proposal{{Data: c.first, Origin: origin}})
		if !c.isRecent {
			answerOnlyHeartbeats(t, r)
		}
		if c.commits {
			r.commitTo(r.log.last)
		}
		if !c.resends {
			origin.Member = 3
		}
		results := r.appendProposals([]Proposal{{Data: c.second, Origin: origin}})
		if got := results[0].Reason; got != c.want {
			t.Errorf("%s: the reason is %v, want %v", c.name, got, c.want)
		}
	}
}
