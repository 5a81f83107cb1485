package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// pollLikeCurl reads a URL as a shell loop would, until ctx ends. It rejects a document that names localhost, and
// stores any other in running.
func pollLikeCurl(ctx context.Context, url string, running *atomic.Value) {
	etag, state := "", "applying"
	for ctx.Err() == nil {
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		request.Header.Set("Conclave-Reader", "curl; state="+state)
		if etag != "" {
			request.Header.Set("If-None-Match", etag)
			request.Header.Set("Prefer", "wait=30")
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			continue
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			continue
		}
		etag, state = response.Header.Get("ETag"), "rejected"
		if !strings.Contains(string(body), "localhost") {
			state = "accepted"
			running.Store(string(body))
		}
	}
}

func TestShortFormFollowsRollouts(t *testing.T) {
	tier.CI(t)
	c := newTestCluster(t)
	var endpoints []string
	for i := range 3 {
		c.start(i)
		defer c.stop(i)
		endpoints = append(endpoints, "http://"+c.at(i, 0))
	}
	c.await(0, 0, "/v1/cluster", http.StatusOK, `"ready":true`)
	store, err := client.New(client.Options{Endpoints: endpoints})
	must := func(_ any, err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	must(nil, err)
	defer store.Close()
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()

	rollOut := func(overlay string, want client.RolloutState, layers ...string) {
		t.Helper()
		policy := client.ChannelPolicy{
			Layers: layers, Steps: []string{"1", "100%"}, BakeMillis: new(int64(0)), SilenceMillis: new(int64(8000)),
		}
		must(store.SetChannel(ctx, "shop", "prod", policy, client.ChannelWriteOptions{}))
		must(store.Put(ctx, "shop", "prod/app.yaml", []byte(overlay), client.PutOptions{}))
		must(store.StartRollout(client.WithForce(ctx), "shop", "prod", client.StartOptions{}))
		eventually(t, func() (bool, any) {
			channel, err := store.Channel(ctx, "shop", "prod", client.ChannelOptions{})
			if err != nil || channel.Rollout.State == client.RolloutRunning {
				return false, fmt.Sprint(channel, err)
			}
			if channel.Rollout.State != want {
				t.Fatalf("the rollout of %q in %q: got %+v, want %s", overlay, layers, channel.Rollout, want)
			}
			return true, nil
		})
	}
	var short, long atomic.Value
	awaitOneGroup := func(want string) {
		t.Helper()
		eventually(t, func() (bool, any) {
			page, err := store.Readers(ctx, "shop", client.ReadersOptions{Channel: "prod"})
			if err != nil {
				return false, err
			}
			oneGroup := slices.Equal(page.Documents, []client.DocumentReaders{{Name: "prod/app.yaml", Readers: 2, Working: 2}})
			return oneGroup && short.Load() == want && long.Load() == want, fmt.Sprint(page, short.Load(), long.Load())
		})
	}

	must(store.Put(ctx, "shop", "base/app.yaml", []byte("host: localhost\npool: 8\n"), client.PutOptions{}))
	rollOut("host: one", client.RolloutCompleted, "base/", "prod/")
	readers.Go(func() { pollLikeCurl(ctx, endpoints[1]+"/v1/render/shop?channel=prod&key=app.yaml", &short) })
	readers.Go(func() {
		o := client.RenderOptions{
			Channel: "prod", Prefix: "base/", Overlays: client.Overlay("prod/"), Keys: client.Keys("app.yaml"), Reader: "long",
		}
		follow := client.FollowOptions{RenderOptions: o}
		_ = store.Follow(ctx, "shop", follow, func(_ context.Context, d *client.Document) error {
			if strings.Contains(string(d.Bytes), "localhost") {
				return errors.New("no database")
			}
			long.Store(string(d.Bytes))
			return nil
		})
	})
	awaitOneGroup("host: one\npool: 8\n")
	rollOut("host: two", client.RolloutCompleted, "base/", "prod/")
	awaitOneGroup("host: two\npool: 8\n")

	// Swapped layers change no key, and nothing for the long form. So the leader must try them on the short form.
	rollOut("host: two", client.RolloutWithdrawn, "prod/", "base/")
	awaitOneGroup("host: two\npool: 8\n")
}
