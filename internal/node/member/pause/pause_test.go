package pause_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/pause"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// A process runs its detector only in run. So time.Sleep is a pause.
type process struct {
	t        *testing.T
	detector *pause.Detector
	log      strings.Builder
	// slept is the time for which the machine has slept, with its monotonic clock stopped.
	slept time.Duration
}

func newProcess(t *testing.T) *process {
	p := &process{t: t}
	p.detector = pause.NewDetector(slog.New(slog.NewTextHandler(&p.log, nil)))
	began := time.Now()
	p.detector.SetSuspendClock(func() time.Duration { return time.Since(began) + p.slept })
	return p
}

func (p *process) run(duration time.Duration) {
	ctx, cancel := context.WithTimeout(p.t.Context(), duration)
	defer cancel()
	p.detector.Run(ctx)
}

// receive returns the context of a request that arrives now.
func (p *process) receive(method string) context.Context {
	var ctx context.Context
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { ctx = r.Context() })
	p.detector.Stamp(handler).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, "/", nil))
	return ctx
}

func TestMayHaveWaitedAfterPause(t *testing.T) {
	for _, c := range []struct {
		pause, arrivesAfter time.Duration
		want                bool
	}{
		{pause: 7900 * time.Millisecond, arrivesAfter: 0, want: false},
		{pause: 8 * time.Second, arrivesAfter: 0, want: true},
		{pause: time.Hour, arrivesAfter: 4900 * time.Millisecond, want: true},
		{pause: time.Hour, arrivesAfter: 5500 * time.Millisecond, want: false},
	} {
		bubble.Test(t, func(t *testing.T) {
			p := newProcess(t)
			time.Sleep(c.pause)
			p.run(c.arrivesAfter)
			if got := pause.MayHaveWaited(p.receive(http.MethodPut)); got != c.want {
				t.Errorf("%v after a pause of %v: MayHaveWaited = %t, want %t", c.arrivesAfter, c.pause, got, c.want)
			}
		})
	}
}

func TestRequestFromBeforePauseStaysRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newProcess(t)
		request := p.receive(http.MethodPost)
		time.Sleep(time.Minute)
		p.run(20 * time.Second)
		if !pause.MayHaveWaited(request) {
			t.Error("MayHaveWaited = false for a request that began before the pause, want true")
		}
		if got := strings.Count(p.log.String(), "was paused"); got != 1 {
			t.Errorf("the pause was logged %d times, want once:\n%s", got, p.log.String())
		}
	})
}

func TestSleepOfMachineIsPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newProcess(t)
		p.slept = time.Hour
		if !pause.MayHaveWaited(p.receive(http.MethodPut)) {
			t.Error("MayHaveWaited = false after the machine has slept, want true")
		}
		p.run(6 * time.Second)
		if pause.MayHaveWaited(p.receive(http.MethodPut)) {
			t.Error("MayHaveWaited = true 6 s after the machine has woken, want false")
		}
	})
}

func TestSlowOrIdleProcessIsNotPaused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newProcess(t)
		request := p.receive(http.MethodPut)
		p.run(time.Minute)
		for range 20 {
			time.Sleep(4 * time.Second) // The process waits for a CPU.
			p.run(300 * time.Millisecond)
		}
		if pause.MayHaveWaited(request) {
			t.Errorf("MayHaveWaited = true, want false; log:\n%s", p.log.String())
		}
	})
}

func TestOnlyClientsWritesAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newProcess(t)
		time.Sleep(time.Hour)
		for name, ctx := range map[string]context.Context{"a read": p.receive(http.MethodGet), "no request": t.Context()} {
			if pause.MayHaveWaited(ctx) {
				t.Errorf("%s: MayHaveWaited = true, want false", name)
			}
		}
	})
}
