package model

// ChangedKey names a key that was put or deleted.
type ChangedKey struct{ Namespace, Key string }

// MaxListedChanges is the number of keys beyond which a ChangeList overflows.
const MaxListedChanges = 4096

// ChangeList is a bounded list of changed keys.
type ChangeList struct {
	Keys []ChangedKey
	// Overflowed means that every key may have changed.
	Overflowed bool
}

// Add records a changed key. A full list overflows.
func (l *ChangeList) Add(namespace, key string) {
	if l.Overflowed {
		return
	}
	if len(l.Keys) == MaxListedChanges {
		l.Overflow()
		return
	}
	l.Keys = append(l.Keys, ChangedKey{namespace, key})
}

// Overflow forgets the single keys: every key then counts as changed.
func (l *ChangeList) Overflow() { l.Keys, l.Overflowed = l.Keys[:0], true }

// Empty reports whether nothing has changed.
func (l *ChangeList) Empty() bool { return len(l.Keys) == 0 && !l.Overflowed }

// MoveTo appends the list to another and empties it.
func (l *ChangeList) MoveTo(other *ChangeList) {
	if l.Overflowed {
		other.Overflow()
	}
	for _, c := range l.Keys {
		other.Add(c.Namespace, c.Key)
	}
	l.Reset()
}

// Reset empties the list and keeps its capacity.
func (l *ChangeList) Reset() {
	clear(l.Keys) // Let the garbage collector free the strings.
	l.Keys = l.Keys[:0]
	l.Overflowed = false
}
