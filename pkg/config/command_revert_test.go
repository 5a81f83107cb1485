package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// because is a command with a reason.
type because struct {
	reason  string
	command statetest.Command
}

func (b because) Encode() ([]byte, error) {
	command, err := b.command.Encode()
	if err != nil {
		return nil, err
	}
	return config.Because(b.reason, command)
}

func newestLog(t *testing.T) *log {
	l := newLog(t)
	l.Apply(&config.FirstLevel{Level: feature.ReasonLevel})
	return l
}

// revert draws a revert, applies it to both and compares what they say.
func (m *floorModel) revert() (one logEntry) {
	number := max(1, m.revision+1-min(m.revision, uint64(m.random.IntN(12))))
	namespace, target := modelNamespaces[m.random.IntN(3)], m.past[number]
	if len(target.changed) > 0 && m.random.IntN(5) != 0 {
		namespace, _, _ = strings.Cut(target.changed[0], "/")
	}
	want, changes := config.OutcomeApplied, []modelChange(nil)
	same := func(a, b modelMap, path string) bool {
		return (a[path].version == 0) == (b[path].version == 0) && a[path].value == b[path].value &&
			a[path].mediaType == b[path].mediaType
	}
	for _, path := range target.changed {
		switch then, existed := m.past[number-1].keys[path]; {
		case same(m.past[number-1].keys, target.keys, path):
		case !same(m.keys, target.keys, path):
			want = config.OutcomeConflict
		case existed:
			changes = append(changes, modelChange{path, &then})
		default:
			changes = append(changes, modelChange{path, nil})
		}
	}
	switch {
	case number <= m.l.State.View().Floor(namespace):
		want = config.OutcomePruned
	case m.changedIn(namespace, number) == nil:
		want = config.OutcomeNotFound
	case want == config.OutcomeApplied && m.reason == "":
		want = m.commit(0, fmt.Sprint("revert of revision ", number), changes...)
	case want == config.OutcomeApplied:
		want = m.commit(0, "", changes...)
	}
	m.reverts[want]++
	m.l.Index++
	one.command = encode(m.t, &config.Revert{Namespace: namespace, Revision: number})
	if got := m.l.State.Apply(m.l.Index, one.stamp, config.Origin{}, m.signed(one.command)); got.Outcome != want ||
		got.Revision != m.revision {
		m.t.Fatalf("index %d: a revert of %d gave %+v, want outcome %d at revision %d",
			m.l.Index, number, got, want, m.revision)
	}
	return one
}

// compareActivity compares the activity of all namespaces, including reasons, with the model.
func (m *floorModel) compareActivity(v *config.View) {
	got, want := map[uint64]string{}, map[uint64]string{}
	for number, r := range m.past {
		if len(r.changed) == 0 {
			continue
		}
		if namespace, _, _ := strings.Cut(r.changed[0], "/"); number > v.Floor(namespace) {
			want[number] = fmt.Sprint(r.author, "|", r.reason, "|", len(r.changed),
				r.changed[:min(len(r.changed), config.MaxActivityKeys)])
		}
	}
	for _, r := range wholeActivity(m.t, v, config.ActivityOptions{Limit: 7}) {
		var paths []string
		for _, c := range r.Changes {
			path := r.Namespace + "/" + c.Key
			if paths = append(paths, path); !sameAsModel(c.Before, m.past[r.Number-1].keys[path]) ||
				!sameAsModel(c.After, m.past[r.Number].keys[path]) {
				m.t.Fatalf("index %d: revision %d changed %s from %+v to %+v", v.Index, r.Number, path, c.Before, c.After)
			}
		}
		if r.Changed > 0 {
			got[r.Number] = fmt.Sprint(r.Author, "|", r.Reason, "|", r.Changed, paths)
		}
	}
	if !maps.Equal(got, want) {
		m.t.Fatalf("index %d: the activity is\n%v, want\n%v", v.Index, got, want)
	}
}

func sameAsModel(e *config.Entry, want modelEntry) bool {
	return (e == nil && want == modelEntry{}) || (e != nil && plain(e) == want)
}

func wholeActivity(t *testing.T, v *config.View, o config.ActivityOptions) (all []config.ActiveRevision) {
	t.Helper()
	for {
		page, err := v.Activity(o)
		if err != nil {
			t.Fatal(err)
		}
		if all, o.Before = append(all, page.Revisions...), page.Next; page.Next == 0 {
			return all
		}
	}
}

