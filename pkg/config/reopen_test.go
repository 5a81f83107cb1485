package config

import (
	"bytes"
	"errors"
	"testing"
)

func TestSkippedRevisionsStayPrunedThroughSnapshotsAndPruning(t *testing.T) {
	s := NewState()
	s.internals().Settings.HistoryBytes = 4 << 10
	issued, skipped := map[uint64]byte{}, []uint64{}
	for step := range byte(40) {
		if step == 3 || step == 6 {
			last := s.View().Revision
			if err := s.Reopen(1); err != nil {
				t.Fatal(err)
			}
			issued[s.View().Revision], skipped = step-1, append(skipped, last+1, s.View().Revision-1)
		}
		command, _ := (&Put{Namespace: "a", Key: "k", Value: []byte{step}}).Encode()
		issued[s.Apply(s.View().Index+1, Stamp{}, Origin{}, command).Revision] = step
		var snapshot bytes.Buffer
		_, err := s.Snapshot().WriteTo(&snapshot)
		if err := errors.Join(err, s.Restore(&snapshot)); err != nil {
			t.Fatal(err)
		}
		view := s.View()
		if (step == 6 && view.Oldest() != 0) || (step == 39 && view.Oldest() < skipped[3]) {
			t.Fatalf("step %d: history starts at %d", step, view.Oldest())
		}
		for revision, want := range issued {
			if e, err := view.GetAt("a", "k", revision); revision >= view.Oldest() && (err != nil || e.Value[0] != want) {
				t.Fatalf("step %d, revision %d: %v, %v", step, revision, e, err)
			}
		}
		for _, revision := range skipped {
			var pruned *PrunedError
			if err := view.CheckRevision(revision); !errors.As(err, &pruned) || view.CheckRevision(pruned.Oldest) != nil {
				t.Fatalf("step %d, skipped revision %d: %v", step, revision, err)
			}
		}
	}
}
