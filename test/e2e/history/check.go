package history

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkTimeout limits the search for a linearization of one key's operations. A long search uses gigabytes of
// memory a minute. No search is needed if every write has a known revision.
const checkTimeout = 30 * time.Second

// ErrUndecided means that the search for a linearization timed out. The history may or may not be correct.
var ErrUndecided = errors.New("not decided in time, nor is any key after it")

// maxShown limits the operations listed in one violation, and the violations that Check returns.
const maxShown = 20

// Check returns an error that lists the keys that aren't linearizable, and the operations whose revisions
// contradict their order in time. The history must be complete: reading a value that no recorded operation wrote
// is a violation.
//
// Check stops at the first key whose search times out, and returns ErrUndecided if it found no violation. A key
// is always decided if all of its writes have a revision.
//
// To prove that nothing acknowledged was lost, append a read of every key that
// was made after all the rest.
func (h *History) Check() error { return h.checkWithin(checkTimeout) }

// checkWithin is Check with another limit for each key's search.
func (h *History) checkWithin(limit time.Duration) error {
	// A write of unknown outcome counts as Done if a read has returned its value.
	operations := resolveUnknownWrites(h.Operations)
	problems := slices.Concat(repeatedValues(operations), checkOrder(operations), contentsOf(operations).check(operations))
	var undecided error
	byKey := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		result := checkKey(byKey[key], limit)
		if result == porcupine.Ok {
			continue
		}
		if result == porcupine.Unknown {
			undecided = fmt.Errorf("key %s: %w", key, ErrUndecided)
			break
		}
		problems = append(problems, fmt.Errorf("key %s: no store with one copy answers like this:\n%s",
			key, formatOperations(byKey[key])))
	}
	if len(problems) == 0 {
		return undecided
	}
	if more := len(problems) - maxShown; more > 0 {
		problems = append(problems[:maxShown], fmt.Errorf("and %d more", more))
	}
	return errors.Join(problems...)
}

// byKey groups the operations by key, with transactions split into their steps. It omits the reads that aren't
// linearizable, because they may return old values.
func (h *History) byKey() map[string][]Operation {
	byKey := make(map[string][]Operation)
	for _, o := range splitByKey(resolveUnknownWrites(h.Operations)) {
		// The empty consistency level means linearizable.
		if o.Level == "" {
			byKey[o.Key] = append(byKey[o.Key], o)
		}
	}
	return byKey
}

// repeatedValues returns an error for each value that was written twice. The checks need unique values, to know
// which write a read observed.
func repeatedValues(operations []Operation) []error {
	var problems []error
	values := make(map[string]Operation)
	for _, o := range operations {
		for _, value := range o.values() {
			if before, twice := values[value]; twice {
				problems = append(problems, fmt.Errorf("two writes of one value prove nothing:\n%v\n%v", before, o))
			}
			values[value] = o
		}
	}
	return problems
}

// checkOrder compares revisions with the order in time, across all keys:
//
//   - No two writes have the same revision.
//   - A write's revision exceeds every revision observed before the write began.
//   - A read reflects every revision observed before its freshAsOf time.
//   - A read returns no value newer than its store revision, and a session read reaches the requested revision.
func checkOrder(operations []Operation) []error {
	return slices.Concat(checkRevisions(operations), checkRealTimeOrder(operations))
}

// checkRevisions checks the rules of checkOrder that don't depend on time.
func checkRevisions(operations []Operation) []error {
	var problems []error
	byRevision := make(map[uint64]Operation)
	for _, o := range operations {
		if o.Acknowledged() {
			if other, twice := byRevision[o.Revision]; twice {
				problems = append(problems, fmt.Errorf("two writes have one revision:\n%v\n%v", other, o))
			}
			byRevision[o.Revision] = o
		}
		// A read's Revision is the revision of the value that it returned. Its StoreRevision is the revision of
		// the whole store at that moment, or 0 if unknown.
		if o.Kind == Get && o.StoreRevision != 0 && o.Revision > o.StoreRevision {
			problems = append(problems, fmt.Errorf("a read of the future:\n%v", o))
		}
		if o.Level == Session && o.isSuccessfulRead() && o.StoreRevision < o.ExpectedRevision {
			problems = append(problems, fmt.Errorf("a session goes back:\n%v", o))
		}
	}
	return problems
}

// checkRealTimeOrder checks that each operation reflects all operations that had ended by its freshAsOf time.
func checkRealTimeOrder(operations []Operation) []error {
	var problems []error
	var timed []Operation
	for _, o := range operations {
		if o.observedRevision() != 0 {
			timed = append(timed, o)
		}
	}
	// Sweep through time. timed is ordered by freshAsOf, and ended has the same operations ordered by their end.
	ended := slices.SortedFunc(slices.Values(timed), func(a, b Operation) int { return cmp.Compare(a.End, b.End) })
	slices.SortFunc(timed, func(a, b Operation) int { return cmp.Compare(a.freshAsOf(), b.freshAsOf()) })
	var newest Operation // the highest observed revision among the operations that have ended
	for _, o := range timed {
		for len(ended) > 0 && ended[0].End < o.freshAsOf() {
			if ended[0].observedRevision() > newest.observedRevision() {
				newest = ended[0]
			}
			ended = ended[1:]
		}
		if o.missesRevision(newest.observedRevision()) {
			problems = append(problems, fmt.Errorf("revisions go back:\n%v\n%v", newest, o))
		}
	}
	return problems
}

