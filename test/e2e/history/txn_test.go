package history

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// txn returns a successful transaction that lasts from start to end and writes at the given revision.
func txn(start, end time.Duration, revision uint64, t Transaction) Operation {
	t.Succeeded = true
	return Operation{Kind: Txn, Start: start, End: end, Revision: revision, Outcome: Done, Txn: &t}
}

// elseTxn returns a transaction whose conditions fail, and which reads at the given store revision.
func elseTxn(start, end time.Duration, storeRevision uint64, t Transaction) Operation {
	return Operation{Kind: Txn, Start: start, End: end, StoreRevision: storeRevision, Outcome: Done, Txn: &t}
}

// Shorthands for steps and conditions.
func puts(key, value string) Step              { return Step{Put, key, value} }
func gets(key string) Step                     { return Step{Get, key, ""} }
func dels(key string) Step                     { return Step{Delete, key, ""} }
func steps(all ...Step) []Step                 { return all }
func saw(all ...Observation) []Observation     { return all }
func is(key string, revision uint64) Condition { return Condition{key, revision} }
func when(all ...Condition) []Condition        { return all }

// at returns the read o with the given consistency level and store revision.
func at(level Level, storeRevision uint64, o Operation) Operation {
	o.Level, o.StoreRevision, o.Age = level, storeRevision, -1
	return o
}

// aged returns the read o with a reported staleness.
func aged(age time.Duration, o Operation) Operation {
	o.Age = age
	return o
}

// within is a bounded read as of a revision.
func within(bound time.Duration, storeRevision uint64, o Operation) Operation {
	o = at(Bounded, storeRevision, o)
	o.Bound = bound
	return o
}

// withMinRevision returns the session read o with a minimum revision.
func withMinRevision(revision uint64, o Operation) Operation {
	o.ExpectedRevision = revision
	return o
}

