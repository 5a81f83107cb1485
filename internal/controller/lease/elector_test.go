package lease

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// memoryLease is a Lease with an API server's optimistic lock. The tests of cmd/operator use a real one.
type memoryLease struct {
	mu      sync.Mutex
	record  resourcelock.LeaderElectionRecord
	version int
}

// replica is one process: its connection to a memoryLease, and a controller.
type replica struct {
	resourcelock.Interface
	lease   *memoryLease
	name    string
	version int
	cutOff  atomic.Bool
	// responseDelay holds back the response to a write that has taken effect.
	responseDelay atomic.Int64

	terms   atomic.Int32
	running atomic.Bool
	// termCtx is the context of the latest controller.
	termCtx atomic.Pointer[context.Context]
	stop    func() error
}

func (r *replica) Identity() string   { return r.name }
func (r *replica) Describe() string   { return Name }
func (r *replica) RecordEvent(string) {}

func (r *replica) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if r.cutOff.Load() {
		return nil, nil, errors.New("connection refused")
	}
	r.lease.mu.Lock()
	defer r.lease.mu.Unlock()
	r.version = r.lease.version
	return new(r.lease.record), fmt.Append(nil, r.version), nil
}

func (r *replica) Update(_ context.Context, record resourcelock.LeaderElectionRecord) error {
	if r.cutOff.Load() {
		return errors.New("connection refused")
	}
	if delay := time.Duration(r.responseDelay.Load()); delay > 0 {
		r.cutOff.Store(true)
		defer time.Sleep(delay)
	}
	r.lease.mu.Lock()
	defer r.lease.mu.Unlock()
	if r.version != r.lease.version {
		return errors.New("conflict")
	}
	r.lease.record = record
	r.lease.version++
	r.version = r.lease.version
	return nil
}

// start runs a replica whose controller calls shutDown, if that is set, before it stops.
func (l *memoryLease) start(t *testing.T, name string, shutDown func()) *replica {
	r := &replica{lease: l, name: name}
	controller := manager.RunnableFunc(func(ctx context.Context) error {
		r.termCtx.Store(&ctx)
		r.terms.Add(1)
		r.running.Store(true)
		<-ctx.Done()
		if shutDown != nil {
			shutDown()
		}
		return nil
	})
	elector := &Elector{lock: r, controllers: Controllers{
		Setup:   func(mgr manager.Manager) error { return mgr.Add(controller) },
		Stopped: func() { r.running.Store(false) },
	}}
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- elector.Start(ctx) }()
	r.stop = sync.OnceValue(func() error {
		cancel()
		return <-stopped
	})
	t.Cleanup(func() { _ = r.stop() })
	synctest.Wait()
	return r
}

type acceptAll struct{}

func (acceptAll) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{Body: http.NoBody}, nil
}

// mayWrite reports whether Fence passes a request that ignores the cancellation of ctx.
func mayWrite(ctx context.Context) bool {
	request := httptest.NewRequestWithContext(context.WithoutCancel(ctx), http.MethodPatch, "/", nil)
	response, err := Fence(acceptAll{}).RoundTrip(request)
	if err != nil {
		return false
	}
	return response.Body.Close() == nil
}

func TestElectorCampaignsAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		only := new(memoryLease).start(t, "a", nil)
		for term := int32(1); term <= 6; term++ {
			ctx := *only.termCtx.Load()
			if got := only.terms.Load(); got != term || !mayWrite(ctx) {
				t.Fatalf("got term %d, may write: %v; want term %d, which may write", got, mayWrite(ctx), term)
			}
			only.cutOff.Store(true)
			time.Sleep(leaseDuration)
			if only.running.Load() {
				t.Fatalf("term %d: the controller runs without the Lease", term)
			}
			only.cutOff.Store(false)
			time.Sleep(5 * time.Second) // A campaign retries after 2 to 4.4 s.
			if mayWrite(ctx) {
				t.Fatalf("term %d may write during the next one", term)
			}
		}
	})
}

func TestElectorSurvivesShortOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		only := new(memoryLease).start(t, "a", nil)
		only.cutOff.Store(true)
		time.Sleep(9 * time.Second)
		only.cutOff.Store(false)
		time.Sleep(time.Minute)
		if got := only.terms.Load(); got != 1 || !only.running.Load() {
			t.Errorf("got %d terms, running: %v; want one that runs", got, only.running.Load())
		}
	})
}

