package config_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestARollbackWritesWhatWasAsANewRevision(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(put("a/1", "old"), put("a/2", "gone"), put("a/3", "same"), put("b", "old"))
	fake.Apply(put("a/1", "new"), del("a/2"), put("a/4", "added"), put("b", "new"),
		put("a/3", "other"), put("a/3", "same"))
	got, err := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: "a/", To: 4, Reason: "it broke"})
	if err != nil || got.Revision != 11 || got.Changes != 3 {
		t.Fatalf("%+v, %v", got, err)
	}
	page, _, err := store.List(t.Context(), "pay", config.ListOptions{}, config.ReadOptions{})
	if err != nil || listed(page) != "a/1=old a/2=gone a/3=same b=new" {
		t.Errorf("the store holds %q, %v", listed(page), err)
	}
	v := fake.State.View()
	r := v.RevisionAt(11)
	if r.Reason != "it broke" || len(statetest.ChangesOf(r)) != 3 || !statetest.ChangesOf(r)[2].Entry.Deleted() {
		t.Errorf("the revision is %+v", r)
	}
	if e := v.Get("pay", "a/1"); e.Version != 3 || e.CreateRevision != 1 || e.ModRevision != 11 {
		t.Errorf("what was changed is %+v", e)
	}
	if e := v.Get("pay", "a/2"); e.Version != 1 || e.CreateRevision != 11 {
		t.Errorf("what was deleted is %+v", e)
	}
	if e := v.Get("pay", "a/3"); e.ModRevision != 10 {
		t.Errorf("what reads the same was written again: %+v", e)
	}
	got, err = store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: "a/", To: 4})
	if err != nil || got.Revision != 11 || got.Changes != 0 {
		t.Errorf("a second time: %+v, %v", got, err)
	}
	// A rollback is undone by another.
	if _, err := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", To: 10}); err != nil {
		t.Error(err)
	}
	if page, _, _ := store.List(t.Context(), "pay", config.ListOptions{},
		config.ReadOptions{}); listed(page) != "a/1=new a/3=same a/4=added b=new" {
		t.Errorf("after its undoing: %q", listed(page))
	}
}

func TestRollbackRejectsInvalidRequest(t *testing.T) {
	fake := &fakeReplicator{log: *newLog(t)}
	fake.State = statetest.Limits{Quota: 5000, AgeMillis: 1000, Revisions: 2, Bytes: 1 << 20}.NewState()
	store, err := config.NewStore(fake.State, fake, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	fake.Apply(put("a", strings.Repeat("v", 3000)), del("a"), put("b", strings.Repeat("v", 3000)))
	rollback := func(to uint64) error {
		_, err := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: "a", To: to})
		return err
	}
	if err := rollback(1); !errors.Is(err, config.ErrQuota) {
		t.Errorf("beyond the quota: %v", err)
	}
	if err := rollback(4); !errors.Is(err, config.ErrFutureRevision) {
		t.Errorf("to a future revision: %v", err)
	}
	fake.Idle(1, config.Stamp{ElapsedMillis: 2000})
	var pruned *config.PrunedError
	if err := rollback(0); !errors.As(err, &pruned) || pruned.Oldest != 1 {
		t.Errorf("to a pruned revision: %v", err)
	}
	for _, r := range []config.Rollback{
		{Namespace: "P"}, {Namespace: "pay", Prefix: "/"}, {Namespace: "pay", To: 1 << 60},
		{Namespace: "pay", To: 2, From: 1},
		{Namespace: "pay", Reason: "a\nb"}, {Namespace: "pay", Reason: strings.Repeat("r", config.MaxReasonBytes+1)},
	} {
		if _, err := store.Rollback(t.Context(), r); !errors.Is(err, config.ErrInvalid) {
			t.Errorf("%+v: %v", r, err)
		}
	}
	if v := fake.State.View(); v.Revision != 3 {
		t.Errorf("a refused rollback made revision %d", v.Revision)
	}
}

func TestARollbackUndoesNothingThatWasWrittenSinceItWasSeen(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(put("a/1", "old"), put("b", "old"), put("a/1", "new"), put("a/2", "new")) // revisions 1 to 4
	fake.Apply(put("b", "other"), put("a/1", "mistyped"), put("a/1", "new"))
	rollback := func(from uint64) (config.Result, error) {
		return store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: "a/", To: 1, From: from})
	}
	if _, err := rollback(8); !errors.Is(err, config.ErrFutureRevision) {
		t.Errorf("seen at a future revision: %v", err)
	}
	for from, current := range map[uint64]uint64{3: 4, 6: 7} {
		var conflict *config.ConflictError
		if _, err := rollback(from); !errors.As(err, &conflict) ||
			*conflict != (config.ConflictError{Current: current, Revision: 7}) {
			t.Errorf("seen at %d: %v, want a conflict with revision %d", from, err, current)
		}
	}
	// Neither a change under another prefix, nor a key with its content of revision 4 again, is a conflict.
	if got, err := rollback(4); err != nil || got.Revision != 8 || got.Changes != 2 {
		t.Errorf("seen at 4: %+v, %v, want two changes", got, err)
	}
	fake.Apply(del("a/1"))
	var conflict *config.ConflictError
	if _, err := rollback(8); !errors.As(err, &conflict) || conflict.Current != 0 {
		t.Errorf("after a key was deleted: %v, want a conflict with its absence", err)
	}
}

