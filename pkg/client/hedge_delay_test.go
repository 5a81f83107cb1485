package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// frozenFor returns the queue times of a Service that sends a number of dials in a row to a frozen member.
func frozenFor(dials int) func(int, string) time.Duration {
	return func(number int, _ string) time.Duration {
		if number < dials {
			return frozen
		}
		return 0
	}
}

func TestCallPassesFrozenMemberWithinItsDeadline(t *testing.T) {
	calls := map[string]func(context.Context, *client.Client) error{
		"Get": func(ctx context.Context, c *client.Client) error {
			return errorOf(c.Get(ctx, "pay", "k", client.ReadOptions{}))
		},
		"Put": func(ctx context.Context, c *client.Client) error {
			return errorOf(c.Put(ctx, "pay", "k", nil, client.PutOptions{}))
		},
	}
	for name, call := range calls {
		for _, deadline := range append(seconds(1, 2, 5, 10, 15, 30), 400*time.Millisecond) {
			bubble.Test(t, func(t *testing.T) {
				cluster := &pipeCluster{queueTime: frozenFor(7)}
				c := cluster.start(t, client.Options{}, true)
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				defer cancel()
				if err := call(ctx, c); err != nil {
					dials, _ := cluster.counts()
					t.Errorf("%s within %v = %v after dials at %v, want success with the eighth", name, deadline, err, dials)
				}
			})
		}
	}
}

func TestHedgeDelayGrowsToAnEighthOfTheDeadline(t *testing.T) {
	for deadline, want := range map[time.Duration][]time.Duration{
		100 * time.Millisecond: {0, 50 * time.Millisecond},
		8 * time.Second:        seconds(0, 1, 2, 3, 4, 5, 6, 7),
		24 * time.Second:       seconds(0, 1, 2, 4, 7, 10, 13, 16, 19, 22),
		time.Hour:              seconds(0, 1, 2, 4, 8, 16, 31, 46),
	} {
		bubble.Test(t, func(t *testing.T) {
			cluster := &pipeCluster{queueTime: always(frozen)}
			c := cluster.start(t, client.Options{AttemptTimeout: time.Minute}, true)
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			// Stop before a hedge can coincide with the deadline.
			time.AfterFunc(min(deadline, time.Minute)-time.Millisecond, cancel)
			_, err := c.Get(ctx, "pay", "k", client.ReadOptions{})
			if dials, _ := cluster.counts(); !errors.Is(err, context.Canceled) || !slices.Equal(dials, want) {
				t.Errorf("Get within %v = %v after dials at %v, want dials at %v", deadline, err, dials, want)
			}
		})
	}
}

// waitingReaders holds the ways to wait for a change. Each returns once the next member has responded.
var waitingReaders = map[string]func(context.Context, *client.Client) error{
	"Poll": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Poll(ctx, "pay", client.RenderOptions{}, client.Verdict{ETag: `"1"`}))
	},
	"WaitRender": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.WaitRender(ctx, "pay", client.RenderOptions{}, `"1"`))
	},
	"WaitKey": func(ctx context.Context, c *client.Client) error {
		if err := c.WaitKey(ctx, "pay", "k", 1, client.ReadOptions{}); err == nil {
			return errors.New("the long poll didn't fail")
		}
		return errorOf(c.Get(ctx, "pay", "k", client.ReadOptions{}))
	},
	"Watch": func(ctx context.Context, c *client.Client) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for event, err := range c.Watch(ctx, "pay", client.WatchOptions{From: 5}) {
			if err != nil || event.Revision == 7 {
				return err
			}
		}
		return errors.New("the watch ended")
	},
}

var (
	errReset    = &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	errVanished = &net.OpError{Op: "read", Err: syscall.ETIMEDOUT}
)

func TestReaderOfDeadMemberWaitsForBusySurvivor(t *testing.T) {
	for name, wait := range waitingReaders {
		for _, cause := range []error{io.EOF, errReset} {
			bubble.Test(t, func(t *testing.T) {
				survivorDials := 0
				cluster := &pipeCluster{queueTime: func(number int, host string) time.Duration {
					switch {
					case number == 0:
						return 0
					case host == "a":
						return refused
					}
					survivorDials++
					return 29 * time.Second
				}}
				c := cluster.start(t, client.Options{Endpoints: []string{"https://a", "https://b", "https://c"}}, true)
				time.AfterFunc(time.Second, func() { cluster.breakLinks(cause) })
				err := wait(t.Context(), c)
				if dials, _ := cluster.counts(); err != nil || survivorDials != 1 {
					t.Errorf("%s after %v = %v with dials at %v, want success with one dial", name, cause, err, dials)
				}
			})
		}
	}
}

// net/http itself repeats a long poll whose connection had served a request before. Behind a Service, that copy
// queues at a survivor.
func TestReaderBehindServiceWaitsForBusySurvivor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: func(number int, _ string) time.Duration {
			return time.Duration(min(number, 1)) * 29 * time.Second
		}}
		c := cluster.start(t, client.Options{}, true)
		time.AfterFunc(time.Second, func() { cluster.breakLinks(io.EOF) })
		if _, err := cluster.timeGet(t, c); err != nil {
			t.Fatal(err)
		}
		// The survivor gets the poll after 30 s, and may hold it for another 30 s.
		go waitingReaders["Poll"](t.Context(), c)
		time.Sleep(time.Minute)
		if dials, open := cluster.counts(); open != 1 || !slices.Equal(dials, seconds(0, 1)) {
			t.Errorf("Poll has %d connections after dials at %v, want 1 after dials at 0 and 1 s", open, dials)
		}
	})
}

