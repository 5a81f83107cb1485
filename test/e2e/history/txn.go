package history

import (
	"fmt"
	"slices"
	"strings"
)

// Transaction reads and writes several keys atomically. It runs Then if all conditions hold, and Else otherwise.
// A key occurs at most once in a branch.
type Transaction struct {
	If   []Condition `json:"if"`
	Then []Step      `json:"then"`
	Else []Step      `json:"else,omitempty"`
	// Succeeded is set if all conditions held.
	Succeeded bool `json:"succeeded,omitempty"`
	// Results has an element for each step of the executed branch: the value and revision for a get, and the
	// zero value for other steps. It is empty if the client got no response.
	Results []Observation `json:"saw,omitempty"`
}

// Condition requires a key to have a given revision. Revision 0 requires that the key doesn't exist.
type Condition struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision,omitempty"`
}

// Step is one operation of a transaction: a Get, Put or Delete. A delete does
// nothing when there is no such key.
type Step struct {
	Kind  Kind   `json:"kind"`
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
}

// Observation is the result of reading a key. Revision 0 means that the key doesn't exist.
type Observation struct {
	Revision uint64 `json:"revision,omitempty"`
	Value    string `json:"value,omitempty"`
}

// Branch returns the steps that were executed.
func (t *Transaction) Branch() []Step {
	if t.Succeeded {
		return t.Then
	}
	return t.Else
}

// String formats the transaction as one line.
func (t *Transaction) String() string {
	var text strings.Builder
	text.WriteString("txn if")
	for _, c := range t.If {
		fmt.Fprintf(&text, " %s=%d", c.Key, c.Revision)
	}
	text.WriteString(" then" + stepsText(t.Then) + " else" + stepsText(t.Else))
	if len(t.Results) > 0 {
		fmt.Fprintf(&text, " (succeeded: %t, saw %v)", t.Succeeded, t.Results)
	}
	return text.String()
}

func stepsText(steps []Step) (text string) {
	for _, s := range steps {
		text += fmt.Sprintf(" %s %s %q", s.Kind, s.Key, s.Value)
	}
	return text
}

// splitByKey returns a transaction's steps as single-key operations, and any other operation unchanged. If a
// transaction's outcome is unknown, it returns the writes of both branches. It omits the conditions, which
// contents.checkConditions checks.
func (o Operation) splitByKey() []Operation {
	if o.Kind != Txn {
		return []Operation{o}
	}
	steps, results := o.Txn.Branch(), o.Txn.Results
	switch o.Outcome {
	case Done:
	case Unknown:
		steps = slices.Concat(o.Txn.Then, o.Txn.Else)
		results = nil
	default:
		return nil
	}
	var parts []Operation
	for i, s := range steps {
		part := o
		part.Txn = nil
		part.Kind = s.Kind
		part.Key = s.Key
		part.Value = s.Value
		switch {
		case s.Kind == Delete:
			// Unlike a plain Delete, a transaction's delete also succeeds if the key is missing, so it has its
			// own kind.
			part.Kind = txnDelete
		case s.Kind == Get && results == nil:
			continue
		case s.Kind == Get:
			part.Revision = results[i].Revision
			part.Value = results[i].Value
			part.StoreRevision = o.readRevision()
		}
		// If a finished transaction has no revision, its writes changed nothing.
		if s.Kind == Get || o.Outcome == Unknown || o.Revision != 0 {
			parts = append(parts, part)
		}
	}
	return parts
}

// readRevision returns the store revision at which the operation read, or 0 if unknown. A transaction reads no
// key that it writes, so the keys that it reads are the same before and after it. Its own revision can therefore
// stand for the revision of its reads.
func (o Operation) readRevision() uint64 {
	if o.Kind == Txn && o.Revision != 0 {
		return o.Revision
	}
	return o.StoreRevision
}

// splitByKey splits all transactions among operations into single-key operations.
func splitByKey(operations []Operation) []Operation {
	var all []Operation
	for _, o := range operations {
		all = append(all, o.splitByKey()...)
	}
	return all
}

// values returns the values that the operation may write, in either branch of a transaction.
func (o Operation) values() (values []string) {
	switch o.Kind {
	case Put, Swap:
		return []string{o.Value}
	case Txn:
		for _, s := range slices.Concat(o.Txn.Then, o.Txn.Else) {
			if s.Kind == Put {
				values = append(values, s.Value)
			}
		}
	}
	return values
}

// wroteElse reports whether the Else branch puts the value.
func (t *Transaction) wroteElse(value string) bool {
	return slices.ContainsFunc(t.Else, func(s Step) bool { return s.Kind == Put && s.Value == value })
}

// resolveUnknownWrites returns a copy of operations in which each write of unknown outcome is marked Done
// if a read returned its value. The write gets the revision that the read saw, and ends when the first such
// read ended.
func resolveUnknownWrites(operations []Operation) []Operation {
	first := make(map[string]Operation) // the read of each value that ended first
	for _, o := range splitByKey(operations) {
		if o.Kind != Get || o.Outcome != Done || o.Revision == 0 {
			continue
		}
		if other, ok := first[o.Value]; !ok || o.End < other.End {
			first[o.Value] = o
		}
	}
	resolved := slices.Clone(operations)
	for i := range resolved {
		o := &resolved[i]
		if o.Outcome != Unknown {
			continue
		}
		for _, value := range o.values() {
			read, ok := first[value]
			if !ok {
				continue
			}
			o.Outcome = Done
			o.Revision = read.Revision
			o.End = max(read.End, o.Start)
			// Values are unique, so the value shows which branch ran. Copy the transaction, which the caller's
			// slice shares.
			if o.Kind == Txn {
				t := *o.Txn
				t.Succeeded = !t.wroteElse(value)
				t.Results = nil
				o.Txn = &t
			}
			break
		}
	}
	return resolved
}
