package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// sizedLog returns an empty log at a feature level, with a history limit that may be below the usual minimum.
func sizedLog(t testing.TB, level uint64, historyBytes int64) *log {
	return &log{T: t, State: statetest.NewStateWith(func(s *config.Settings) {
		s.FeatureLevel, s.HistoryBytes = level, historyBytes
	})}
}

// archivingLog returns an empty log in which ageOut prunes all but the last revision. Keys keep versions writes.
func archivingLog(t testing.TB, versions int64) *log {
	return &log{T: t, State: statetest.NewStateWith(func(s *config.Settings) {
		s.FeatureLevel, s.HistoryRevisions, s.HistoryVersions = feature.RetentionLevel, 1, versions
	})}
}

// ageOut writes to another namespace, and lets a month pass.
func ageOut(l *log) {
	l.Apply(&config.Put{Namespace: "other", Key: "k"})
	l.Idle(1, config.Stamp{ElapsedMillis: 30 * statetest.Day})
	finishCleanup(l)
}

func finishCleanup(l *log) {
	for l.State.View().NeedsCleanup(0) {
		l.Idle(1, config.Stamp{})
	}
}

// sizedPut returns a put whose value starts with mark.
func sizedPut(namespace, key, mark string, size int) *config.Put {
	return &config.Put{Namespace: namespace, Key: key, Value: []byte(mark + strings.Repeat(".", size))}
}

// putKeys writes the same value to a multiple of 1,000 keys, and returns the last revision.
func putKeys(l *log, keys int, value string) (revision uint64) {
	for first := 0; first < keys; first += 1000 {
		txn := config.Txn{Namespace: "pay"}
		for i := range 1000 {
			txn.Then = append(txn.Then, putOp(fmt.Sprint("k", first+i), value))
		}
		revision = l.Apply(&txn).Revision
	}
	return revision
}

// valuesInHistory returns the values that History lists for a key of pay, newest first.
func valuesInHistory(l *log, key string) string {
	v := l.State.View()
	var values []string
	for e := range v.History("pay", key, v.Revision) {
		values = append(values, string(e.Value))
	}
	return strings.Join(values, " ")
}

func setVersions(l *log, versions int64) config.Result {
	settings := l.State.View().Settings
	settings.HistoryVersions = versions
	return l.Apply(&config.PutSettings{Settings: settings})
}

func TestArchiveUndoesLastWrites(t *testing.T) {
	l := archivingLog(t, 3)
	for i := 1; i <= 5; i++ {
		l.Apply(authored(fmt.Sprint("user:", i), because{fmt.Sprint("ticket ", i), put("k", fmt.Sprint(i))}))
	}
	ageOut(l)
	l = l.Restored()
	v := l.State.View()
	if got := valuesInHistory(l, "k"); got != "5 4 3 2" || v.Floor("pay") != 5 {
		t.Fatalf("History = %q with floor %d, want 5 4 3 2 with floor 5", got, v.Floor("pay"))
	}
	if e, err := v.GetAt("pay", "k", 2); err != nil || string(e.Value) != "2" || e.Author != "user:2" {
		t.Errorf("GetAt(2) = %+v, %v, want the value 2 by user:2", e, err)
	}
	if _, err := v.GetAt("pay", "k", 1); !errors.Is(err, config.ErrPruned) {
		t.Errorf("GetAt(1) = %v, want ErrPruned", err)
	}
	if got := slices.Collect(v.History("pay", "k", 3)); len(got) != 2 || got[0].ModRevision != 3 {
		t.Errorf("History up to 3 = %+v, want revisions 3 and 2", got)
	}
	plan, err := v.PlanRevert(config.Revert{Namespace: "pay", Revision: 4})
	if err != nil || plan.Author != "user:4" || plan.Reason != "ticket 4" || plan.Conflicts != 1 {
		t.Errorf("PlanRevert(4) = %+v, %v, want a conflict in user:4's ticket 4", plan, err)
	}
	if _, err := v.PlanRevert(config.Revert{Namespace: "other", Revision: 4}); err == nil {
		t.Error("PlanRevert(4) in another namespace succeeded, want an error")
	}
	for _, revision := range []uint64{5, 4, 3} {
		err := l.Apply(&config.Revert{Namespace: "pay", Revision: revision}).Err()
		if got := string(l.State.View().Get("pay", "k").Value); err != nil || got != fmt.Sprint(revision-1) {
			t.Fatalf("Revert(%d) = %v and the value %s, want the value %d", revision, err, got, revision-1)
		}
	}
	if got := l.Apply(&config.Revert{Namespace: "pay", Revision: 2}).Outcome; got != config.OutcomePruned {
		t.Errorf("Revert(2) = %v, want pruned", got)
	}
}