func TestReasonsAndRevertsNeedLevel5(t *testing.T) {
	store, fake := newStoreAt(t, feature.ReasonLevel-1, config.StoreOptions{})
	fails(t, config.ErrFeatureLevel)(store.Revert(t.Context(), config.Revert{Namespace: "pay", Revision: 1}))
	fails(t, nil)(store.Put(t.Context(), *put("a", "1")))
	if !bytes.Equal(fake.proposed, encode(t, put("a", "1"))) {
		t.Errorf("a put without a reason is %x", fake.proposed)
	}
	for _, command := range []because{{"why", put("a", "1")}, {"", &config.Revert{Namespace: "pay", Revision: 1}}} {
		if got := newLog(t).Apply(command); got.Outcome != config.OutcomeUnknownCommand {
			t.Errorf("%+v below its level: %+v", command, got)
		}
	}
}

func TestARetryWithAnotherReasonGetsTheFirstResult(t *testing.T) {
	l, write := newestLog(t), put("a", "1")
	write.Idempotency = "once"
	if first, again := l.Apply(because{"first", write}), l.Apply(because{"second", write}); first != again ||
		l.State.View().ReasonAt(1) != "first" {
		t.Errorf("%+v, then %+v", first, again)
	}
	if got := l.Apply(because{"outer", because{"inner", put("a", "2")}}); got.Outcome != config.OutcomeMalformed {
		t.Errorf("two reasons: %+v", got)
	}
}

func TestARevertOfTooMuchIsRefusedAsAWhole(t *testing.T) {
	store, fake := channelStore(t)
	deletes := config.Txn{Namespace: "pay"}
	for i := range 5 {
		fake.Apply(put(fmt.Sprint(i), strings.Repeat("v", config.MaxValueBytes)))
		deletes.Then = append(deletes.Then, config.Operation{Kind: config.OperationDelete, Key: fmt.Sprint(i)})
	}
	fake.Apply(&deletes)
	revert := config.Revert{Namespace: "pay", Revision: store.Revision()}
	plan, err := store.Current().PlanRevert(revert)
	if err != nil || !errors.Is(store.CheckRevert(t.Context(), store.Current(), "pay", plan), config.ErrTooLarge) {
		t.Errorf("the dry run accepts it: %v", err)
	}
	fails(t, config.ErrTooLarge)(store.Revert(t.Context(), revert))
}

func TestTimesSelectRevisionsAndActivity(t *testing.T) {
	l := newestLog(t)
	for i := range uint64(300) { // Revision n has the time 10n.
		l.ApplyAt(config.Stamp{TimeMillis: 10 * (i + 1)}, put("a", fmt.Sprint(i)))
	}
	l.State.Publish()
	v := l.State.View()
	for millis := range int64(3020) {
		if got, err := v.RevisionIn("pay", time.UnixMilli(millis)); err != nil || got != uint64(min(millis/10, 300)) {
			t.Fatalf("at %d ms: revision %d, %v", millis, got, err)
		}
	}
	var numbers []uint64
	for _, r := range wholeActivity(t, v, config.ActivityOptions{
		Since: time.UnixMilli(630), Until: time.UnixMilli(660), Limit: 3,
	}) {
		numbers = append(numbers, r.Number)
	}
	if !slices.Equal(numbers, []uint64{66, 65, 64, 63}) {
		t.Errorf("from 630 to 660 ms: %v", numbers)
	}
	l.ApplyAt(config.Stamp{TimeMillis: 4000}, &config.Purge{Namespace: "pay"})
	l.State.Publish()
	if _, err := l.State.View().RevisionIn("pay", time.UnixMilli(650)); !errors.Is(err, config.ErrPruned) {
		t.Errorf("before a purge: %v", err)
	}
	if got, err := l.State.View().RevisionIn("pay", time.UnixMilli(4000)); err != nil || got != 301 {
		t.Errorf("after a purge: revision %d, %v", got, err)
	}
}

