package pause

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const (
	// checkInterval is how often a running process reads its clocks.
	checkInterval = 250 * time.Millisecond
	// threshold is the gap between two readings from which the process counts as paused. A member that only lacks CPU
	// has gaps of up to 4 s in the scenes of test/measure/gray, and must keep taking writes. The command line gives up
	// after 10 s.
	threshold = 8 * time.Second
	// drainTime is how long a member needs after a pause to read the requests that have queued in its sockets.
	drainTime = 5 * time.Second
)

// A Detector notices pauses of the process. It is safe for concurrent use.
type Detector struct {
	logger *slog.Logger
	// suspendClock is readSuspendClock, except in tests.
	suspendClock func() time.Duration

	mu sync.Mutex
	// awakeAt is the last reading of the monotonic clock, and awakeAtSuspendClock of suspendClock.
	awakeAt             time.Time
	awakeAtSuspendClock time.Duration
	// drainedAt is the time from which requests count as newer than the last pause. It is zero before the first pause.
	drainedAt time.Time
}

// NewDetector returns a Detector. Call its Run at once, or it takes an idle time for a pause.
func NewDetector(logger *slog.Logger) *Detector {
	return &Detector{
		logger:              logger,
		suspendClock:        readSuspendClock,
		awakeAt:             time.Now(),
		awakeAtSuspendClock: readSuspendClock(),
	}
}

// Run reads the clocks until ctx ends.
func (d *Detector) Run(ctx context.Context) {
	for bounded.SleepAligned(ctx, checkInterval) {
		d.readClocks()
	}
}

// readClocks looks for a pause since its last call, and returns drainedAt.
func (d *Detector) readClocks() time.Time {
	d.mu.Lock()
	now := time.Now()
	nowSuspendClock := d.suspendClock()
	// The monotonic clock stops while the machine sleeps.
	gap := max(now.Sub(d.awakeAt), nowSuspendClock-d.awakeAtSuspendClock)
	d.awakeAt = now
	d.awakeAtSuspendClock = nowSuspendClock
	wasPaused := gap >= threshold
	if wasPaused {
		d.drainedAt = now.Add(drainTime)
	}
	drainedAt := d.drainedAt
	d.mu.Unlock()

	if wasPaused {
		d.logger.Warn("the process was paused; refusing writes for 5 s", "pause", gap.Round(time.Millisecond).String())
	}
	return drainedAt
}

type arrivalKey struct{}

// An arrival is the time at which a request's handler began.
type arrival struct {
	detector *Detector
	at       time.Time
}

// Stamp returns a handler that notes the arrival of each possible write, for MayHaveWaited.
func (d *Detector) Stamp(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
		if !isRead {
			r = r.WithContext(context.WithValue(r.Context(), arrivalKey{}, arrival{detector: d, at: time.Now()}))
		}
		next.ServeHTTP(w, r)
	})
}

// MayHaveWaited reports whether ctx belongs to a request that may be older than the last pause. It is false for a
// context without a stamp, such as the context of the node's own writes.
func MayHaveWaited(ctx context.Context) bool {
	request, isStamped := ctx.Value(arrivalKey{}).(arrival)
	if !isStamped {
		return false
	}
	// After a pause, this goroutine may wake before Run does, so it reads the clocks itself.
	drainedAt := request.detector.readClocks()
	return request.at.Before(drainedAt)
}
