package machine

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Origin identifies a proposal. If the log holds several copies of a proposal, Apply
// executes only the first. A command with the zero Origin is executed each time.
type Origin struct {
	// Member is the proposer. Boot identifies its start, and grows with each restart.
	Member uint64
	Boot   uint64
	// Sequence counts the member's proposals since that start, from 1, and is at
	// most MaxUnanswered above Answered.
	Sequence uint64
	// Answered is the sequence up to which the member has answered all its callers.
	Answered uint64
}

const (
	// MaxUnanswered limits the pending proposals of one member.
	MaxUnanswered = 8192
	// MaxSessions is how many proposers the state remembers. A cluster has far fewer members,
	// so most of them are former ones.
	MaxSessions = 256
)

// valid tells whether a member can have made the origin.
func (o Origin) valid() bool {
	return o.Member != 0 && o.Sequence > o.Answered && o.Sequence-o.Answered <= MaxUnanswered
}

// session is what is remembered of one member: the results of its latest start
// that it may still ask for.
//
// Sessions are part of the state but not of its LiveBytes: no caller made them
// and none could free them, and their number and size are bounded. One has 48
// bytes for each proposal that was under way at a time, so 384 KiB at most, and
// for a transaction 24 more for each of its operations.
type session struct {
	boot     uint64
	answered uint64
	// used is the index of the last entry that came from the member.
	used uint64
	// results holds the results of the sequences after answered, each in the
	// place sequence mod length; one without an outcome is unknown. The length
	// is a power of two.
	results []model.Result
}

// executeOnce carries a command out unless a copy of it was before.
func (m *Machine) executeOnce(index uint64, from Origin, command []byte) model.Result {
	if from == (Origin{}) {
		return m.execute(index, command)
	}
	if !from.valid() {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	one := m.session(from)
	if from.Boot < one.boot || from.Boot == one.boot && from.Sequence <= one.answered {
		one.used = index
		return model.Result{Outcome: model.OutcomeForgotten, Revision: m.revision}
	}
	if from.Boot > one.boot {
		*one = session{boot: from.Boot}
	}
	one.forget(from.Answered)
	if first := one.result(from.Sequence); first.Outcome != model.OutcomeNothing {
		one.used = index
		return first
	}
	result := m.execute(index, command)
	if m.fault == nil {
		one.used = index
		one.keep(from.Sequence, result)
	}
	return result
}

// session returns the session of an origin's member. When there are too many, a
// new one takes the place of the one that was unused for longest.
func (m *Machine) session(from Origin) *session {
	one := m.sessions[from.Member]
	if one != nil {
		return one
	}
	if len(m.sessions) >= MaxSessions {
		var oldest uint64
		for member, other := range m.sessions {
			// No two were used last by the same index, so the order in which a
			// map is walked makes no difference.
			if oldest == 0 || other.used < m.sessions[oldest].used {
				oldest = member
			}
		}
		delete(m.sessions, oldest)
	}
	one = &session{boot: from.Boot}
	m.sessions[from.Member] = one
	return one
}

// result returns what a sequence above answered came to; it has no outcome when
// that is not known.
func (o *session) result(sequence uint64) model.Result {
	if sequence-o.answered > uint64(len(o.results)) {
		return model.Result{}
	}
	return o.results[sequence%uint64(len(o.results))]
}

// keep remembers a result of a sequence above answered.
func (o *session) keep(sequence uint64, result model.Result) {
	o.reserve(sequence)
	o.results[sequence%uint64(len(o.results))] = result
}

// reserve makes room for the results up to a sequence.
func (o *session) reserve(sequence uint64) {
	length := max(uint64(len(o.results)), 8)
	for sequence-o.answered > length {
		length *= 2
	}
	if length == uint64(len(o.results)) {
		return
	}
	old := o.results
	o.results = make([]model.Result, length)
	for i := range uint64(len(old)) {
		at := o.answered + 1 + i
		o.results[at%length] = old[at%uint64(len(old))]
	}
}

// forget drops the results up to answered.
func (o *session) forget(answered uint64) {
	if answered <= o.answered {
		return
	}
	if answered-o.answered >= uint64(len(o.results)) {
		clear(o.results)
	} else {
		for at := o.answered + 1; at <= answered; at++ {
			o.results[at%uint64(len(o.results))] = model.Result{}
		}
	}
	o.answered = answered
}

// frozenSession is a copy of a session for a snapshot.
type frozenSession struct {
	member uint64
	session
}

// freezeSessions copies the sessions, in the order of members.
func (m *Machine) freezeSessions() []frozenSession {
	frozen := make([]frozenSession, 0, len(m.sessions))
	for member, one := range m.sessions {
		c := frozenSession{member: member, session: *one}
		c.results = slices.Clone(one.results)
		frozen = append(frozen, c)
	}
	slices.SortFunc(frozen, func(a, b frozenSession) int {
		if a.member < b.member {
			return -1
		}
		return 1
	})
	return frozen
}
