package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/solonode"
)

// soloCluster lets losableQuorum embed the type, whose method Cluster has the type's name.
type soloCluster = solonode.Cluster

// losableQuorum is a cluster whose read barriers hang once lost is set.
type losableQuorum struct {
	soloCluster
	lost atomic.Bool
	// testEnded releases the barriers, which outlive their reads.
	testEnded <-chan struct{}
}

// ReadBarrier implements config.Replicator.
func (q *losableQuorum) ReadBarrier(ctx context.Context) error {
	if !q.lost.Load() {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-q.testEnded:
		return context.Canceled
	}
}

var acceptOld = client.ReadOptions{StaleIfError: time.Hour}

// An outage is a client whose only member, which serves the nodes' API, has lost its quorum.
type outage struct {
	member *directMember
	store  *client.Client
	// released is the revision of the release r1, which the channel live serves. It has the keys a and b.
	released uint64
	// cursor leads to the second page of a listing at that revision.
	cursor string
}

// newOutage returns an outage whose client has seen the member's newest revision.
func newOutage(t *testing.T) outage {
	t.Helper()
	ctx := t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	quorum := &losableQuorum{soloCluster: soloCluster{Solo: harness.NewSolo()}, testEnded: ctx.Done()}
	state, err := config.NewStore(quorum.State, quorum, config.StoreOptions{})
	check(state, err)
	go func() { _ = state.Run(ctx) }() // It only ends with ctx.
	check(state.PutSettings(ctx, config.PutSettings{Settings: config.Settings{FeatureLevel: config.FeatureLevel}}))
	handler, err := httpapi.New(httpapi.Options{
		Store: state, Cluster: quorum, ClusterID: "c1", Hosts: []string{"a"}, Readers: solonode.NewReaderTable(),
	})
	check(handler, err)

	o := outage{member: &directMember{handler.ServeHTTP}}
	o.store = newClient(t, client.Options{Endpoints: []string{"http://a"}, HTTPClient: &http.Client{Transport: o.member}})
	check(o.store.Put(ctx, "pay", "a", []byte("old"), client.PutOptions{}))
	check(o.store.Put(ctx, "pay", "b", []byte("old"), client.PutOptions{}))
	first, err := o.store.List(ctx, "pay", client.ListOptions{Limit: 1})
	check(first, err)
	o.released = first.Revision
	o.cursor = first.Next
	check(o.store.MakeRelease(ctx, "pay", "r1", client.MakeReleaseOptions{}))
	check(o.store.SetChannel(ctx, "pay", "live", client.ChannelPolicy{}, client.ChannelWriteOptions{}))
	check(o.store.StartRollout(ctx, "pay", "live", client.StartOptions{Release: "r1"}))
	check(o.store.Put(ctx, "pay", "b", []byte("new"), client.PutOptions{}))
	quorum.lost.Store(true)
	return o
}

// reads returns every kind of read with the given options.
func (o outage) reads(ctx context.Context, read client.ReadOptions) map[string]func() error {
	return map[string]func() error{
		"Get": func() error {
			_, err := o.store.Get(ctx, "pay", "b", read)
			return err
		},
		"List": func() error {
			_, err := o.store.List(ctx, "pay", client.ListOptions{ReadOptions: read})
			return err
		},
		"Entries": func() error {
			for _, err := range o.store.Entries(ctx, "pay", client.ListOptions{ReadOptions: read}) {
				return err
			}
			return nil
		},
		"Render": func() error {
			_, err := o.store.Render(ctx, "pay", client.RenderOptions{ReadOptions: read})
			return err
		},
	}
}

func TestFallbackServesPinnedReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t)
		for pin, read := range map[string]client.ReadOptions{
			"release": {Release: "r1"}, "revision": {Revision: o.released},
		} {
			var got client.Standing
			read.Standing = &got
			read.StaleIfError = acceptOld.StaleIfError
			for name, call := range o.reads(t.Context(), read) {
				got = client.Standing{}
				if err := call(); err != nil || got.Consistency != client.Local || got.Revision != o.released {
					t.Errorf("%s of a %s = %+v, %v, want a local read of revision %d", name, pin, got, err, o.released)
				}
			}
			if _, err := o.store.Get(t.Context(), "pay", "missing", read); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("Get of a key that the %s lacks = %v, want not found", pin, err)
			}
		}
		page, err := o.store.List(t.Context(), "pay", client.ListOptions{ReadOptions: acceptOld, Cursor: o.cursor})
		if err != nil || page.Revision != o.released {
			t.Errorf("List of a later page = %+v, %v, want revision %d", page, err, o.released)
		}
	})
}

// A channel moves, so its fallback is compared like that of the live keys, although it serves an old release.
func TestFallbackComparesChannelByStoreRevision(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t)
		channel := client.RenderOptions{ReadOptions: acceptOld, Channel: "live"}
		if document, err := o.store.Render(t.Context(), "pay", channel); err != nil || document.Release != "r1" {
			t.Errorf("Render = %+v, %v, want the release r1", document, err)
		}

		behind := o.member.handler
		o.member.handler = currentAt(100)
		if _, err := o.store.Get(t.Context(), "pay", "k", acceptOld); err != nil {
			t.Fatal(err)
		}
		o.member.handler = behind
		if _, err := o.store.Render(t.Context(), "pay", channel); !errors.Is(err, client.CodeTooStale) {
			t.Errorf("Render after a newer revision = %v, want too_stale", err)
		}
	})
}
