package client_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestRevisionsFollowsAllPages(t *testing.T) {
	c := realServer(t)
	for i := range 500 {
		if _, err := c.Put(t.Context(), "pay", []string{"other", "db/url"}[i%2], nil, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	next := uint64(498)
	for r, err := range c.Revisions(t.Context(), "pay", client.RevisionsOptions{Prefix: "db/", Before: 500}) {
		if err != nil || r.Revision != next || r.Changed != 1 || r.Changes[0].Key != "db/url" {
			t.Fatalf("got %+v, %v; want revision %d", r, err, next)
		}
		next -= 2
	}
	if next != 0 {
		t.Errorf("ended before revision %d", next)
	}
}
