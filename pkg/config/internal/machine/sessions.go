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

// valid reports whether the origin names a member, and its sequence is within the allowed window.
func (o Origin) valid() bool {
	return o.Member != 0 && o.Sequence > o.Answered && o.Sequence-o.Answered <= MaxUnanswered
}

// session deduplicates one member's proposals. It holds the results that the member may still ask for since its
// latest start.
//
// Sessions are part of the state, but don't count towards LiveBytes: clients neither create nor free them, and
// their number and size are bounded. A session takes 48 bytes for each concurrent proposal, so at most 384 KiB,
// plus 24 bytes for each operation of a transaction.
type session struct {
	// boot is the member's latest Origin.Boot, and answered is the highest Origin.Answered since then.
	boot     uint64
	answered uint64
	// lastIndex is the index of the last entry that came from the member.
	lastIndex uint64
	// results is a ring buffer for the sequences above answered, indexed by sequence modulo its length, which is
	// a power of two. An unused slot has OutcomeNothing.
	results []model.Result
}

// executeOnce applies a command, unless it is a duplicate of an earlier proposal.
func (m *Machine) executeOnce(index uint64, from Origin, command []byte) model.Result {
	if from == (Origin{}) {
		return m.execute(index, command)
	}
	if !from.valid() {
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	sess := m.session(from)
	// No caller waits for this proposal: its member has restarted, or has answered it. It may be a duplicate
	// whose result is gone, so it must not run.
	if from.Boot < sess.boot || (from.Boot == sess.boot && from.Sequence <= sess.answered) {
		sess.lastIndex = index
		return model.Result{Outcome: model.OutcomeForgotten, Revision: m.revision}
	}
	if from.Boot > sess.boot {
		*sess = session{boot: from.Boot}
	}
	sess.forget(from.Answered)
	if first := sess.result(from.Sequence); first.Outcome != model.OutcomeNothing {
		sess.lastIndex = index
		return first
	}
	result := m.execute(index, command)
	if m.fault == nil {
		sess.lastIndex = index
		sess.storeResult(from.Sequence, result)
	}
	return result
}

// session returns the session of the proposing member, creating it if needed. At MaxSessions, it evicts the
// least recently used session.
func (m *Machine) session(from Origin) *session {
	sess := m.sessions[from.Member]
	if sess != nil {
		return sess
	}
	if len(m.sessions) >= MaxSessions {
		var oldest uint64
		for member, other := range m.sessions {
			// No two sessions have the same lastIndex, so the map's iteration order doesn't matter.
			if oldest == 0 || other.lastIndex < m.sessions[oldest].lastIndex {
				oldest = member
			}
		}
		delete(m.sessions, oldest)
	}
	sess = &session{boot: from.Boot}
	m.sessions[from.Member] = sess
	return sess
}

// result returns the result of a sequence above answered, or the zero Result if there is none.
func (s *session) result(sequence uint64) model.Result {
	if sequence-s.answered > uint64(len(s.results)) {
		return model.Result{}
	}
	return s.results[sequence%uint64(len(s.results))]
}

// storeResult stores the result of a sequence above answered.
func (s *session) storeResult(sequence uint64, result model.Result) {
	s.reserve(sequence)
	s.results[sequence%uint64(len(s.results))] = result
}

// reserve makes room for the results up to a sequence.
func (s *session) reserve(sequence uint64) {
	length := max(uint64(len(s.results)), 8)
	for sequence-s.answered > length {
		length *= 2
	}
	if length == uint64(len(s.results)) {
		return
	}
	old := s.results
	s.results = make([]model.Result, length)
	for i := range uint64(len(old)) {
		at := s.answered + 1 + i
		s.results[at%length] = old[at%uint64(len(old))]
	}
}

// forget drops the results up to answered.
func (s *session) forget(answered uint64) {
	if answered <= s.answered {
		return
	}
	if answered-s.answered >= uint64(len(s.results)) {
		clear(s.results)
	} else {
		for at := s.answered + 1; at <= answered; at++ {
			s.results[at%uint64(len(s.results))] = model.Result{}
		}
	}
	s.answered = answered
}

// frozenSession is a copy of a session for a snapshot.
type frozenSession struct {
	member uint64
	session
}

// freezeSessions copies the sessions, in the order of members.
func (m *Machine) freezeSessions() []frozenSession {
	frozen := make([]frozenSession, 0, len(m.sessions))
	for member, sess := range m.sessions {
		c := frozenSession{member: member, session: *sess}
		c.results = slices.Clone(sess.results)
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
