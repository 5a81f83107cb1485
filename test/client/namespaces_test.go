package client_test

import (
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestNamespacesListsAllPagesWithoutEmptiedOnes(t *testing.T) {
	c := realServer(t)
	name := func(i int) string { return fmt.Sprintf("n%04d", i) }
	for i := range 1003 {
		if _, err := c.Put(t.Context(), name(i), "k", nil, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Delete(t.Context(), name(0), "k", client.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	all, err := c.Namespaces(t.Context(), client.ReadOptions{})
	if err != nil || len(all) != 1002 {
		t.Fatalf("got %d namespaces, want 1002: %v", len(all), err)
	}
	for i, got := range all {
		if got.Namespace != name(i+1) || got.Keys != 1 {
			t.Fatalf("namespace %d is %+v", i, got)
		}
	}
}