func TestARollbackOfTooMuchIsRefusedAsAWhole(t *testing.T) {
	l := newLog(t)
	for i := range config.MaxRevisionChanges + 1 {
		l.Index++
		l.State.Apply(l.Index, config.Stamp{}, config.Origin{}, encode(t, put(fmt.Sprint("k", i), "")))
	}
	for to, want := range map[uint64]config.Outcome{0: config.OutcomeTooLarge, 1: config.OutcomeApplied} {
		other := &log{T: t, State: config.NewState(), Index: l.Index}
		statetest.RestoreInto(t, other.State, l.State)
		before := other.State.View().Revision
		got := other.Apply(&config.Rollback{Namespace: "pay", To: to})
		if got.Outcome != want || (want == config.OutcomeApplied) != (got.Revision == before+1) {
			t.Errorf("to %d: %+v", to, got)
		}
		if want == config.OutcomeTooLarge && !errors.Is(got.Err(), config.ErrTooLarge) {
			t.Errorf("to %d: %v", to, got.Err())
		}
	}
	large := newLog(t)
	for i := range 5 {
		large.Apply(put(fmt.Sprint("k", i), strings.Repeat("v", config.MaxValueBytes)))
	}
	for i := range 5 {
		large.Apply(del(fmt.Sprint("k", i)))
	}
	if got := large.Apply(&config.Rollback{Namespace: "pay", To: 5}); got.Outcome != config.OutcomeTooLarge {
		t.Errorf("ten MiB: %+v", got)
	}
}

// This test makes more changes than a journal scan covers, both inside and outside the prefix.
func TestALongHistoryKeepsRollbacksAndDifferencesShort(t *testing.T) {
	const many = config.MaxChangeSteps + 1
	l := newLog(t)
	l.Apply(put("a/1", "old"), put("a/2", "gone"), put("a/3", "same"))
	rewrite := func() {
		for i := 0; i < many; {
			var operations []config.Operation
			for ; len(operations) < 100 && i < many; i++ {
				operations = append(operations, putOp(fmt.Sprintf("b/%05d", i), "b"))
			}
			l.Apply(&config.Txn{Namespace: "pay", Then: operations})
		}
	}
	rewrite()
	first := l.State.View().Revision
	l.Apply(put("a/1", "new"), del("a/2"), put("a/4", "added"), put("a/3", "same"))
	rewrite()
	for _, prefix := range []string{"", "a/", "b/", "c"} {
		got, pages := "", 0
		o := config.DiffOptions{Prefix: prefix, From: first, To: l.State.View().Revision}
		for more := true; more; more = o.After != "" {
			page, err := l.State.View().Diff("pay", o)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range page.Differences {
				got += fmt.Sprintf("%s %s>%s, ", d.Key, valueOf(d.Before), valueOf(d.After))
			}
			o.After = page.Next
			pages++
		}
		want, most := "", 1
		if prefix == "" || prefix == "a/" {
			want = "a/1 old>new, a/2 gone>, a/4 >added, "
		}
		if prefix == "" || prefix == "b/" {
			most = many/config.MaxPageSteps + 1
		}
		if got != want || pages != most {
			t.Errorf("under %q differs %q in %d pages, want %q in %d", prefix, got, pages, want, most)
		}
	}
	for _, c := range []struct {
		rollback config.Rollback
		want     config.Outcome
		changes  uint32
	}{
		{config.Rollback{Namespace: "pay", To: first}, config.OutcomeTooLarge, 0},
		{config.Rollback{Namespace: "pay", Prefix: "b/", To: first}, config.OutcomeTooLarge, 0},
		{config.Rollback{Namespace: "pay", Prefix: "b/0", To: first}, config.OutcomeApplied, 0},
		{config.Rollback{Namespace: "none", To: first}, config.OutcomeApplied, 0},
		{config.Rollback{Namespace: "pay", Prefix: "a/", To: first}, config.OutcomeApplied, 3},
		// Recent changes are still found in the journal.
		{config.Rollback{Namespace: "pay", To: l.State.View().Revision}, config.OutcomeApplied, 3},
	} {
		if got := l.Apply(&c.rollback); got.Outcome != c.want || got.Changes != c.changes {
			t.Errorf("%+v: %+v", c.rollback, got)
		}
	}
}

