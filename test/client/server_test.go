package client_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/solonode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// realServer returns a client for the API that nodes serve.
func realServer(t *testing.T) *client.Client {
	t.Helper()
	return newClient(t, client.Options{Endpoints: []string{realURL(t)}, Attempts: 1})
}

// realURL starts a server with the nodes' API, and returns its URL.
func realURL(t *testing.T) string {
	t.Helper()
	url, stop, err := solonode.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return url
}

func TestPutOnRealServer(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	for key, value := range map[string]string{
		"db/url":           "postgres://x",
		"empty":            "",
		"bytes":            "\xff\x00\xfe",
		"a b/ü+&?#%2F;=/日": "any name",
	} {
		created, err := c.Put(ctx, "pay", key, []byte("before"), client.PutOptions{IfAbsent: true})
		if err != nil {
			t.Fatal(err)
		}
		changed, err := c.Put(ctx, "pay", key, []byte(value), client.PutOptions{Type: "text/x-test", IfRevision: created})
		if err != nil {
			t.Fatal(err)
		}
		want := &client.Entry{Namespace: "pay", Key: key, Revision: changed, CreateRevision: created,
			Version: 2, Type: "text/x-test", Value: []byte(value)}
		for _, consistency := range []client.Consistency{"", client.Linear, client.Local} {
			if got, err := c.Get(ctx, "pay", key, client.ReadOptions{Consistency: consistency}); err != nil ||
				!reflect.DeepEqual(got, want) {
				t.Errorf("Get = %+v, %v, want %+v", got, err, want)
			}
		}
	}
}

func TestADryRunOnARealServerWritesNothing(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	if _, err := c.Put(ctx, "pay", "k", []byte("v"), client.PutOptions{IfAbsent: true, DryRun: true}); err != nil {
		t.Error(err)
	}
	if _, err := c.Put(ctx, "pay", "k", []byte("v"),
		client.PutOptions{IfRevision: 1, DryRun: true}); !errors.Is(err, client.ErrChanged) {
		t.Errorf("a dry run on a condition that doesn't hold: %v", err)
	}
	if _, err := c.Get(ctx, "pay", "k", client.ReadOptions{}); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("Get = %v, want no key", err)
	}
}

func TestIdempotencyKeyOnRealServer(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	put := client.PutOptions{IdempotencyKey: client.NewIdempotencyKey(), IfAbsent: true}
	first, err := c.Put(ctx, "pay", "k", []byte("v"), put)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := c.Put(ctx, "pay", "k", []byte("v"), put); err != nil || again != first {
		t.Errorf("again: revision %d, %v, want the first answer, %d", again, err, first)
	}
	if _, err := c.Put(ctx, "pay", "k", []byte("other"), put); !errors.Is(err, client.CodeIdempotencyKeyReused) {
		t.Errorf("another value with the same key: %v", err)
	}
	deletion := client.DeleteOptions{IdempotencyKey: client.NewIdempotencyKey()}
	for range 2 {
		if revision, err := c.Delete(ctx, "pay", "k", deletion); err != nil || revision != first+1 {
			t.Errorf("Delete = %d, %v, want revision %d each time", revision, err, first+1)
		}
	}
}

func TestErrorsOnRealServer(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	now, err := c.Put(ctx, "pay", "k", nil, client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for name, call := range map[string]struct {
		do      func() (uint64, error)
		is      error
		current uint64
	}{
		"put on an old revision": {func() (uint64, error) {
			return c.Put(ctx, "pay", "k", nil, client.PutOptions{IfRevision: now + 5})
		}, client.ErrChanged, now},
		"create what exists": {func() (uint64, error) {
			return c.Put(ctx, "pay", "k", nil, client.PutOptions{IfAbsent: true})
		}, client.ErrChanged, now},
		"change what is absent": {func() (uint64, error) {
			return c.Put(ctx, "pay", "x", nil, client.PutOptions{IfRevision: 1})
		}, client.ErrChanged, 0},
		"delete on an old revision": {func() (uint64, error) {
			return c.Delete(ctx, "pay", "k", client.DeleteOptions{IfRevision: now + 5})
		}, client.ErrChanged, now},
		"delete what is absent": {func() (uint64, error) { return c.Delete(ctx, "pay", "x", client.DeleteOptions{}) },
			client.ErrNotFound, 0},
		"a namespace without form": {func() (uint64, error) {
			return c.Put(ctx, "No Name", "k", nil, client.PutOptions{})
		}, nil, 0},
		"a value that is too large": {func() (uint64, error) {
			return c.Put(ctx, "pay", "k", make([]byte, 2<<20+1), client.PutOptions{})
		}, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := call.do()
			var refusal *client.Error
			if !errors.As(err, &refusal) {
				t.Fatalf("%v, want an *Error", err)
			}
			if call.is != nil && !errors.Is(err, call.is) {
				t.Errorf("%v, want %v", err, call.is)
			}
			if refusal.Outcome != client.Rejected || refusal.CurrentRevision != call.current ||
				refusal.RequestID == "" || refusal.Code == "" {
				t.Errorf("%+v, want it rejected at revision %d, with a code and a request ID", refusal, call.current)
			}
		})
	}
	if revision, err := c.Delete(ctx, "pay", "k", client.DeleteOptions{IfRevision: now}); err != nil || revision <= now {
		t.Errorf("Delete = %d, %v, want a revision after %d", revision, err, now)
	}
	if _, err := c.Get(ctx, "pay", "k", client.ReadOptions{}); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("Get = %v, want ErrNotFound", err)
	}
}