func TestStoreGetReadsArchivedVersion(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(&config.FirstLevel{Level: feature.RetentionLevel},
		&config.PutSettings{Settings: config.Settings{HistoryRevisions: 1, HistoryVersions: 1}},
		put("k", "good"), put("x", "1"), put("k", "bad"), makeRelease("v1", "", 0))
	ageOut(&fake.log)
	entry, standing, err := store.Get(t.Context(), "pay", "k", config.ReadOptions{At: 2})
	if err != nil || string(entry.Value) != "good" || standing.Revision != 2 {
		t.Errorf("Get at 2 = %+v, %+v, %v, want good at revision 2", entry, standing, err)
	}
	// Revision 3 didn't write the key.
	if _, _, err := store.Get(t.Context(), "pay", "k", config.ReadOptions{At: 3}); !errors.Is(err, config.ErrPruned) {
		t.Errorf("Get at 3 = %v, want ErrPruned", err)
	}
	pinned, err := store.Current().AtRelease("pay", "v1")
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(pinned.History("pay", "k", pinned.Revision)); len(got) != 1 {
		t.Errorf("History in a release = %+v, want only the released version", got)
	}
}

func TestArchiveRevertsOnlyWholeTransactions(t *testing.T) {
	l := archivingLog(t, 1)
	both := func(value string) *config.Txn {
		return &config.Txn{Namespace: "pay", Then: []config.Operation{putOp("a", value), putOp("b", value)}}
	}
	l.Apply(both("1"))
	revert := &config.Revert{Namespace: "pay", Revision: l.Apply(both("2")).Revision}
	ageOut(l)
	whole := l.Restored()
	if result := whole.Apply(revert); result.Err() != nil || result.Changes != 2 {
		t.Errorf("Revert of an archived transaction = %+v, want 2 changes", result)
	}
	l.Apply(put("a", "2"))
	ageOut(l)
	if got := l.Apply(revert).Outcome; got != config.OutcomePruned {
		t.Errorf("Revert of half a transaction = %v, want pruned", got)
	}
	if got := valuesInHistory(l, "b"); got != "2 1" {
		t.Errorf("History of the transaction's other key = %q, want 2 1", got)
	}
}

func TestArchiveForgets(t *testing.T) {
	for name, forget := range map[string]func(*log){
		"purge":      func(l *log) { l.Apply(&config.Purge{Namespace: "pay"}) },
		"0 versions": func(l *log) { setVersions(l, config.NoHistoryVersions) },
		"1 version":  func(l *log) { setVersions(l, 1) },
		"short age":  func(l *log) { l.Apply(&config.PutSettings{Settings: config.Settings{HistoryAgeMillis: 1000}}) },
		"later write": func(l *log) {
			putKeys(l, 3000, "later")
			ageOut(l)
		},
	} {
		t.Run(name, func(t *testing.T) {
			// The archive exceeds what one log entry prunes, so the snapshot below is taken midway.
			l := archivingLog(t, 2)
			for _, value := range []string{"LEAKED", "fine", "better"} {
				putKeys(l, 3000, value)
			}
			ageOut(l)
			if got := valuesInHistory(l, "k2999"); got != "better fine LEAKED" {
				t.Fatalf("History before = %q, want better fine LEAKED", got)
			}
			forget(l)
			twin := l.Restored()
			finishCleanup(l)
			finishCleanup(twin)
			saved := snapshot(t, l.State)
			if bytes.Contains(saved, []byte("LEAKED")) || l.State.View().Purged.Pending() {
				t.Error("the snapshot holds the value, or the purge is pending")
			}
			if !bytes.Equal(snapshot(t, twin.State), saved) {
				t.Error("a member that restarted midway has another snapshot")
			}
			if got := valuesInHistory(l, "k2999"); name == "1 version" && got != "better fine" {
				t.Errorf("History = %q, want better fine", got)
			}
		})
	}
}