// client-go alone would lead for 12 s after the response to the last renewal, however late that is.
func TestElectorStopsBeforeStandbyLeads(t *testing.T) {
	for _, delay := range []time.Duration{time.Millisecond, 4900 * time.Millisecond, 30 * time.Second} {
		bubble.Test(t, func(t *testing.T) {
			shared := new(memoryLease)
			first := shared.start(t, "a", nil)
			second := shared.start(t, "b", nil)
			first.responseDelay.Store(int64(delay))
			time.Sleep(retryPeriod + leaseDuration - time.Second) // The last renewal came after retryPeriod.
			if ctx := *first.termCtx.Load(); ctx.Err() == nil || mayWrite(ctx) || second.running.Load() {
				t.Errorf("response after %v: the first has the error %v and may write: %v, the second runs: %v; want neither to act",
					delay, ctx.Err(), mayWrite(ctx), second.running.Load())
			}
			time.Sleep(time.Minute)
			if !second.running.Load() || first.running.Load() {
				t.Errorf("response after %v: the standby hasn't taken over", delay)
			}
		})
	}
}

func TestElectorYieldsToOtherHolder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		shared := new(memoryLease)
		only := shared.start(t, "a", nil)
		shared.mu.Lock()
		shared.record.HolderIdentity = "b"
		shared.version++
		shared.mu.Unlock()
		time.Sleep(retryPeriod + time.Millisecond)
		if only.running.Load() {
			t.Error("the controller runs after its process has seen another holder")
		}
		if err := only.stop(); err != nil || shared.record.HolderIdentity != "b" {
			t.Errorf("after a shutdown: got %v and the holder %q, want no error and b", err, shared.record.HolderIdentity)
		}
	})
}

func TestElectorHoldsLeaseDuringShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		shared := new(memoryLease)
		var first, second *replica
		first = shared.start(t, "a", func() {
			time.Sleep(25 * time.Second)
			if !mayWrite(*first.termCtx.Load()) || second.running.Load() {
				t.Error("the Lease was lost while a controller was shutting down")
			}
		})
		second = shared.start(t, "b", nil)
		if err := first.stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if !second.running.Load() {
			t.Error("the standby doesn't run 5 s after the release")
		}
	})
}

func TestElectorFailsIfControllerHangs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		unblock := make(chan struct{})
		defer close(unblock)
		only := new(memoryLease).start(t, "a", func() { <-unblock })
		only.cutOff.Store(true)
		time.Sleep(leaseDuration)
		only.cutOff.Store(false)
		time.Sleep(stopTimeout)
		if err := only.stop(); err == nil || only.terms.Load() != 1 {
			t.Errorf("got %v after %d terms, want an error after one", err, only.terms.Load())
		}
	})
}

func TestElectorReturnsControllerError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		want := errors.New("the cache didn't sync")
		setup := func(mgr manager.Manager) error {
			return mgr.Add(manager.RunnableFunc(func(context.Context) error { return want }))
		}
		elector := &Elector{lock: &replica{lease: new(memoryLease), name: "a"}, controllers: Controllers{Setup: setup}}
		if err := elector.Start(t.Context()); !errors.Is(err, want) {
			t.Errorf("Start = %v, want %v", err, want)
		}
	})
}

// A process that resumes from a pause may send a request before the term's timer runs.
func TestFenceReadsClock(t *testing.T) {
	overdue := newTerm(nil)
	defer overdue.end()
	overdue.expiry = time.Now()
	if mayWrite(context.WithValue(t.Context(), termKey{}, overdue)) {
		t.Error("an expired term may write")
	}
	if !mayWrite(t.Context()) {
		t.Error("a request without a term was refused")
	}
}

// countingInformer counts its event handlers.
type countingInformer struct {
	cache.Informer
	handlers atomic.Int32
}

func (i *countingInformer) AddEventHandlerWithOptions(
	toolscache.ResourceEventHandler, toolscache.HandlerOptions,
) (registration toolscache.ResourceEventHandlerRegistration, err error) {
	i.handlers.Add(1)
	return registration, nil
}

func (i *countingInformer) RemoveEventHandler(toolscache.ResourceEventHandlerRegistration) error {
	i.handlers.Add(-1)
	return nil
}

func TestTermInformerRemovesHandlers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, endTerm := context.WithCancel(t.Context())
		shared := new(countingInformer)
		_, err := termInformer{Informer: shared, ctx: ctx}.AddEventHandlerWithOptions(nil, toolscache.HandlerOptions{})
		synctest.Wait()
		during := shared.handlers.Load()
		endTerm()
		synctest.Wait()
		if after := shared.handlers.Load(); err != nil || during != 1 || after != 0 {
			t.Errorf("got %v, with %d handlers during the term and %d after it; want 1 and 0", err, during, after)
		}
	})
}
