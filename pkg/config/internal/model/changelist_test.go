package model_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

func TestChangeListBoundsNamespaces(t *testing.T) {
	var list, moved model.ChangeList
	for range model.MaxListedChanges {
		list.AddNamespace("pay")
	}
	list.MoveTo(&moved)
	if !list.Empty() || moved.Overflowed || len(moved.Namespaces) != model.MaxListedChanges {
		t.Fatalf("after MoveTo: source empty: %v, target overflowed: %v with %d namespaces; want true, false and %d",
			list.Empty(), moved.Overflowed, len(moved.Namespaces), model.MaxListedChanges)
	}
	moved.AddNamespace("shop")
	if !moved.Overflowed || len(moved.Namespaces) != 0 {
		t.Errorf("after one more AddNamespace: overflowed: %v with %d namespaces, want true and 0",
			moved.Overflowed, len(moved.Namespaces))
	}
}
