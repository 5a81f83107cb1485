package raft

import (
	"reflect"
	"testing"
)

func TestStepDropsMalformedMessage(t *testing.T) {
	valid := *newFollower(t).membership()
	withoutVoters := Membership{Members: valid.Members}
	// Both originals come from a later term and commit entries, so accepting either changes the member.
	entries := func(edit func(*Message)) Message {
		m := appendFrom(2, 2, 2)
		m.Commit = 3
		edit(&m)
		return m
	}
	snapshot := func(edit func(*Message)) Message {
		m := Message{Kind: KindInstallSnapshot, From: 2, To: 1, Term: 2, Session: 1, Snapshot: &SnapshotMeta{
			Index: 3, Term: 2, Membership: valid, MembershipIndex: 1,
		}}
		edit(&m)
		return m
	}
	for _, original := range []Message{entries(func(*Message) {}), snapshot(func(*Message) {})} {
		r := newFollower(t)
		r.Step(original)
		if got := r.Status().Committed; got != 3 {
			t.Fatalf("commit index after Step(%+v) = %d, want 3", original, got)
		}
	}
	for name, m := range map[string]Message{
		"gap before entries":      entries(func(m *Message) { m.Entries = m.Entries[1:] }),
		"gap between entries":     entries(func(m *Message) { m.Entries[1].Index = 4 }),
		"repeated index":          entries(func(m *Message) { m.Entries[1].Index = 2 }),
		"decreasing term":         entries(func(m *Message) { m.Entries[1].Term = 1 }),
		"entry of a future term":  entries(func(m *Message) { m.Entries[1].Term = 3 }),
		"unknown entry kind":      entries(func(m *Message) { m.Entries[1].Kind = 99 }),
		"missing membership":      entries(func(m *Message) { m.Entries[1].Kind = EntryMembership }),
		"no-op with a membership": entries(func(m *Message) { m.Entries[1].Membership = &valid }),
		"invalid membership": entries(func(m *Message) {
			m.Entries[1].Kind, m.Entries[1].Membership = EntryMembership, &withoutVoters
		}),
		"missing snapshot":          snapshot(func(m *Message) { m.Snapshot = nil }),
		"snapshot at index 0":       snapshot(func(m *Message) { m.Snapshot.Index = 0 }),
		"snapshot of a future term": snapshot(func(m *Message) { m.Snapshot.Term = 3 }),
		"snapshot without voters":   snapshot(func(m *Message) { m.Snapshot.Membership = withoutVoters }),
		"leader of term 0":          appendFrom(2, 0, 1),
	} {
		t.Run(name, func(t *testing.T) {
			r := newFollower(t)
			drain(t, r)
			want := r.Status()
			r.Step(m)
			if got := r.Status(); !reflect.DeepEqual(got, want) {
				t.Errorf("Status() = %+v, want the unchanged %+v", got, want)
			}
			if r.HasReady(true) {
				t.Error("HasReady() = true, want no reply and no Write")
			}
		})
	}
}
