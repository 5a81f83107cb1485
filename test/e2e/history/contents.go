package history

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
)

// version is a key's state after one write.
type version struct {
	revision uint64
	exists   bool
	value    string
}

// contents reconstructs the store's state at each revision, from the writes whose revisions are known. It checks
// transactions and reads of any consistency level without a search: at revision r, each key must show its last
// write up to r. checkOrder checks that revisions follow real time. Together, the two checks show that the
// operations behaved as if they ran one at a time.
type contents struct {
	versions map[string][]version
	// unknownWrites holds the writes of unknown outcome, by key. They may have been applied at any revision.
	unknownWrites map[string][]Operation
}

// contentsOf collects the writes among operations. Pass the result of resolveUnknownWrites, so that every write
// whose value was read has a revision.
func contentsOf(operations []Operation) *contents {
	c := &contents{versions: map[string][]version{}, unknownWrites: map[string][]Operation{}}
	for _, o := range splitByKey(operations) {
		switch {
		case o.Acknowledged() && o.Revision != 0:
			written := version{revision: o.Revision, exists: !o.deletes(), value: o.Value}
			c.versions[o.Key] = append(c.versions[o.Key], written)
		case o.Outcome == Unknown && o.Kind != Get:
			c.unknownWrites[o.Key] = append(c.unknownWrites[o.Key], o)
		}
	}
	for _, versions := range c.versions {
		slices.SortStableFunc(versions, func(a, b version) int { return cmp.Compare(a.revision, b.revision) })
	}
	return c
}

// at returns a key's last known version up to a revision.
func (c *contents) at(key string, revision uint64) version {
	versions := c.versions[key]
	after := sort.Search(len(versions), func(i int) bool { return versions[i].revision > revision })
	if after == 0 {
		return version{}
	}
	return versions[after-1]
}

// mayHaveChanged reports whether a write of unknown outcome to key began before o ended.
func (c *contents) mayHaveChanged(key string, o Operation) bool {
	return slices.ContainsFunc(c.unknownWrites[key], func(w Operation) bool { return w.Start <= o.End })
}

// mayBeDeleted reports whether a delete of key, of unknown outcome, began before o ended.
func (c *contents) mayBeDeleted(key string, o Operation) bool {
	return slices.ContainsFunc(c.unknownWrites[key], func(w Operation) bool { return w.Start <= o.End && w.deletes() })
}

// check verifies every read whose store revision is known, and the conditions of every transaction.
func (c *contents) check(operations []Operation) []error {
	var problems []error
	for _, o := range splitByKey(operations) {
		if !o.isSuccessfulRead() || o.StoreRevision == 0 {
			continue
		}
		if problem := c.checkRead(o); problem != "" {
			problems = append(problems, fmt.Errorf("%s:\n%v", problem, o))
		}
	}
	for _, o := range operations {
		if o.Kind != Txn {
			continue
		}
		if problem := c.checkConditions(o); problem != "" {
			problems = append(problems, fmt.Errorf("%s:\n%v", problem, o))
		}
	}
	return problems
}

// checkRead compares a read's result with the key's version at the read's store revision. It returns "" if they
// are compatible.
func (c *contents) checkRead(o Operation) (problem string) {
	want := c.at(o.Key, o.StoreRevision)
	if o.absent() {
		if want.exists && !c.mayBeDeleted(o.Key, o) {
			return fmt.Sprintf("a read misses what revision %d wrote", want.revision)
		}
		return ""
	}
	if !want.exists || want.revision != o.Revision || want.value != o.Value {
		return fmt.Sprintf("a read sees what was not there: last is known %+v", want)
	}
	return ""
}

// checkConditions checks that a transaction took the branch that its conditions select. It returns "" if it did,
// or if the branch can't be determined.
func (c *contents) checkConditions(o Operation) (problem string) {
	if o.Outcome != Done && o.Outcome != Conflict {
		return "" // The store may not have evaluated the conditions.
	}
	if o.Revision == 0 && o.StoreRevision == 0 {
		return "" // It evaluated them at an unknown revision.
	}
	// The conditions were evaluated just before the transaction's own revision, or at StoreRevision if it
	// changed nothing.
	evaluatedAt := o.StoreRevision
	if o.Revision != 0 {
		evaluatedAt = o.Revision - 1
	}
	succeeded := o.Outcome == Done && o.Txn.Succeeded
	allCertainlyHold := true
	for _, condition := range o.Txn.If {
		found := c.at(condition.Key, evaluatedAt)
		holds := found.meets(condition)
		if succeeded && !holds && !c.unknownWriteMayMeet(condition, found, o) {
			return fmt.Sprintf("a transaction succeeds although %s is %+v", condition.Key, found)
		}
		if !holds || c.mayHaveChanged(condition.Key, o) {
			allCertainlyHold = false
		}
	}
	if allCertainlyHold && !succeeded {
		return "a transaction fails although all its conditions hold"
	}
	return ""
}

// meets reports whether a condition holds for this version of its key. Revision 0 requires a missing key.
func (v version) meets(condition Condition) bool {
	if condition.Revision == 0 {
		return !v.exists
	}
	return v.exists && v.revision == condition.Revision
}

// unknownWriteMayMeet reports whether a write of unknown outcome, after the key's last known version, could have
// made a condition of the transaction txn hold.
func (c *contents) unknownWriteMayMeet(condition Condition, lastKnown version, txn Operation) bool {
	if condition.Revision == 0 {
		return c.mayBeDeleted(condition.Key, txn)
	}
	return lastKnown.revision < condition.Revision && c.mayHaveChanged(condition.Key, txn)
}
