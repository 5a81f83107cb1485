//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// gatedTransport holds new requests back while its lock is taken.
type gatedTransport struct {
	sync.RWMutex
	next http.RoundTripper
}

func (g *gatedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	g.RLock()
	defer g.RUnlock()
	return g.next.RoundTrip(r)
}

// The new cluster has the same name, address and cluster ID.
func TestCacheDropsEntriesOfReplacedStore(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	for name, otherWrites := range map[string]int{"behind the cursor": 0, "at the cursor": 4, "past the cursor": 9} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1)
			n, gate := c.nodes[0], &gatedTransport{next: c.http.Transport}
			reader, err := client.New(client.Options{
				Endpoints: []string{"http://" + n.http}, HTTPClient: &http.Client{Transport: gate},
			})
			mustSucceed(t, err)
			ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			cache := reader.NewCache(namespace, "app/")
			running.Go(func() { cache.Run(ctx) })
			mustSucceed(t, cache.Ready(ctx))
			holds := func(key string, revision uint64) {
				await(t, "cache only "+key, func() error {
					if entries, at := cache.Entries(); len(entries) != 1 || entries[0].Key != key || at != revision {
						return fmt.Errorf("%d entries at revision %d, want one at %d", len(entries), at, revision)
					}
					return nil
				})
			}
			first, old := c.awaitPut(n, "app/old", "v"), uint64(0)
			for range 4 {
				old = c.put(n, "app/old", "v")
			}
			holds("app/old", old)
			changes, ended := make(chan struct{}, 1), make(chan error, 1)
			running.Go(func() {
				for event, err := range reader.Watch(ctx, namespace, client.WatchOptions{From: first}) {
					if err != nil {
						ended <- err
					} else if event.Kind == client.EventChange && event.Revision == old {
						changes <- struct{}{}
					}
				}
			})
			select {
			case <-changes:
			case err := <-ended:
				t.Fatal(err)
			}

			gate.Lock()
			unlock := sync.OnceFunc(gate.Unlock)
			defer unlock()
			n.kill()
			n.wipe()
			c.start()
			c.awaitReady()
			newest := c.awaitPut(n, "app/new", "v")
			for range otherWrites {
				newest = c.put(n, "other", "v")
			}
			unlock()
			holds("app/new", newest)
			if err := <-ended; !errors.Is(err, client.CodePruned) {
				t.Errorf("a watch without Initial ended with %v", err)
			}
		})
	}
}