func TestCheckAcceptsValidTransactions(t *testing.T) {
	both := Transaction{Then: steps(puts("k", "a"), puts("l", "b"))}
	for name, operations := range map[string][]Operation{
		"two keys at once": {txn(1, 2, 5, both), get("a", 3, 4, 5), on("l", get("b", 3, 4, 5))},
		"a put and a delete": {put("x", 0, 1, 1), txn(2, 3, 2, Transaction{Then: steps(dels("k"), puts("l", "b"))}),
			absent(Get, 4, 5), on("l", get("b", 4, 5, 2))},
		"a delete of nothing": {txn(2, 3, 2, Transaction{Then: steps(dels("k"), puts("l", "b"))}),
			absent(Get, 4, 5), put("c", 6, 7, 3)},
		"conditions that hold": {put("x", 0, 1, 1),
			txn(2, 3, 2, Transaction{If: when(is("k", 1), is("l", 0)), Then: steps(puts("k", "a"))})},
		"one that fails": {put("x", 0, 1, 1),
			elseTxn(2, 3, 1, Transaction{
				If:      when(is("k", 0)),
				Then:    steps(puts("k", "a")),
				Else:    steps(gets("k")),
				Results: saw(Observation{1, "x"}),
			})},
		"one that reads": {put("x", 0, 1, 1),
			txn(2, 3, 7, Transaction{
				Then:    steps(gets("k"), gets("m"), puts("l", "a")),
				Results: saw(Observation{1, "x"}, Observation{}, Observation{}),
			})},
		"one that is refused": {put("x", 0, 1, 1),
			asOf(1, failed(txn(2, 3, 0, Transaction{If: when(is("k", 0)), Then: steps(puts("k", "a"))}), Conflict))},
		"one never heard of": {put("x", 0, 1, 1), lost(txn(2, 3, 0, both)), get("x", 4, 5, 1)},
		"one that shows late": {put("x", 0, 1, 1), lost(txn(2, 3, 0, both)), asOf(1, get("x", 4, 5, 1)),
			asOf(2, get("a", 6, 7, 2)), asOf(2, on("l", get("b", 6, 7, 2)))},
		"one that may have deleted": {put("x", 0, 1, 1),
			lost(txn(2, 3, 0, Transaction{Then: steps(dels("k"), puts("l", "b"))})), asOf(2, absent(Get, 4, 5))},
		"one of which else happened": {lost(txn(1, 2, 0, Transaction{
			If: when(is("k", 9)), Then: steps(puts("k", "a")), Else: steps(puts("k", "b"), puts("l", "c")),
		})), asOf(3, get("b", 4, 5, 3)), asOf(3, on("l", get("c", 4, 5, 3)))},
		"old reads that don't deny it": {put("x", 0, 1, 1), put("y", 2, 3, 2), at(Local, 1, get("x", 4, 5, 1)),
			at(Session, 1, get("x", 4, 5, 1)), within(4, 1, get("x", 5, 6, 1)), aged(4, at(Local, 1, get("x", 5, 6, 1)))},
		"a session that goes on": {put("x", 0, 1, 1), put("y", 2, 3, 2),
			withMinRevision(2, at(Session, 2, get("y", 4, 5, 2)))},
		"an old read of what is gone": {put("x", 0, 1, 1), del(2, 3, 2),
			at(Local, 1, get("x", 4, 5, 1)), at(Local, 2, absent(Get, 6, 7))},
	} {
		if err := (&History{Operations: operations}).Check(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// These are parts of the messages of Check.
const (
	readMisses       = "a read misses"
	readInvents      = "a read sees what was not there"
	revisionGoesBack = "revisions go back"
)

var putBoth = Transaction{Then: steps(puts("k", "a"), puts("l", "b"))}

var txnViolations = map[string]struct {
	operations []Operation
	want       string
}{
	"half of it is lost": {
		[]Operation{txn(1, 2, 5, putBoth), asOf(5, get("a", 3, 4, 5)), asOf(5, on("l", absent(Get, 3, 4)))},
		readMisses,
	},
	"half of one that shows is lost": {
		[]Operation{lost(txn(1, 2, 0, putBoth)), asOf(5, get("a", 3, 4, 5)), asOf(5, on("l", absent(Get, 3, 4)))},
		readMisses,
	},
	"halves at two revisions": {
		[]Operation{lost(txn(1, 2, 0, putBoth)), asOf(6, get("a", 3, 4, 5)), asOf(6, on("l", get("b", 3, 4, 6)))},
		readInvents,
	},
	"both branches": {
		[]Operation{
			lost(txn(1, 2, 0, Transaction{If: when(is("m", 9)), Then: steps(puts("k", "a")), Else: steps(puts("l", "b"))})),
			asOf(5, get("a", 3, 4, 5)), asOf(5, on("l", get("b", 3, 4, 5))),
		},
		readInvents,
	},
	"a condition that doesn't hold": {
		[]Operation{put("x", 0, 1, 1), txn(2, 3, 2, Transaction{If: when(is("k", 0)), Then: steps(puts("l", "a"))})},
		"succeeds although",
	},
	"an old condition": {
		[]Operation{
			put("x", 0, 1, 1), put("y", 2, 3, 2), txn(4, 5, 3, Transaction{If: when(is("k", 1)), Then: steps(puts("l", "a"))}),
		},
		"succeeds although",
	},
	"another came between": {
		[]Operation{
			put("x", 0, 1, 1), put("y", 2, 9, 2), txn(2, 9, 3, Transaction{If: when(is("k", 1)), Then: steps(puts("l", "a"))}),
		},
		"succeeds although",
	},
	"a failure without a cause": {
		[]Operation{
			put("x", 0, 1, 1), elseTxn(2, 3, 1, Transaction{
				If:      when(is("k", 1)),
				Then:    steps(puts("l", "a")),
				Else:    steps(gets("k")),
				Results: saw(Observation{1, "x"}),
			}),
		},
		"fails although",
	},
	"a refusal without a cause": {
		[]Operation{
			put("x", 0, 1, 1),
			asOf(1, failed(txn(2, 3, 0, Transaction{If: when(is("k", 1)), Then: steps(puts("l", "a"))}), Conflict)),
		},
		"fails although",
	},
	"a get of before": {
		[]Operation{
			put("x", 0, 1, 1), put("y", 2, 9, 2),
			txn(2, 9, 3, Transaction{Then: steps(gets("k"), puts("l", "a")), Results: saw(Observation{1, "x"}, Observation{})}),
		},
		readInvents,
	},
	"a transaction that reads of old": {
		[]Operation{
			put("x", 0, 1, 1), put("y", 2, 3, 2),
			elseTxn(4, 5, 1, Transaction{
				If:      when(is("k", 0)),
				Then:    steps(puts("l", "a")),
				Else:    steps(gets("k")),
				Results: saw(Observation{1, "x"}),
			}),
		},
		revisionGoesBack,
	},
	"one revision for two": {
		[]Operation{put("x", 0, 9, 1), txn(0, 9, 1, Transaction{Then: steps(puts("l", "a"))})},
		"two writes have one revision",
	},
	"a value of two transactions": {[]Operation{txn(0, 1, 1, putBoth), txn(2, 3, 2, putBoth)}, "two writes of one value"},
	"a transaction that is lost":  {[]Operation{txn(1, 2, 5, putBoth), get("", 3, 4, 0)}, "key k: no store"},

	"a session that goes back": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), withMinRevision(2, at(Session, 1, get("x", 4, 5, 1)))},
		"a session goes back",
	},
	"a session that sees what never was": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), at(Session, 2, get("x", 4, 5, 1))},
		readInvents,
	},
	"a local read of two revisions": {
		[]Operation{put("x", 0, 1, 1), on("l", put("y", 2, 3, 2)), at(Local, 2, absent(Get, 4, 5))},
		readMisses,
	},
	"a local read that sees what is deleted": {
		[]Operation{put("x", 0, 1, 1), del(2, 3, 2), at(Local, 2, get("x", 4, 5, 1))},
		readInvents,
	},
	"an age that is understated": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), aged(1, at(Local, 1, get("x", 5, 6, 1)))},
		revisionGoesBack,
	},
	"an age of zero that is understated": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), aged(0, at(Session, 1, get("x", 5, 6, 1)))},
		revisionGoesBack,
	},
	"a bound that is passed": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), within(1, 1, get("x", 5, 6, 1))},
		revisionGoesBack,
	},
	"a bounded read of a smaller age": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 3, 2), aged(1, within(9, 1, get("x", 5, 6, 1)))},
		revisionGoesBack,
	},
	"a linear read after a local one": {
		[]Operation{put("x", 0, 1, 1), put("y", 2, 9, 2), at(Local, 2, get("y", 3, 4, 2)), asOf(1, get("x", 5, 6, 1))},
		revisionGoesBack,
	},
}