func TestReaderOfDeadMemberIsPatientOnlyForTheHandshake(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{responseTime: 20 * time.Second, queueTime: func(number int, _ string) time.Duration {
			return time.Duration(min(number, 1)) * 10 * time.Second
		}}
		c := cluster.start(t, client.Options{}, true)
		time.AfterFunc(time.Second, func() { cluster.breakLinks(errReset) })
		go waitingReaders["Poll"](t.Context(), c)
		time.Sleep(20 * time.Second)
		if dials, _ := cluster.counts(); !slices.Equal(dials, seconds(0, 1, 19)) {
			t.Errorf("dials at %v, want them at 0 and 1 s, and 8 s after the handshake has ended at 11 s", dials)
		}
	})
}

// In each case, the reader's second dial reaches a frozen member.
func TestReaderLeavesFrozenMemberAfterLosingItsOwn(t *testing.T) {
	for name, wait := range waitingReaders {
		for _, c := range []struct {
			cause          error
			deadline, want time.Duration
		}{
			{errVanished, time.Hour, time.Second},
			{errReset, time.Hour, 30 * time.Second},
			{errReset, 65 * time.Second, 8 * time.Second},
			{errReset, 18 * time.Second, 17 * time.Second / 8},
		} {
			bubble.Test(t, func(t *testing.T) {
				cluster := &pipeCluster{queueTime: func(number int, _ string) time.Duration {
					return time.Duration(number%2) * frozen
				}}
				store := cluster.start(t, client.Options{AttemptTimeout: time.Minute}, true)
				time.AfterFunc(time.Second, func() { cluster.breakLinks(c.cause) })
				ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
				defer cancel()
				err := wait(ctx, store)
				if dials, _ := cluster.counts(); err != nil || len(dials) != 3 || dials[2]-dials[1] > c.want {
					t.Errorf("%s within %v after %v = %v with dials at %v, want the third at most %v after the second",
						name, c.deadline, c.cause, err, dials, c.want)
				}
			})
		}
	}
}

func TestPlaintextClientHedgesEarlyAfterLosingAMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{plaintext: true, queueTime: func(number int, _ string) time.Duration {
			return time.Duration(number%2) * frozen
		}}
		c := cluster.start(t, client.Options{Endpoints: []string{"http://a"}}, true)
		time.AfterFunc(time.Second, func() { cluster.breakLinks(errReset) })
		_ = c.WaitKey(t.Context(), "pay", "k", 1, client.ReadOptions{})
		began := time.Now()
		_, err := cluster.timeGet(t, c)
		if took := time.Since(began).Truncate(time.Second); err != nil || took != time.Second {
			t.Errorf("Get = %v after %v, want success after 1s", err, took)
		}
	})
}

func TestStaleIfErrorHedgesEarlyAfterLosingAMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: func(number int, _ string) time.Duration {
			return time.Duration(number%2) * frozen
		}}
		c := cluster.start(t, client.Options{}, true)
		time.AfterFunc(time.Second, func() { cluster.breakLinks(errReset) })
		_ = c.WaitKey(t.Context(), "pay", "k", 1, client.ReadOptions{})
		began := time.Now()
		_, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{StaleIfError: time.Hour})
		if took := time.Since(began); err != nil || took >= time.Second {
			t.Errorf("Get = %v after %v, want success before a node would fall back, after 1s", err, took)
		}
	})
}

func TestClientHedgesEarlyAgainAfterAResponse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: func(number int, _ string) time.Duration {
			if number == 2 {
				return frozen
			}
			return 0
		}}
		c := cluster.start(t, client.Options{}, true)
		time.AfterFunc(time.Second, func() { cluster.breakLinks(errReset) })
		if err := waitingReaders["Poll"](t.Context(), c); err != nil {
			t.Fatal(err)
		}
		c.Close()
		began := time.Now()
		_, err := cluster.timeGet(t, c)
		if took := time.Since(began).Truncate(time.Second); err != nil || took != time.Second {
			t.Errorf("Get = %v after %v, want success after 1s", err, took)
		}
	})
}

func TestResponseRestartsHedgeDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		election := time.Now().Add(10 * time.Second)
		var frozenAt atomic.Pointer[time.Time]
		service := func(w http.ResponseWriter, r *http.Request) {
			now := time.Now()
			switch {
			case now.Before(election):
				after(election.Sub(now), leaderless(0))(w, r)
			case frozenAt.CompareAndSwap(nil, &now):
				after(time.Hour, respondFound)(w, r)
			default:
				respondFound(w, r)
			}
		}
		_, err := members{"a": service}.client(t, client.Options{}).Get(t.Context(), "pay", "k", client.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(*frozenAt.Load()); waited != time.Second {
			t.Errorf("Get waited for the frozen member for %v, want 1s", waited)
		}
	})
}
