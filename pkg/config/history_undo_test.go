package config_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The tests in this file compare the warning of delete --prefix, which package sizing computes, with what the store
// does. They delete ever more files of the namespace pay, let a minute pass, and roll back.

// A past gives a store its history. bytes is the history's size.
type past struct {
	name string
	live func(l *log, bytes int)
}

// rewriteFiles writes 400 files in turn, until it has written twice the history's size. The files take fileBytes in
// all. The larger they are, the fewer versions each has in the journal, and the more the archive keeps.
func rewriteFiles(l *log, namespaces, fileBytes, bytes int) {
	const files = 400
	size := fileBytes / files
	for i := range 2 * bytes / size {
		l.Apply(sizedPut(fmt.Sprint("team-", i%namespaces), fmt.Sprint(i%files), fmt.Sprint(i), size))
	}
}

var pasts = []past{
	{"young", func(*log, int) {}},
	{"nearly full", func(l *log, bytes int) { rewriteFiles(l, 8, bytes/4, bytes/2) }},
	{"full journal", func(l *log, bytes int) { rewriteFiles(l, 8, bytes/5, bytes) }},
	{"one neighbor", func(l *log, bytes int) { rewriteFiles(l, 1, bytes/2, 2*bytes) }},
	{"full archive", func(l *log, bytes int) { rewriteFiles(l, 8, bytes/2, 2*bytes) }},
	{"200 neighbors", func(l *log, bytes int) { rewriteFiles(l, 200, bytes/2, 2*bytes) }},
	{"busy itself", func(l *log, bytes int) {
		rewriteFiles(l, 8, bytes/2, 2*bytes)
		for i := range 100 {
			l.Apply(sizedPut("pay", "busy", fmt.Sprint(i), bytes/200))
		}
	}},
	{"deleted namespaces", func(l *log, bytes int) {
		rewriteFiles(l, 8, bytes/2, 2*bytes)
		for i := range bytes / 3000 {
			namespace := fmt.Sprint("preview-", i)
			l.Apply(sizedPut(namespace, "k", "", 20), &config.Delete{Namespace: namespace, Key: "k"})
		}
	}},
}

// undoFixture is a store whose oldest keys are the files of pay.
type undoFixture struct {
	*log
	files []string
}

func newUndoFixture(t *testing.T, historyBytes int, p past, files, fileBytes int) undoFixture {
	f := undoFixture{log: &log{T: t, State: statetest.NewStateWith(func(s *config.Settings) {
		s.FeatureLevel, s.HistoryBytes = config.FeatureLevel, int64(historyBytes)
	})}}
	for i := range files {
		f.files = append(f.files, fmt.Sprintf("app/%05d", i))
		f.Apply(sizedPut("pay", f.files[i], "", fileBytes))
	}
	p.live(f.log, historyBytes)
	return f
}

// mostWithoutWarning returns the largest number of files, up to limit, whose delete gets no warning.
func (f undoFixture) mostWithoutWarning(limit int) int {
	view := f.State.View()
	bounds := limits.UndoBounds(view)
	var change sizing.Change
	for i, key := range f.files[:min(limit, len(f.files))] {
		entry := view.Get("pay", key)
		change.Add(key, entry.MediaType, entry.Value)
		change.InBatches = i >= config.MaxTxnOperations
		if change.UndoWarning(bounds) != "" {
			return i
		}
	}
	return min(limit, len(f.files))
}

// deleted returns a copy of the store in which files are deleted.
func (f undoFixture) deleted(files int) *log {
	l := f.Restored()
	for batch := range slices.Chunk(f.files[:files], config.MaxTxnOperations) {
		txn := config.Txn{Namespace: "pay"}
		for _, key := range batch {
			txn.Then = append(txn.Then, delOp(key))
		}
		if err := l.Apply(&txn).Err(); err != nil {
			f.T.Fatal(err)
		}
	}
	return l
}

// canUndo deletes files in a copy of the store, and reports whether a rollback restores them a minute later.
// Meanwhile the store gets a write of 5 KB each second, and pay gets every tenth.
func (f undoFixture) canUndo(files int) bool {
	l := f.deleted(files)
	for second := range 60 {
		namespace := fmt.Sprint("team-", second%10)
		if second%10 == 9 {
			namespace = "pay"
		}
		l.ApplyAt(config.Stamp{ElapsedMillis: 1000}, sizedPut(namespace, "later", fmt.Sprint(second), 5000))
	}
	return f.rollsBack(l, files)
}

