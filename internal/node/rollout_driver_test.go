package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// channelReaders are readers of the channel live that reject the value "bad".
type channelReaders struct {
	mu sync.Mutex
	// seen holds the values that each reader got, in order.
	seen map[string][]string
}

func (f *channelReaders) follow(ctx context.Context, store *client.Client, name string) {
	o := client.FollowOptions{
		RenderOptions: client.RenderOptions{Prefix: "app/", Format: client.FormatEnvFile, Channel: "live", Reader: name},
	}
	_ = store.Follow(ctx, "pay", o, func(_ context.Context, d *client.Document) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		value := strings.TrimSpace(strings.TrimPrefix(string(d.Bytes), "MODE="))
		if f.seen[name] = slices.Compact(append(f.seen[name], value)); value == "bad" {
			return errors.New("bad value")
		}
		return nil
	})
}

func (f *channelReaders) histories() (list []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, values := range f.seen {
		list = append(list, strings.Join(values, " "))
	}
	slices.Sort(list)
	return list
}

func eventually(t *testing.T, done func() (bool, any)) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if ok, last := done(); ok {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("timed out; the last state was %+v", last)
		}
	}
}

func TestLeaderWithdrawsBadValuesAndCompletesGoodOnes(t *testing.T) {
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
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	rollOut := func(value string, want client.RolloutState, reason string) {
		t.Helper()
		must(store.Put(ctx, "pay", "app/mode", []byte(value), client.PutOptions{}))
		must(store.StartRollout(ctx, "pay", "live", client.StartOptions{}))
		eventually(t, func() (bool, any) {
			channel, err := store.Channel(ctx, "pay", "live", client.ChannelOptions{})
			if err != nil {
				return false, err
			}
			r := channel.Rollout
			if r.State == client.RolloutRunning && r.Step > 0 {
				// The rollout may have ended.
				_ = store.PassCheck(ctx, "pay", "live", "errors", r.Step, client.RolloutOptions{ID: r.ID})
			} else if r.State != client.RolloutRunning && (r.State != want || !strings.Contains(r.Reason, reason)) {
				t.Fatalf("the rollout of %q ended as %+v", value, r)
			}
			return r.State == want, r.Progress
		})
	}
	policy := client.ChannelPolicy{
		Prefix:        "app/",
		Steps:         []string{"1", "100%"},
		BakeMillis:    new(int64(0)),
		SilenceMillis: new(int64(8000)),
		Checks:        []string{"errors"},
	}
	must(store.SetChannel(ctx, "pay", "live", policy, client.ChannelWriteOptions{}))
	rollOut("old", client.RolloutCompleted, "first release")
	f := &channelReaders{seen: map[string][]string{}}
	for i := range 3 {
		running.Go(func() { f.follow(ctx, store, fmt.Sprint("pod-", i)) })
	}
	await := func(want ...string) {
		t.Helper()
		eventually(t, func() (bool, any) { return slices.Equal(f.histories(), want), f.histories() })
	}
	await("old", "old", "old")
	rollOut("two\nlines", client.RolloutWithdrawn, "doesn't render")
	rollOut("bad", client.RolloutWithdrawn, "rejected the candidate")
	await("old", "old", "old bad old")
	c.await(1, 2, "/metrics", http.StatusOK, "conclave_rollouts_withdrawn 1")
	c.await(1, 2, "/metrics", http.StatusOK, `conclave_channel_condition{channel="live",condition="withdrawn",store_namespace="pay"} 1`)
	rollOut("new", client.RolloutCompleted, "every step passed")
	await("old bad old new", "old new", "old new")
}
