//go:build linux

package process

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// roundRobin forwards each new connection to the next node, as a Service does while all
// pods count as ready. It returns its URL.
func roundRobin(t *testing.T, nodes []*node) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { listener.Close(); running.Wait() })
	running.Go(func() {
		for i := 0; ; i++ {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial("tcp", nodes[i%len(nodes)].http)
			if err != nil {
				front.Close()
				continue
			}
			running.Go(func() { _, _ = io.Copy(back, front); back.Close() })
			running.Go(func() { _, _ = io.Copy(front, back); front.Close() })
		}
	})
	return "http://" + listener.Addr().String()
}

// frozenCalls each use one key. A put is conditional on nothing, so a second copy would
// show in the key's version.
var frozenCalls = map[string]func(ctx context.Context, c *client.Client, key string) error{
	"get": func(ctx context.Context, c *client.Client, key string) error {
		_, err := c.Get(ctx, "frozen", key, client.ReadOptions{})
		return err
	},
	"put": func(ctx context.Context, c *client.Client, key string) error {
		_, err := c.Put(ctx, "frozen", key, []byte("v"), client.PutOptions{})
		return err
	},
	"keyed-put": func(ctx context.Context, c *client.Client, key string) error {
		_, err := c.Put(ctx, "frozen", key, []byte("v"), client.PutOptions{IdempotencyKey: client.NewIdempotencyKey()})
		return err
	},
	"watch": func(ctx context.Context, c *client.Client, key string) error {
		for _, err := range c.Watch(ctx, "frozen", client.WatchOptions{Prefix: key, Initial: true}) {
			return err
		}
		return io.EOF
	},
}

// frozenRounds is how many calls each client makes while the member is frozen.
const frozenRounds = 5

// A frozenCaller is a client whose last connection leads to the member that freezes.
type frozenCaller struct {
	*client.Client
	kind, key string
}

func newFrozenCaller(t *testing.T, kind, key string, endpoints ...string) frozenCaller {
	c, err := client.New(client.Options{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := frozenCalls["put"](t.Context(), c, key); err != nil {
		t.Fatal(err)
	}
	return frozenCaller{c, kind, key}
}

func (c frozenCaller) run(t *testing.T, frozen *node) {
	var took []time.Duration
	for round := range frozenRounds {
		var first atomic.Value
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GetConn: func(address string) { first.CompareAndSwap(nil, address) },
		})
		began := time.Now()
		err := frozenCalls[c.kind](ctx, c.Client, c.key)
		cancel()
		took = append(took, time.Since(began).Round(time.Millisecond))
		if err != nil || (round > 0 && first.Load() == frozen.http) {
			t.Errorf("%s, call %d: error %v, began at %v; %s is frozen", c.key, round+1, err, first.Load(), frozen.http)
		}
	}
	t.Logf("%s: %v", c.key, took)
}

// freeze stops a node and waits until all its threads have stopped.
func freeze(t *testing.T, n *node) {
	n.signal(syscall.SIGSTOP)
	c := newHTTPClient()
	c.Timeout = 50 * time.Millisecond
	await(t, "the node to freeze", func() error {
		if response, _ := c.Get("http://" + n.http + "/v1/cluster"); response != nil {
			response.Body.Close()
			return fmt.Errorf("%s still answers", n.name)
		}
		return nil
	})
}

func TestClientsSkipFrozenMember(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3)
	for _, role := range []string{"follower", "leader"} {
		frozen := c.awaitLeader(c.nodes)
		if role == "follower" {
			frozen = c.without(frozen.name)[0]
		}
		order := append([]*node{frozen}, c.without(frozen.name)...)
		var callers []frozenCaller
		for kind := range frozenCalls {
			callers = append(callers,
				newFrozenCaller(t, kind, role+"/members/"+kind, "http://"+order[0].http,
					"http://"+order[1].http, "http://"+order[2].http),
				newFrozenCaller(t, kind, role+"/service/"+kind, roundRobin(t, order)))
		}
		freeze(t, frozen)
		var all sync.WaitGroup
		for _, caller := range callers {
			all.Go(func() { caller.run(t, frozen) })
		}
		all.Wait()
		frozen.signal(syscall.SIGCONT)
		c.awaitAgreement()
		for _, caller := range callers {
			want := 1 + map[string]uint64{"put": frozenRounds, "keyed-put": frozenRounds}[caller.kind]
			if entry, err := caller.Get(t.Context(), "frozen", caller.key, client.ReadOptions{}); err != nil ||
				entry.Version != want {
				t.Errorf("%s after the member woke: %+v, %v, want version %d", caller.key, entry, err, want)
			}
		}
	}
}
