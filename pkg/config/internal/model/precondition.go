package model

// Precondition is a condition on a key that Apply checks before a command takes effect.
// The zero value always holds.
type Precondition struct {
	kind PreconditionKind
	// number is a revision or a version.
	number uint64
}

// PreconditionKind is stored in the log: numbers are never given a new meaning.
type PreconditionKind uint8

// The kinds of preconditions. The log stores these numbers, so they never change.
const (
	ConditionNone       PreconditionKind = 0
	ConditionAtRevision PreconditionKind = 1
	conditionExists     PreconditionKind = 2
	// ConditionEnd is one past the last kind that a put or delete takes.
	ConditionEnd PreconditionKind = 3
	// ConditionAtVersion is valid only in transactions.
	ConditionAtVersion PreconditionKind = 3
)

// IfRevision holds if the key's modification revision is revision. An absent key has
// revision 0.
func IfRevision(revision uint64) Precondition {
	return Precondition{kind: ConditionAtRevision, number: revision}
}

// IfAbsent holds while the key doesn't exist.
func IfAbsent() Precondition { return IfRevision(0) }

// IfExists holds while the key exists, whatever its revision.
func IfExists() Precondition { return Precondition{kind: conditionExists} }

// IfVersion holds if the key's Entry.Version is version. An absent key has version 0. Only
// transactions accept it.
func IfVersion(version uint64) Precondition {
	return Precondition{kind: ConditionAtVersion, number: version}
}

// Holds reports whether p is true for a key. current is the key's live entry, or nil if it is absent.
func Holds(p Precondition, current *Entry) bool {
	switch p.kind {
	case ConditionAtRevision:
		return ModRevisionOf(current) == p.number
	case conditionExists:
		return current != nil
	case ConditionAtVersion:
		if current == nil {
			return p.number == 0
		}
		return current.Version == p.number
	default:
		return true
	}
}

// Allows reports whether the condition holds for something that was last changed at a
// revision, or is absent if revision is 0.
func (p Precondition) Allows(revision uint64) bool {
	if revision == 0 {
		return Holds(p, nil)
	}
	return Holds(p, &Entry{ModRevision: revision})
}

// NewPrecondition returns the precondition that a command stores as a kind and an operand.
func NewPrecondition(kind PreconditionKind, operand uint64) Precondition {
	return Precondition{kind: kind, number: operand}
}

// KindOf returns the kind that a command stores for p.
func KindOf(p Precondition) PreconditionKind { return p.kind }

// OperandOf returns the revision or version with which p compares.
func OperandOf(p Precondition) uint64 { return p.number }
