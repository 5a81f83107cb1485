package rendercache

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCacheEvictsLeastRecentlyUsed(t *testing.T) {
	cache := New(nil, nil, 0)
	cache.limit = 2 * documentOverhead
	uses := []string{"a", "b", "a", "c"}
	for _, namespace := range uses {
		doc, _, err := cache.acquire(Key{Namespace: namespace}, 0, 0)
		if err != nil {
			t.Fatalf("acquire(%s) = %v, want a document", namespace, err)
		}
		doc.Release()
	}
	var got []string
	for key := range cache.byKey {
		got = append(got, key.Namespace)
	}
	slices.Sort(got)
	if diff := cmp.Diff([]string{"a", "c"}, got); diff != "" {
		t.Errorf("cached documents after acquire of %q, with room for two (-want +got):\n%s", uses, diff)
	}
}