func TestCheckFindsTransactionAndLevelViolations(t *testing.T) {
	for name, c := range txnViolations {
		err := (&History{Operations: c.operations}).Check()
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want it to mention %q", name, err, c.want)
		}
	}
}

// randomTxnHistory returns a valid history on several keys, with transactions, reads of all levels, and some
// unknown outcomes.
func randomTxnHistory(r *rand.Rand, operations int) []Operation {
	keys := []string{"k", "l", "m"}
	states := []map[string]Observation{{}}
	var all []Operation
	for i := range operations {
		now := states[len(states)-1]
		next := map[string]Observation{}
		for key, sight := range now {
			next[key] = sight
		}
		key, other := keys[r.IntN(3)], keys[r.IntN(3)]
		revision := uint64(len(states))
		moment := time.Duration(10 * i)
		o := Operation{Worker: i, Kind: Get, Key: key, Start: moment - 1, End: moment + 1, Outcome: Done}
		switch r.IntN(6) {
		case 0:
			o.Kind, o.Value, o.Revision = Put, fmt.Sprint("v", i), revision
			next[key] = Observation{revision, o.Value}
		case 1, 2:
			t := Transaction{
				If:   when(is(key, now[key].Revision)),
				Then: steps(puts(key, fmt.Sprint("v", i))),
				Else: steps(gets(key)),
			}
			if other != key {
				t.If, t.Then = append(t.If, is(other, now[other].Revision)), append(t.Then, dels(other))
			}
			o.Key, o.Kind, o.Txn = "", Txn, &t
			if t.Succeeded = r.IntN(3) > 0; t.Succeeded {
				o.Revision = revision
				next[key] = Observation{revision, t.Then[0].Value}
				if other != key {
					delete(next, other)
				}
			} else {
				t.If[0].Revision += 1000
				t.Results, o.StoreRevision = saw(now[key]), revision-1
			}
		case 3:
			storeRevision := r.IntN(len(states))
			o = at(Local, uint64(storeRevision), o)
			o.Revision, o.Value = states[storeRevision][key].Revision, states[storeRevision][key].Value
		default:
			o.Revision, o.Value, o.StoreRevision = now[key].Revision, now[key].Value, revision-1
		}
		if o.Acknowledged() {
			states = append(states, next)
			if r.IntN(4) == 0 {
				o = lost(o)
			}
		}
		all = append(all, o)
	}
	return all
}

func TestCheckRandomTransactions(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	spoiled := 0
	for range 500 {
		all := randomTxnHistory(r, 40)
		if err := (&History{Operations: all}).Check(); err != nil {
			t.Fatalf("a good history: %v\n%s", err, formatOperations(all))
		}
		// The value of an acknowledged write can be read at only one key revision.
		known := map[uint64]bool{}
		for _, o := range all {
			known[o.Revision] = known[o.Revision] || o.Acknowledged()
		}
		for i, o := range all {
			if o.Kind == Get && known[o.Revision] {
				all[i].Revision++
				if err := (&History{Operations: all}).Check(); err == nil {
					t.Fatalf("a read of another revision passes: %v\n%s", all[i], formatOperations(all))
				}
				spoiled++
				break
			}
		}
	}
	if spoiled < 400 {
		t.Errorf("only %d histories were spoiled", spoiled)
	}
}
