package model

// ChangedKey names a key that was put or deleted.
type ChangedKey struct{ Namespace, Key string }

// MaxListedChanges is the number of keys, or of namespaces, beyond which a ChangeList overflows.
const MaxListedChanges = 4096

// ChangeList is a bounded list of changed keys.
type ChangeList struct {
	Keys []ChangedKey
	// Namespaces lists the namespaces in which every key counts as changed.
	Namespaces []string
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

// AddNamespace records that every key of a namespace counts as changed. A full list overflows.
func (l *ChangeList) AddNamespace(namespace string) {
	if l.Overflowed {
		return
	}
	if len(l.Namespaces) == MaxListedChanges {
		l.Overflow()
		return
	}
	l.Namespaces = append(l.Namespaces, namespace)
}

// Overflow forgets the single keys and namespaces: every key then counts as changed.
func (l *ChangeList) Overflow() {
	l.Reset()
	l.Overflowed = true
}

// Empty reports whether nothing has changed.
func (l *ChangeList) Empty() bool { return len(l.Keys) == 0 && len(l.Namespaces) == 0 && !l.Overflowed }

// MoveTo appends the list to another and empties it.
func (l *ChangeList) MoveTo(other *ChangeList) {
	if l.Overflowed {
		other.Overflow()
	}
	for _, c := range l.Keys {
		other.Add(c.Namespace, c.Key)
	}
	for _, namespace := range l.Namespaces {
		other.AddNamespace(namespace)
	}
	l.Reset()
}

// Reset empties the list and keeps its capacity.
func (l *ChangeList) Reset() {
	clear(l.Keys) // Let the garbage collector free the strings.
	clear(l.Namespaces)
	l.Keys = l.Keys[:0]
	l.Namespaces = l.Namespaces[:0]
	l.Overflowed = false
}
