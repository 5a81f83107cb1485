package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestARealServerStreamsAListingOfAnyLength(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	var want []string
	var last uint64
	for i := range 1500 {
		key := fmt.Sprintf("a/%04d", i)
		want = append(want, key)
		var err error
		if last, err = c.Put(ctx, "pay", key, []byte(key), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Put(ctx, "pay", "b", nil, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, values := range []bool{true, false} {
		var got []string
		var standing client.Standing
		o := client.ListOptions{Prefix: "a/", Values: values}
		o.Standing = &standing
		for entry, err := range c.Entries(ctx, "pay", o) {
			if err != nil {
				t.Fatal(err)
			}
			if (values && string(entry.Value) != entry.Key) || (!values && entry.Value != nil) {
				t.Errorf("%s has the value %q", entry.Key, entry.Value)
			}
			got = append(got, entry.Key)
		}
		if !slices.Equal(got, want) || standing.Revision != last+1 ||
			standing.Consistency != client.Linear || !standing.LeaderKnown {
			t.Errorf("%d entries with %+v, want %d at revision %d", len(got), standing, len(want), last+1)
		}
	}
	for entry, err := range c.Entries(ctx, "pay", client.ListOptions{}) {
		if err != nil || entry.Key != want[0] {
			t.Errorf("the first entry is %+v, %v", entry, err)
		}
		break // and the rest is not read
	}
	for entry, err := range c.Entries(ctx, "No Name", client.ListOptions{}) {
		if !errors.Is(err, client.CodeInvalid) {
			t.Errorf("Entries of an invalid namespace: %+v, %v", entry, err)
		}
	}
}

func TestBatchOnRealServer(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	for _, key := range []string{"a", "db/1", "db/2"} {
		if _, err := c.Put(ctx, "pay", key, []byte("value of "+key), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	old := client.ReadOptions{Revision: 2}
	for revision, o := range map[uint64]client.ReadOptions{3: {}, 2: old} {
		got, err := c.Batch(ctx, []client.BatchItem{{Namespace: "pay", Key: "a"}, {Namespace: "pay", Prefix: "db/"},
			{Namespace: "pay", Key: "none"}, {Namespace: "pay"}}, o)
		if err != nil {
			t.Fatal(err)
		}
		if got.Revision != revision || string(got.Results[0].Entry.Value) != "value of a" || got.Results[2].Entry != nil ||
			len(got.Results[1].Entries) != int(revision)-1 || len(got.Results[3].Entries) != int(revision) {
			t.Errorf("Batch = %+v, want the keys of revision %d", got, revision)
		}
	}
	if _, err := c.Batch(ctx, nil, client.ReadOptions{}); !errors.Is(err, client.CodeMalformed) {
		t.Errorf("empty Batch: %v", err)
	}
	if _, err := c.Batch(ctx, []client.BatchItem{{Namespace: "pay", Key: "k", Prefix: "p"}},
		client.ReadOptions{}); err == nil {
		t.Error("an item with key and prefix was sent")
	}
}

func TestReadMetadataOnRealServer(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	revision, err := c.Put(ctx, "pay", "k", nil, client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var local client.Standing
	if _, err := c.Get(ctx, "pay", "k", client.ReadOptions{Consistency: client.Local, Standing: &local}); err != nil {
		t.Fatal(err)
	}
	if want := (client.Standing{
		Revision: revision, Consistency: client.Local, LeaderKnown: true, Staleness: client.Unproven,
	}); local != want {
		t.Errorf("local: %+v, want %+v", local, want)
	}
	for level, o := range map[client.Consistency]client.ReadOptions{
		client.Linear:  {},
		client.Session: {MinRevision: revision},
		client.Bounded: {MaxStaleness: time.Hour},
	} {
		var got client.Standing
		o.Standing = &got
		if _, err := c.List(ctx, "pay", client.ListOptions{ReadOptions: o}); err != nil {
			t.Fatal(err)
		}
		if got.Consistency != level || got.Revision != revision || got.Staleness == client.Unproven {
			t.Errorf("%s: %+v", level, got)
		}
	}
	if _, err := c.Get(ctx, "pay", "k", client.ReadOptions{Consistency: client.Linear, MinRevision: 1}); !errors.Is(err,
		client.CodeMalformed) {
		t.Errorf("levels that exclude each other: %v", err)
	}
}