func TestDryRunsAndActivityDoBoundedWorkAt100000Keys(t *testing.T) {
	store, _ := channelStore(t)
	l := newestLog(t)
	l.Apply(put("small/db/password", "x"))
	allocations := func(key string, kind config.FindingKind) float64 {
		txn := config.Txn{Namespace: "pay", Then: []config.Operation{{Kind: config.OperationPut, Key: key}}}
		return testing.AllocsPerRun(3, func() {
			if found, err := store.Inspect(t.Context(), l.State.View(), txn, nil); err != nil || found.Findings[0].Kind != kind {
				t.Fatalf("%s: %+v, %v", key, found, err)
			}
		})
	}
	l.PutMany("big/a", 3000)
	small, large := allocations("small/db", config.FindingRender), allocations("big/new", config.FindingUnchecked)
	l.PutMany("big/b", 97_000)
	t.Logf("allocations of a dry run: %v in a small folder, %v in a large one", small, large)
	if s, g := allocations("small/db", config.FindingRender),
		allocations("big/new", config.FindingUnchecked); s > 2*small || g > 2*large {
		t.Errorf("allocations grew from %v and %v to %v and %v", small, large, s, g)
	}
	asked := 0
	o := config.ActivityOptions{Readable: func(_, key string) bool { asked++; return strings.HasPrefix(key, "small/") }}
	if page, err := l.State.View().Activity(o); err != nil || page.Next == 0 || asked > 20_000 {
		t.Errorf("one page asked about %d keys: %+v, %v", asked, page, err)
	}
	if all := wholeActivity(t, l.State.View(), o); len(all) != 1 || all[0].Number != 1 {
		t.Errorf("all pages: %+v", all)
	}
}

func TestRevertRejectsRevisionOfAnotherNamespace(t *testing.T) {
	store, fake := channelStore(t)
	// Both namespaces have the key, with the same content, so no conflict would stop the revert.
	secret := &config.Put{Namespace: "other", Key: "k", Value: []byte("secret"), MediaType: "text/plain"}
	shared := &config.Put{Namespace: "other", Key: "k", Value: []byte("shared"), MediaType: "text/plain"}
	revision := fake.Apply(put("k", "shared"), secret, shared).Revision
	revert := config.Revert{Namespace: "pay", Revision: revision}
	fails(t, config.ErrInvalid)(store.Revert(t.Context(), revert))
	// Apply must not rely on the proposer's check.
	for _, revert.Namespace = range []string{"pay", "unused"} {
		if got := fake.Apply(&revert); got.Outcome != config.OutcomeNotFound || got.Revision != revision {
			t.Errorf("Apply(%+v) = %+v, want OutcomeNotFound at revision %d", revert, got, revision)
		}
	}
}

func TestRevertRejectsArchivedRevisionOfAnotherNamespace(t *testing.T) {
	l := archivingLog(t, 3)
	revision := l.Apply(put("k", "secret"), put("k", "shared")).Revision
	l.Apply(&config.Put{Namespace: "shop", Key: "k", Value: []byte("shared"), MediaType: "text/plain"})
	ageOut(l)
	for _, namespace := range []string{"shop", "unused"} {
		revert := config.Revert{Namespace: namespace, Revision: revision}
		before := l.State.View()
		if plan, err := before.PlanRevert(revert); err == nil {
			t.Errorf("PlanRevert(%+v) = %+v, want an error", revert, plan)
		}
		if got := l.Apply(&revert); got.Err() == nil || got.Revision != before.Revision {
			t.Errorf("Apply(%+v) = %+v, want an error at revision %d", revert, got, before.Revision)
		}
	}
	if floor := l.State.View().Floor("pay"); floor < revision {
		t.Fatalf("Floor(pay) = %d, want at least %d", floor, revision)
	}
	if got := l.Apply(&config.Revert{Namespace: "pay", Revision: revision}); got.Outcome != config.OutcomeApplied {
		t.Errorf("a revert in the revision's own namespace = %+v, want it applied", got)
	}
}

func TestRevertOnLaggingMemberIsValidated(t *testing.T) {
	for old, want := range map[string]error{`{"port": 1}`: nil, `{"port": "http"}`: config.ErrSchema} {
		store, fake := channelStore(t)
		const current = `{"port": 2}`
		revert := config.Revert{Namespace: "pay", Revision: fake.Apply(putJSON("app", old)).Revision + 1}
		fake.behind(putJSON("app", current))
		// The schema's proposer has validated all values up to the revision to revert.
		fake.behind(validatedAt{revert.Revision, attach("app", statetest.PortSchema)})

		fails(t, want)(store.Revert(t.Context(), revert))
		wantValue := old
		if want != nil {
			wantValue = current
		}
		v := store.Current()
		if got := valueOf(v.Get("pay", "app")); got != wantValue {
			t.Errorf("value after a revert to %s = %s, want %s", old, got, wantValue)
		}
		if want != nil {
			plan, err := v.PlanRevert(revert)
			if err != nil {
				t.Fatal(err)
			}
			if err := store.CheckRevert(t.Context(), v, "pay", plan); !errors.Is(err, want) {
				t.Errorf("CheckRevert = %v, want %v", err, want)
			}
		}
	}
}

