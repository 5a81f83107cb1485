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
	c := &contents{map[string][]version{}, map[string][]Operation{}}
	for _, o := range splitByKey(operations) {
		switch {
		case o.Acknowledged() && o.Revision != 0:
			c.versions[o.Key] = append(c.versions[o.Key], version{o.Revision, !o.deletes(), o.Value})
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

// mayHaveChanged reports whether a write of unknown outcome to key began before o ended. With deletesOnly, it
// considers only deletes.
func (c *contents) mayHaveChanged(key string, o Operation, deletesOnly bool) bool {
	return slices.ContainsFunc(c.unknownWrites[key], func(w Operation) bool {
		return w.Start <= o.End && (!deletesOnly || w.deletes())
	})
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
	switch {
	// A delete of unknown outcome would explain a missing key.
	case o.absent() && want.exists && !c.mayHaveChanged(o.Key, o, true):
		return fmt.Sprintf("a read misses what revision %d wrote", want.revision)
	case !o.absent() && (!want.exists || want.revision != o.Revision || want.value != o.Value):
		return fmt.Sprintf("a read sees what was not there: last is known %+v", want)
	}
	return ""
}

// checkConditions checks that a transaction took the branch that its conditions select. It returns "" if it did,
// or if that can't be determined.
func (c *contents) checkConditions(o Operation) (problem string) {
	// The conditions were evaluated just before the transaction's own revision, or at StoreRevision if it
	// changed nothing.
	evaluatedAt := o.StoreRevision
	if o.Revision != 0 {
		evaluatedAt = o.Revision - 1
	}
	// There is nothing to check unless the store evaluated the conditions, and at a known revision.
	if (o.Outcome != Done && o.Outcome != Conflict) || (evaluatedAt == 0 && o.Revision == 0) {
		return ""
	}
	allCertainlyHold := true
	for _, condition := range o.Txn.If {
		found := c.at(condition.Key, evaluatedAt)
		// holds says that the known writes meet the condition, and mayHold that a write of unknown outcome could
		// have met it. A condition with revision 0 requires a missing key, so only a delete can help it.
		holds, mayHold := !found.exists, c.mayHaveChanged(condition.Key, o, true)
		if condition.Revision != 0 {
			holds = found.exists && found.revision == condition.Revision
			mayHold = found.revision < condition.Revision && c.mayHaveChanged(condition.Key, o, false)
		}
		if o.Outcome == Done && o.Txn.Succeeded && !holds && !mayHold {
			return fmt.Sprintf("a transaction succeeds although %s is %+v", condition.Key, found)
		}
		allCertainlyHold = allCertainlyHold && holds && !c.mayHaveChanged(condition.Key, o, false)
	}
	if allCertainlyHold && (o.Outcome == Conflict || !o.Txn.Succeeded) {
		return "a transaction fails although all its conditions hold"
	}
	return ""
}