func TestDiffComparesContent(t *testing.T) {
	l := newLog(t)
	l.Apply(put("a", "1"), put("b", "1"), put("c", "1"), put("d", "1"))
	l.Apply(put("a", "2"), del("b"), put("e", "1"), put("c", "9"), put("c", "1"),
		put("f", "1"), del("f"), del("d"), put("d", "1"))
	l.Apply(&config.Put{Namespace: "other", Key: "a", Value: []byte("1")})
	v := l.State.View()
	for _, c := range []struct {
		o    config.DiffOptions
		want string
	}{
		{config.DiffOptions{From: 4, To: v.Revision}, "a 1>2, b 1>, e >1, "},
		{config.DiffOptions{From: v.Revision, To: 4}, "a 2>1, b >1, e 1>, "},
		{config.DiffOptions{From: 4, To: 8}, "a 1>2, b 1>, c 1>9, e >1, "},
		{config.DiffOptions{From: 4, To: v.Revision, Prefix: "b"}, "b 1>, "},
		{config.DiffOptions{From: 4, To: 4}, ""},
	} {
		for _, limit := range []int{0, 1, 2} {
			got, pages := "", 0
			c.o.Limit, c.o.After = limit, ""
			for more := true; more; more = c.o.After != "" {
				page, err := v.Diff("pay", c.o)
				if err != nil || (limit > 0 && len(page.Differences) > limit) {
					t.Fatal(page, err)
				}
				for _, d := range page.Differences {
					got += fmt.Sprintf("%s %s>%s, ", d.Key, valueOf(d.Before), valueOf(d.After))
				}
				c.o.After = page.Next
				pages++
			}
			if got != c.want || pages > 6 {
				t.Errorf("%+v: %q in %d pages, want %q", c.o, got, pages, c.want)
			}
		}
	}
	for name, o := range map[string]config.DiffOptions{"limit": {Limit: -1}, "prefix": {Prefix: "/"}} {
		if _, err := v.Diff("pay", o); !errors.Is(err, config.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := v.Diff("pay", config.DiffOptions{To: 99}); !errors.Is(err, config.ErrFutureRevision) {
		t.Errorf("a future revision: %v", err)
	}
}

func valueOf(e *config.Entry) string {
	if e == nil {
		return ""
	}
	return string(e.Value)
}

// The error must be ErrPruned, even if the remaining old values violate a schema.
func TestARollbackToAPrunedRevisionSaysSo(t *testing.T) {
	fake := &fakeReplicator{log: *newLog(t)}
	fake.State = statetest.Limits{Quota: 1 << 20, AgeMillis: 1000, Revisions: 2, Bytes: 1 << 20}.NewState()
	store, err := config.NewStore(fake.State, fake, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	fake.Apply(put("a", "no object"), put("b", "1"), put("b", "2"), put("b", "3"))
	fake.Idle(1, config.Stamp{ElapsedMillis: 2000})
	fake.Apply(del("a"))
	if _, err := store.AttachSchema(t.Context(), *attach("", statetest.ObjectSchema)); !errors.Is(err, config.ErrSchema) {
		t.Fatalf("b is an object: %v", err)
	}
	if _, err := store.AttachSchema(t.Context(), *attach("a", statetest.ObjectSchema)); err != nil {
		t.Fatal(err)
	}
	oldest := fake.State.View().Oldest()
	for to := range oldest {
		var pruned *config.PrunedError
		if _, err := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", To: to}); !errors.As(err, &pruned) ||
			pruned.Oldest != oldest {
			t.Errorf("to %d, with %d the oldest: %v", to, oldest, err)
		}
	}
	if oldest < 2 {
		t.Errorf("the oldest revision is %d", oldest)
	}
}

// If From is unreadable, the store can't tell which changes the caller has reviewed.
func TestRollbackToReleaseRejectsUnreadableFrom(t *testing.T) {
	store, fake := channelStore(t)
	pruned := store.Revision()
	fake.Apply(put("b", "1"), &config.Purge{Namespace: "pay"})
	current := store.Revision()
	back := config.Rollback{Namespace: "pay", Prefix: "a/", ToRelease: "v1"}
	for from, want := range map[uint64]error{pruned: config.ErrPruned, current + 1: config.ErrFutureRevision} {
		back.From = from
		if _, _, _, err := store.TryRollback(t.Context(), back); !errors.Is(err, want) {
			t.Errorf("TryRollback from %d = %v, want %v", from, err, want)
		}
		if _, err := store.Rollback(t.Context(), back); !errors.Is(err, want) || store.Revision() != current {
			t.Errorf("Rollback from %d = %v at revision %d, want %v at %d", from, err, store.Revision(), want, current)
		}
	}
	back.From = current
	fails(t, nil)(store.Rollback(t.Context(), back))
	if got := valueOf(store.Current().Get("pay", "a/k")); got != "1" {
		t.Errorf("value after a rollback from the current revision = %q, want 1", got)
	}
}