// validatedAt is a command of pay whose proposer validated it at a revision.
type validatedAt struct {
	revision uint64
	command  statetest.Command
}

func (v validatedAt) Encode() ([]byte, error) {
	command, err := v.command.Encode()
	return logcmd.EncodeWithMeta(command, logcmd.WriteMeta{Namespace: "pay", Validated: v.revision}, err)
}

func TestRevertOnLaggingMemberNeedsReadBarrier(t *testing.T) {
	store, fake := channelStore(t)
	fake.behind(put("a/k", "3"))
	fake.barrier = noLeader
	revert := config.Revert{Namespace: "pay", Revision: store.Revision() + 1}
	fails(t, config.ErrNoLeader)(store.Revert(t.Context(), revert))
	if fake.proposed != nil {
		t.Errorf("Revert proposed %x, want no proposal", fake.proposed)
	}
}

// mergedUndos returns the undos of a revision of pay, after MergeConflicts.
func mergedUndos(t *testing.T, store *config.Store, revision uint64) []config.Undo {
	t.Helper()
	v, revert := store.Current(), config.Revert{Namespace: "pay", Revision: revision}
	plan, err := v.PlanRevert(revert)
	if err != nil || plan.Conflicts == 0 {
		t.Fatalf("PlanRevert = %+v, %v, want conflicts", plan, err)
	}
	store.MergeConflicts(t.Context(), v, revert, plan)
	return plan.Undos
}

func TestMergeConflictsKeepsLaterChanges(t *testing.T) {
	first, second := putJSON("k", `{"a": 1, "b": 1}`), putJSON("k", `{"a": 2, "b": 1}`)
	third := putJSON("k", `{"a": 2, "b": 2}`)
	for name, c := range map[string]struct {
		before, reverted, later statetest.Command
		schema                  string
		merged, refusal         string
	}{
		"another field changed": {first, second, third, statetest.ObjectSchema, `{"a": 1, "b": 2}`, ""},
		"deleted since":         {first, second, del("k"), "true", "", "was deleted since"},
		"created again":         {first, del("k"), third, "true", "", "was created again"},
		"created, then changed": {put("other", ""), second, third, "true", "", "would lose the later change"},
		"undone already":        {first, second, first, "true", "", "a later change undid"},
		"restored already":      {first, del("k"), first, "true", "", "a later change undid"},
		// Each of the three versions passes this schema. Only their merge violates it.
		"merge violates the schema": {
			first, second, third, `{"not": {"const": {"a": 1, "b": 2}}}`, "", "the merged value is refused",
		},
	} {
		store, fake := channelStore(t)
		revision := fake.Apply(c.before, c.reverted).Revision
		fake.Apply(c.later)
		fails(t, nil)(store.AttachSchema(t.Context(), *attach("k", c.schema)))
		got := mergedUndos(t, store, revision)[0]
		if valueOf(got.Merged) != c.merged || !strings.Contains(got.Refusal, c.refusal) ||
			(got.Refusal == "") == (got.Merged == nil) {
			t.Errorf("%s: MergeConflicts gave %q and the refusal %q, want %q and %q",
				name, valueOf(got.Merged), got.Refusal, c.merged, c.refusal)
		}
	}
}

func TestMergeConflictsMergesAtMost16Keys(t *testing.T) {
	for keys, wantMerged := range map[int]bool{16: true, 17: false} {
		store, fake := channelStore(t)
		for _, value := range []string{`{"a": 1, "b": 1}`, `{"a": 2, "b": 1}`, `{"a": 2, "b": 2}`} {
			txn := config.Txn{Namespace: "pay"}
			for i := range keys {
				operation := putOp(fmt.Sprint("k", i), value)
				operation.MediaType = typeJSON
				txn.Then = append(txn.Then, operation)
			}
			fake.Apply(&txn)
		}
		for _, u := range mergedUndos(t, store, store.Revision()-1) {
			if (u.Merged != nil) != wantMerged || (u.Refusal == "") != wantMerged {
				t.Errorf("%d conflicts: %s has %q and the refusal %q, want merged = %v",
					keys, u.Key, valueOf(u.Merged), u.Refusal, wantMerged)
			}
		}
	}
}