func TestPurgeHidesArchiveAtOnce(t *testing.T) {
	l := archivingLog(t, 3)
	l.Apply(&config.Put{Namespace: "shop", Key: "k"}, &config.Put{Namespace: "shop", Key: "k"})
	leaked := putKeys(l, 3000, "LEAKED")
	putKeys(l, 3000, "fine")
	last := l.Apply(because{"LEAKED", put("k2999", "better")}).Revision
	ageOut(l)
	l.Apply(&config.Purge{Namespace: "pay"})
	l = l.Restored()
	v := l.State.View()
	if !v.Purged.Pending() || v.ArchiveBytesOf("pay") == 0 {
		t.Fatal("the purge is complete, want it midway")
	}
	if got := valuesInHistory(l, "k2999"); got != "better" || v.ReasonAt(last) != "" {
		t.Errorf("History = %q with the reason %q, want only better", got, v.ReasonAt(last))
	}
	if _, err := v.GetAt("pay", "k2999", leaked); !errors.Is(err, config.ErrPruned) {
		t.Errorf("GetAt = %v, want ErrPruned", err)
	}
	if got := l.Apply(&config.Revert{Namespace: "pay", Revision: last}).Outcome; got != config.OutcomePruned {
		t.Errorf("Revert = %v, want pruned", got)
	}
	finishCleanup(l)
	if _, err := l.State.View().GetAt("shop", "k", 1); err != nil {
		t.Errorf("GetAt in another namespace = %v, want its archived version", err)
	}
}

func TestArchiveDropsDeletedKey(t *testing.T) {
	l := archivingLog(t, 3)
	l.Apply(put("gone", "LEAKED"), put("gone", "2"), put("again", "LEAKED"), put("again", "2"))
	ageOut(l)
	l.Apply(del("gone"), del("again"), put("again", "new"))
	ageOut(l)
	if got := valuesInHistory(l, "again"); got != "new" || bytes.Contains(snapshot(t, l.State), []byte("LEAKED")) {
		t.Errorf("History of a recreated key = %q, or the snapshot holds a deleted key's value; want only new", got)
	}
	l.Apply(del("again"))
	ageOut(l)
	if got := l.State.View().ArchiveBytesOf("pay"); got != 0 {
		t.Errorf("ArchiveBytesOf a namespace without keys = %d, want 0", got)
	}
}

// The node skips the permission check for the retried revert of a pruned revision.
func TestArchiveNeverRevivesPrunedRevision(t *testing.T) {
	l := archivingLog(t, 3)
	putKeys(l, 3000, "v") // Pruning takes several log entries to reach the revision.
	revert := &config.Revert{Namespace: "pay", Revision: l.Apply(put("a", "1"), put("a", "2")).Revision}
	l.Apply(&config.Recover{TimeMicros: 1})
	for range 10 {
		if got := l.Apply(revert).Outcome; got != config.OutcomePruned {
			t.Fatalf("Revert after a recovery = %v, want pruned", got)
		}
	}
}

func TestProtectedWritesFollowSettings(t *testing.T) {
	const week = 7 * statetest.Day
	for name, c := range map[string]struct {
		settings      config.Settings
		raised, fresh uint64
	}{
		"defaults":        {config.Settings{}, 3, 3},
		"other sizes":     {config.Settings{QuotaBytes: 1 << 20, HistoryBytes: 1 << 20}, 3, 3},
		"shorter age":     {config.Settings{HistoryAgeMillis: week - 1}, 0, 0},
		"fewer revisions": {config.Settings{HistoryRevisions: 9999}, 0, 3},
		"longer age":      {config.Settings{HistoryAgeMillis: week + 1}, 0, 3},
		"more revisions":  {config.Settings{HistoryRevisions: 10_001}, 0, 3},
	} {
		old := sizedLog(t, feature.RetentionLevel-1, 1<<20)
		old.Apply(&config.PutSettings{Settings: c.settings})
		if got := old.State.View().Settings.ProtectedWrites(); got != 0 {
			t.Errorf("%s: ProtectedWrites before the raise = %d, want 0", name, got)
		}
		raiseToLevel9(old)
		if got := old.Restored().State.View().Settings.ProtectedWrites(); got != c.raised {
			t.Errorf("%s: ProtectedWrites after the raise = %d, want %d", name, got, c.raised)
		}
		fresh := sizedLog(t, feature.RetentionLevel, 1<<20)
		fresh.Apply(&config.PutSettings{Settings: c.settings})
		if got := fresh.State.View().Settings.ProtectedWrites(); got != c.fresh {
			t.Errorf("%s: ProtectedWrites of a new store = %d, want %d", name, got, c.fresh)
		}
	}
}

