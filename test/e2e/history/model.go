package history

import (
	"github.com/anishathalye/porcupine"
)

// keyState is the state of one key in the sequential model.
type keyState struct {
	exists bool
	value  string
	// revision is the revision of the last write, if exact is set. After a write of unknown outcome it is only a
	// lower bound.
	revision uint64
	exact    bool
}

// afterWrite returns whether a write at revision is legal, and the state after it. Revisions must grow. Revision
// 0 means unknown, and is always legal.
func (s keyState) afterWrite(exists bool, value string, revision uint64) (bool, any) {
	next := keyState{exists: exists, value: value, revision: s.revision}
	if revision == 0 {
		return true, next
	}
	next.revision = revision
	next.exact = true
	return revision > s.revision, next
}

// mayBeAt reports whether the key exists and its last write may have the given revision.
func (s keyState) mayBeAt(revision uint64) bool {
	if !s.exists {
		return false
	}
	if s.exact {
		return revision == s.revision
	}
	return revision >= s.revision
}

// seenAt returns whether a client may have seen the key with the given revision, and the state with that
// revision made exact.
func (s keyState) seenAt(revision uint64) (bool, any) {
	next := s
	next.revision = revision
	next.exact = true
	return s.mayBeAt(revision), next
}

// satisfies reports whether the state meets a swap's condition. Values are unique, so comparing the expected
// value decides this even if the revision isn't exact.
func (s keyState) satisfies(o Operation) bool {
	if o.ExpectedRevision == 0 {
		return !s.exists
	}
	return s.mayBeAt(o.ExpectedRevision) && s.value == o.ExpectedValue
}

// model is the sequential specification of one key, for the Porcupine linearizability checker.
var model = porcupine.Model{
	Init:              func() any { return keyState{} },
	Step:              func(state, input, _ any) (bool, any) { return step(state.(keyState), input.(Operation)) },
	DescribeOperation: func(input, _ any) string { return input.(Operation).String() },
}

// step returns whether an operation's recorded result is legal in state s, and the state after the operation.
func step(s keyState, o Operation) (bool, any) {
	switch {
	case o.Outcome == Unknown:
		return stepUnknown(s, o)
	case o.absent():
		return !s.exists, s
	// A failed swap reports the revision that it found, or 0 for no key. That must differ from the expected one.
	case o.Outcome == Conflict && o.Revision == 0:
		return !s.exists && o.ExpectedRevision != 0, s
	case o.Outcome == Conflict && o.Revision == o.ExpectedRevision:
		return false, s
	case o.Outcome == Conflict:
		return s.seenAt(o.Revision)
	case o.Kind == Get:
		if s.value != o.Value {
			return false, s
		}
		return s.seenAt(o.Revision)
	case o.Kind == Delete && !s.exists, o.Kind == Swap && !s.satisfies(o):
		return false, s
	default:
		return s.afterWrite(!o.deletes(), o.Value, o.Revision)
	}
}

// stepUnknown applies a write of unknown outcome. The case that it never happened needs no handling: the checker
// can then order it after all other operations.
func stepUnknown(s keyState, o Operation) (bool, any) {
	deletesNothing := o.deletes() && !s.exists
	swapFails := o.Kind == Swap && !s.satisfies(o)
	if deletesNothing || swapFails {
		return true, s
	}
	// The swap's condition held, which reveals the revision before it.
	if o.Kind == Swap && o.ExpectedRevision != 0 {
		s.revision = o.ExpectedRevision
		s.exact = true
	}
	return s.afterWrite(!o.deletes(), o.Value, o.Revision)
}