// missesRevision reports whether the operation ran as if the store hadn't reached a revision yet.
func (o Operation) missesRevision(reached uint64) bool {
	if o.Acknowledged() {
		return o.Revision <= reached // A write must get a higher revision.
	}
	// A read must be served at that revision or later. 0 means that its revision is unknown.
	return o.StoreRevision != 0 && o.StoreRevision < reached
}

// observedRevision returns a revision that the store had certainly reached when the operation ended, or 0 if the
// operation shows none.
func (o Operation) observedRevision() uint64 {
	switch {
	case o.isSuccessfulRead():
		return max(o.StoreRevision, o.Revision)
	case o.Acknowledged():
		return o.Revision
	case o.Kind == Txn && o.Outcome == Done:
		// The transaction changed no key, so it has no revision of its own.
		return o.StoreRevision
	default:
		return 0
	}
}

// freshAsOf returns a time such that the operation must reflect every operation that ended before it. For a
// write or a linearizable read, this is its start. A weaker read may lag by the age that its response reported
// or by the bound that it requested, whichever is smaller. For example, a read that starts at 10 s with a bound
// of 3 s and an age of 1 s is fresh as of 9 s. A weaker read with neither may be arbitrarily stale.
func (o Operation) freshAsOf() time.Duration {
	switch {
	// A negative Age means that the response reported none.
	case o.Level == Bounded && (o.Age < 0 || o.Bound < o.Age):
		return o.Start - o.Bound
	case o.Level != "" && o.Age < 0:
		return math.MinInt64
	default:
		return o.Start - o.Age
	}
}

// porcupineCalls returns one key's operations in porcupine's form.
func porcupineCalls(operations []Operation) []porcupine.Operation {
	operations = resolveUnknownWrites(operations)
	// A swap's or a delete's result depends on the key's state, so it can reveal that an earlier write took
	// effect. Without swaps and deletes, only a read of the written value can reveal that.
	onlyPutsAndGets := !slices.ContainsFunc(operations, func(o Operation) bool { return o.Kind != Put && o.Kind != Get })
	var all []porcupine.Operation
	for _, o := range operations {
		end := int64(o.End)
		switch {
		case o.Outcome == Rejected:
			continue
		case o.Outcome == Unknown && onlyPutsAndGets:
			// No read saw this write, or resolveUnknownWrites would have marked it Done. Omitting it shortens
			// the search.
			continue
		case o.Outcome == Unknown:
			// The write may take effect at any later time.
			end = math.MaxInt64
		}
		all = append(all, porcupine.Operation{ClientId: o.Worker, Input: o, Call: int64(o.Start), Return: end})
	}
	return all
}

// formatOperations formats the last maxShown operations, one on each line. In a long history, the violation is
// usually at the end.
func formatOperations(operations []Operation) string {
	var text strings.Builder
	if more := len(operations) - maxShown; more > 0 {
		fmt.Fprintf(&text, "\t(%d earlier)\n", more)
		operations = operations[more:]
	}
	for _, o := range operations {
		fmt.Fprintf(&text, "\t%v\n", o)
	}
	return text.String()
}

// Save writes the history into a directory. history.txt lists the operations by start time, and history.html is
// Porcupine's visualization of each key's linearization, as far as it found one.
func (h *History) Save(dir string) error {
	ordered := slices.SortedFunc(slices.Values(h.Operations), func(a, b Operation) int {
		return cmp.Compare(a.Start, b.Start)
	})
	var text strings.Builder
	for _, o := range ordered {
		fmt.Fprintln(&text, o)
	}
	if err := os.WriteFile(filepath.Join(dir, "history.txt"), []byte(text.String()), 0o600); err != nil {
		return err
	}
	allKeys := model
	allKeys.Partition = partition
	var all []porcupine.Operation
	for _, operations := range h.byKey() {
		all = append(all, porcupineCalls(operations)...)
	}
	_, info := porcupine.CheckOperationsVerbose(allKeys, all, checkTimeout)
	return porcupine.VisualizePath(allKeys, info, filepath.Join(dir, "history.html"))
}

// partition splits operations by key.
func partition(all []porcupine.Operation) [][]porcupine.Operation {
	byKey := make(map[string][]porcupine.Operation)
	for _, one := range all {
		key := one.Input.(Operation).Key
		byKey[key] = append(byKey[key], one)
	}
	return slices.Collect(maps.Values(byKey))
}
