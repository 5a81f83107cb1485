package gate

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// The tests of internal/node/serving/httpapi cover the gate through every route. These use it without HTTP.

func newGate(t *testing.T) *Gate {
	solo := harness.NewSolo()
	store, err := config.NewStore(solo.State, solo, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	g, err := New(Options{
		Store:            store,
		ReadTimeout:      time.Minute,
		WriteTimeout:     time.Minute,
		MaxRequests:      1,
		MaxDocuments:     1,
		MaxRenderedBytes: 64 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func last[A, B any](_ A, _ B, err error) error { return err }

func TestACallRefusesEverythingBeforeAdmit(t *testing.T) {
	g, ctx, readOpts := newGate(t), t.Context(), config.ReadOptions{}
	call, put := g.Begin(ctx, Request{}), config.Put{Namespace: "pay", Key: "a"}
	_, _, _, followErr := call.Follow(ctx, FollowOptions{Namespace: "pay"})
	_, putErr := call.Put(ctx, put)
	_, tryErr := call.TryPut(ctx, put)
	for name, err := range map[string]error{
		"View":   last(call.View(ctx, readOpts)),
		"Get":    last(call.Get(ctx, "pay", "a", readOpts)),
		"List":   last(call.List(ctx, "pay", "", config.ListOptions{}, readOpts)),
		"search": last(call.List(ctx, "pay", "a", config.ListOptions{}, readOpts)),
		"Render": last(call.Render(ctx,
			rendercache.Key{Namespace: "pay", Format: document.JSON}, readOpts, rendercache.Never)),
		"Follow": followErr, "Put": putErr, "TryPut": tryErr,
	} {
		if !errors.Is(err, errNotAdmitted) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if revision := g.Standing().Revision; revision != 0 {
		t.Errorf("the store is at revision %d", revision)
	}
}

func TestWaitReturnsTheDocumentAfterAChangeInAnyScope(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, ctx := newGate(t), t.Context()
		call := g.Begin(ctx, Request{})
		if err := errors.Join(g.Enter(),
			call.Admit(ctx, []access.Need{{Right: access.Read, Namespace: "pay", Prefix: true}})); err != nil {
			t.Fatal(err)
		}
		var whileWaiting Load
		go func() {
			time.Sleep(time.Second)
			whileWaiting = g.Load()
			_, _ = g.store.Put(ctx, config.Put{Namespace: "pay", Key: "prod/a"}) // The result below shows a failure.
			g.store.Deliver()
		}()
		start := time.Now()
		scopes := []config.Scope{config.WatchPrefix("pay", "base/"), config.WatchPrefix("pay", "prod/")}
		wait, err := call.Wait(WaitOptions{Scopes: scopes, Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		var revision uint64
		read := func(readOpts config.ReadOptions) (bool, error) {
			_, meta, err := call.View(ctx, readOpts)
			revision = meta.Revision
			return revision > 0, err
		}
		done, err := wait.Poll(read)
		for ; !done; done, err = wait.Poll(read) {
			wait.Sleep(ctx)
		}
		wait.Close()
		if waited := time.Since(start); revision != 1 || err != nil || waited != time.Second { // The clock is fake.
			t.Errorf("got revision %d, %v after %v", revision, err, waited)
		}
		if whileWaiting != (Load{Waiting: 1}) || g.Load() != (Load{Requests: 1}) {
			t.Errorf("the load was %+v during the wait and %+v after it", whileWaiting, g.Load())
		}
	})
}

func TestRevertsAboveTheLimitWaitAndAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, ctx, revert := newGate(t), t.Context(), config.Revert{Namespace: "pay", Revision: 1}
		for range MaxReverts {
			if err := g.enterRevert(ctx); err != nil {
				t.Fatal(err)
			}
		}
		_, err := g.Begin(ctx, Request{}).Revert(ctx, revert)
		if tryErr := last(g.Begin(ctx, Request{}).TryRevert(ctx, revert)); !errors.Is(err, config.ErrOverloaded) ||
			!errors.Is(tryErr, config.ErrOverloaded) {
			t.Errorf("the revert got %v, and its dry run %v", err, tryErr)
		}
		g.reverts.Release(1)
		for range 2 { // The first call must release its permit.
			if _, err := g.Begin(ctx, Request{}).Revert(ctx, revert); !errors.Is(err, config.ErrInvalid) {
				t.Errorf("with a free permit, the revert of an empty store got %v", err)
			}
		}
	})
}

func TestStartWriteKeepsOnlyAnEarlierDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		call := newGate(t).Begin(t.Context(), Request{})
		for given, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: time.Minute} {
			outer, cancelOuter := context.WithTimeout(t.Context(), given)
			ctx, cancel := call.StartWrite(outer)
			if deadline, _ := ctx.Deadline(); time.Until(deadline) != want {
				t.Errorf("StartWrite with %v left leaves %v, want %v", given, time.Until(deadline), want)
			}
			cancel()
			cancelOuter()
		}
	})
}
