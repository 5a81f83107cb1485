package repository

import (
	"strings"
	"testing"
)

func TestLineageOfClustersWithOneID(t *testing.T) {
	onBoth(t, func(t *testing.T, r *Repository, _ string) {
		saveWith := func(revision int, members string) Entry {
			from := stream(ours, revision, uint64(revision), 100, 0)
			from.Header.Members = strings.Fields(members)
			return must(r.Save(t.Context(), from, nil))
		}
		var prod, staging Entry
		for i, members := range []string{"a b", "b c", "c d"} { // Every member is replaced in turn.
			prod = saveWith(1+i, members)
		}
		if got, err := r.Choose(t.Context(), ""); got != prod.Name || err != nil {
			t.Errorf("Choose = %q, %v, want %q", got, err, prod.Name)
		}
		for i := range 4 {
			staging = saveWith(10+i, "x y")
		}
		wantError(t, r.CheckOneCluster(t.Context(), staging), prod.Name)
		for _, selector := range []string{"", ours} {
			_, err := r.Choose(t.Context(), selector)
			wantError(t, err, "--name")
			wantError(t, err, "move its earlier backups")
		}
		must(r.Prune(t.Context(), staging, day))
		wantRevisions(t, r, 1, 2, 3, 11, 12, 13)
	})
}