func raiseToLevel9(l *log) {
	settings := l.State.View().Settings
	settings.FeatureLevel = feature.RetentionLevel
	if err := l.Apply(&config.PutSettings{Settings: settings}).Err(); err != nil {
		l.T.Fatal(err)
	}
}

func TestRaiseKeepsForgettingAfterChosenAge(t *testing.T) {
	l := sizedLog(t, feature.RetentionLevel-1, 1<<20)
	l.Apply(&config.PutSettings{Settings: config.Settings{HistoryAgeMillis: 14 * statetest.Day}})
	l.Apply(put("k", "LEAKED"), put("k", "fine"))
	raiseToLevel9(l)
	l.Flood(10_000, 1)
	ageOut(l)
	if bytes.Contains(snapshot(t, l.State), []byte("LEAKED")) {
		t.Error("the snapshot holds a value that was replaced before the chosen age")
	}
}

func TestPutSettingsChecksHistoryVersions(t *testing.T) {
	store, fake := newStoreAt(t, feature.RetentionLevel-1, config.StoreOptions{})
	set := func(versions int64) (config.Result, error) {
		return store.PutSettings(t.Context(), config.PutSettings{Settings: config.Settings{HistoryVersions: versions}})
	}
	fails(t, config.ErrFeatureLevel)(set(3))
	raiseToLevel9(&fake.log)
	fails(t, config.ErrInvalid)(set(config.MaxHistoryVersions + 1))
	fails(t, config.ErrInvalid)(set(config.NoHistoryVersions - 1))
	fails(t, nil)(set(config.MaxHistoryVersions))
}

func TestFullArchiveKeepsLastWritesLongest(t *testing.T) {
	const limit = 200_000
	l := sizedLog(t, feature.RetentionLevel, limit)
	small := l.Apply(sizedPut("small", "k", "good", 100), sizedPut("small", "k", "bad", 100)).Revision
	quiet := l.Apply(sizedPut("pay", "quiet", "good", 5000), sizedPut("pay", "quiet", "bad", 5000)).Revision
	// Three writes of these keys exceed half of history, but one of each fits.
	for round := range 8 {
		for key := range 15 {
			l.Apply(sizedPut("pay", fmt.Sprint("busy", key), fmt.Sprint(round), 5000))
			if got := l.State.View().HistoryBytes; got > limit {
				t.Fatalf("HistoryBytes = %d, want at most %d", got, limit)
			}
		}
	}
	l.Flood(40, 5000)
	v := l.State.View()
	if v.ArchiveBytes > limit/2+6000 || v.ArchiveBytes < limit/3 {
		t.Errorf("ArchiveBytes = %d, want about half of %d", v.ArchiveBytes, limit)
	}
	for namespace, revision := range map[string]uint64{"small": small, "pay": quiet} {
		if _, err := v.PlanRevert(config.Revert{Namespace: namespace, Revision: revision}); err != nil {
			t.Errorf("PlanRevert of the quiet key in %s = %v, want nil", namespace, err)
		}
	}
	if got, want := v.HistoryBytesOf("pay"), v.ArchiveBytesOf("pay"); got < want || want == 0 {
		t.Errorf("HistoryBytesOf = %d, want it to include the archive's %d", got, want)
	}
}

// History is full of tiny protected changes, whose move into the archive frees nothing. Large values follow.
func TestArchiveKeepsHistoryWithinLimit(t *testing.T) {
	tier.Long(t)
	const limit = 21 << 20
	l := sizedLog(t, feature.RetentionLevel, limit)
	quiet := l.Apply(sizedPut("quiet", "k", "good", 25_000), sizedPut("quiet", "k", "bad", 25_000)).Revision
	putKeys(l, 90_000, "a")
	putKeys(l, 90_000, "b")
	for i := range 16 {
		l.Apply(sizedPut("pay", "large", fmt.Sprint(i), 2_000_000))
		if got := l.State.View().HistoryBytes; got > limit {
			t.Fatalf("HistoryBytes after large write %d = %d, want at most %d", i, got, limit)
		}
	}
	if err := l.Restored().Apply(&config.Revert{Namespace: "quiet", Revision: quiet}).Err(); err != nil {
		t.Errorf("Revert in a quiet namespace = %v, want nil", err)
	}
}