// rollsBack reports whether a rollback restores the files in l, which deleted returned.
func (f undoFixture) rollsBack(l *log, files int) bool {
	result := l.Apply(&config.Rollback{Namespace: "pay", Prefix: "app/", To: f.State.View().Revision})
	return result.Err() == nil && int(result.Changes) == files
}

func TestUndoBoundsHoldInFullStores(t *testing.T) {
	tier.Long(t)
	const historyBytes = 8 << 20
	for _, p := range pasts {
		for _, fileBytes := range []int{20, 1000, 100_000} {
			t.Run(fmt.Sprintf("%s, files of %d bytes", p.name, fileBytes), func(t *testing.T) {
				files := min(config.MaxRevisionChanges, historyBytes/fileBytes)
				f := newUndoFixture(t, historyBytes, p, files, fileBytes)
				unwarned := f.mostWithoutWarning(files)
				// The counts grow by half, and include the largest one without a warning.
				counts := []int{unwarned, min(unwarned, config.MaxTxnOperations)}
				for count := files; count > unwarned/4 && count > 0; count = count * 2 / 3 {
					counts = append(counts, count)
				}
				slices.Sort(counts)
				for _, count := range slices.Compact(counts) {
					if f.canUndo(count) {
						continue
					}
					t.Logf("the warning starts above %d files, and %d files were lost", unwarned, count)
					if count <= unwarned {
						t.Errorf("the delete of %d files got no warning, but can't be undone", count)
					}
					break
				}
			})
		}
	}
}

// The manual says how much a namespace may write after a delete, before a full history loses the delete.
func TestBusyNamespaceLosesItsDeleteAsDocumented(t *testing.T) {
	tier.Long(t)
	const historyBytes, fileBytes = 8 << 20, 20_000
	for _, p := range pasts {
		t.Run(p.name, func(t *testing.T) {
			f := newUndoFixture(t, historyBytes, p, historyBytes/fileBytes, fileBytes)
			files := f.mostWithoutWarning(len(f.files))
			rewrite := func(l *log, version int) { l.Apply(sizedPut("pay", "later", fmt.Sprint(version), fileBytes)) }
			l := f.deleted(files)
			rewrites := 0
			for l.State.View().Floor("pay") <= f.State.View().Revision && rewrites < historyBytes/fileBytes {
				rewrite(l, rewrites)
				rewrites++
			}
			replaced := (rewrites - 1) * fileBytes
			t.Logf("the delete of %d files was lost after pay replaced %d KiB", files, replaced>>10)
			documented := historyBytes / 16
			if p.name == "deleted namespaces" {
				documented = historyBytes / 32
			}
			if f.rollsBack(l, files) || replaced < documented-fileBytes {
				t.Errorf("the delete lasted for %d replaced bytes, want its loss, at most one file before %d",
					replaced, documented)
			}
			l = f.deleted(files)
			for version := range rewrites - 1 {
				rewrite(l, version)
			}
			if !f.rollsBack(l, files) {
				t.Errorf("the rollback fails after %d rewrites, want it to work until the next", rewrites-1)
			}
		})
	}
}

func TestOrdinaryDeleteGetsNoUndoWarning(t *testing.T) {
	full := past{live: func(l *log, bytes int) { rewriteFiles(l, 8, bytes/2, bytes) }}
	f := newUndoFixture(t, 8<<20, full, 100, 5<<10)
	if got := f.mostWithoutWarning(100); got != 100 {
		t.Errorf("the warning starts above %d files of 5 KiB, want no warning for 100", got)
	}
	if !f.canUndo(100) {
		t.Error("the delete of 100 files of 5 KiB can't be undone")
	}
}

func TestUndoWarningStartsAtTheLimitsOfARollback(t *testing.T) {
	for fileBytes, files := range map[int]int{1: config.MaxRevisionChanges + 1, 8000: 1100} {
		f := newUndoFixture(t, 256<<20, pasts[0], files, fileBytes)
		unwarned := f.mostWithoutWarning(files)
		if unwarned == files || !f.canUndo(unwarned) || f.canUndo(unwarned+1) {
			t.Errorf("the warning starts above %d files of %d bytes, want it where the rollback starts to fail",
				unwarned, fileBytes)
		}
	}
}