func TestARealServerRendersAPrefixAsOneDocument(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	for key, value := range map[string]string{"api/db/url": "postgres://x", "api/name": "it's"} {
		if _, err := c.Put(ctx, "pay", key, []byte(value), client.PutOptions{Type: "text/plain"}); err != nil {
			t.Fatal(err)
		}
	}
	var standing client.Standing
	for format, want := range map[client.Format]client.Document{
		"":                {Type: "application/json", Bytes: []byte(`{"db":{"url":"postgres://x"},"name":"it's"}` + "\n")},
		client.FormatYAML: {Type: "application/yaml", Bytes: []byte("db:\n  url: \"postgres://x\"\nname: \"it's\"\n")},
		client.FormatEnv:  {Type: "text/plain; charset=utf-8", Bytes: []byte("DB_URL='postgres://x'\nNAME='it'\\''s'\n")},
	} {
		got, err := c.Render(ctx, "pay", client.RenderOptions{
			Prefix: "api/", Format: format, ReadOptions: client.ReadOptions{Standing: &standing},
		})
		if err != nil {
			t.Fatal(err)
		}
		if string(got.Bytes) != string(want.Bytes) || got.Type != want.Type || got.ETag == "" || standing.Revision != 2 {
			t.Errorf("%s: %s (%s) with tag %s at revision %d, want %s (%s)",
				format, got.Bytes, got.Type, got.ETag, standing.Revision, want.Bytes, want.Type)
		}
	}
	if got, err := c.Render(ctx, "pay", client.RenderOptions{ReadOptions: client.ReadOptions{Revision: 1}}); err != nil ||
		strings.Count(string(got.Bytes), ":") > 4 {
		t.Errorf("as of revision 1: %+v, %v", got, err)
	}
	if _, err := c.Put(ctx, "pay", "api", nil, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Render(ctx, "pay", client.RenderOptions{}); !errors.Is(err, client.CodeRenderConflict) {
		t.Errorf("a key that is also a folder: %v", err)
	}
	if _, err := c.Render(ctx, "", client.RenderOptions{}); err == nil {
		t.Error("an empty namespace was accepted")
	}
}

func TestARealServerListsInPages(t *testing.T) {
	ctx := t.Context()
	c := realServer(t)
	var want []string
	for i := range 25 {
		key := fmt.Sprintf("a/%02d", i)
		want = append(want, key)
		if _, err := c.Put(ctx, "pay", key, []byte(key), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	pages := 0
	for page, err := range c.Pages(ctx, "pay", client.ListOptions{Prefix: "a/", Limit: 10, Values: true}) {
		if err != nil {
			t.Fatal(err)
		}
		pages++
		for _, e := range page.Entries {
			if string(e.Value) != e.Key {
				t.Errorf("%s has the value %q", e.Key, e.Value)
			}
			got = append(got, e.Key)
		}
	}
	if pages != 3 || !slices.Equal(got, want) {
		t.Errorf("%d pages with %q, want 3 with %q", pages, got, want)
	}
	page, err := c.List(ctx, "pay", client.ListOptions{Delimiter: "/"})
	if err != nil || !slices.Equal(page.Prefixes, []string{"a/"}) || len(page.Entries) != 0 {
		t.Errorf("List = %+v, %v, want the prefix a/ alone", page, err)
	}
}

func TestARealServerShowsItsCluster(t *testing.T) {
	c := realServer(t)
	revision, err := c.Put(t.Context(), "pay", "k", nil, client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := &client.Cluster{
		ClusterID: "c1", Name: "node-0", Version: "1.2.3", Leader: "node-0", Term: 7,
		Revision: revision, CommitIndex: 9, AppliedIndex: 8,
		NotReadyReason: "catching up",
		FeatureLevel:   9,
		Members: []client.Member{
			{MemberID: "000000000000000a", Name: "node-0", Role: "Voter", SinceContactMillis: new(int64)},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Cluster = %+v, want %+v", got, want)
	}
}

func TestWriteWithoutConnectionIsRejected(t *testing.T) {
	refusing := harness.Address(t)
	c, err := client.New(client.Options{Endpoints: []string{"http://" + refusing}, Attempts: 1})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Put(t.Context(), "pay", "k", nil, client.PutOptions{})
	var refusal *client.Error
	if !errors.As(err, &refusal) || refusal.Outcome != client.Rejected || !refusal.Retryable {
		t.Errorf("Put = %+v, want it rejected and retryable", err)
	}
}
