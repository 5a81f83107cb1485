package lease

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// errTermEnded refuses a request of a controller whose process may no longer hold the Lease.
var errTermEnded = errors.New("the operator no longer holds the leader election Lease")

// term is a resourcelock.Interface for one campaign, which knows until when its process may act.
//
// client-go's elector doesn't know that time. It counts its deadline from the start of its next attempt to renew, so
// after a slow response or a pause of the process it still claims to lead while another replica does.
type term struct {
	resourcelock.Interface
	// ended is done once the term has ended. A term never resumes.
	ended context.Context
	end   context.CancelFunc

	mu sync.Mutex
	// expiry is zero until the Lease is acquired. timer ends the term at that time.
	expiry time.Time
	timer  *time.Timer
}

func newTerm(lock resourcelock.Interface) *term {
	ended, end := context.WithCancel(context.Background())
	return &term{Interface: lock, ended: ended, end: end}
}

// Get reads the Lease, and ends the term if another replica has taken it.
func (t *term) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := t.Interface.Get(ctx)
	if err == nil && record.HolderIdentity != t.Identity() && t.hasBegun() {
		t.end()
	}
	return record, raw, err
}

// Create acquires a Lease that doesn't exist.
func (t *term) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return t.extendBy(func() error { return t.Interface.Create(ctx, record) })
}

// Update acquires or renews the Lease.
func (t *term) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return t.extendBy(func() error { return t.Interface.Update(ctx, record) })
}

// extendBy calls write, and extends the term if it succeeds. The extension counts from before the request,
// because another replica may see the write, and start to count, long before the response arrives.
func (t *term) extendBy(write func() error) error {
	expiry := time.Now().Add(actingTime)
	if err := write(); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	isRenewal := t.timer != nil
	if isRenewal && !time.Now().Before(t.expiry) {
		return nil // The renewal came too late, and the timer is due.
	}
	if isRenewal {
		t.timer.Stop()
	}
	t.expiry = expiry
	t.timer = time.AfterFunc(time.Until(expiry), t.end)
	return nil
}

// hasBegun reports whether the campaign has acquired the Lease.
func (t *term) hasBegun() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.expiry.IsZero()
}

// isCurrent reports whether the process may act now. It reads the clock, because a reconcile can run before the
// timer does when a paused process resumes.
func (t *term) isCurrent() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ended.Err() == nil && time.Now().Before(t.expiry)
}

// termKey is the context key of a controller's term. Unlike a cancellation, it survives context.WithoutCancel.
type termKey struct{}

// Fence returns a transport that refuses a request if its context comes from a term that has ended. It passes
// requests that belong to no term, such as the cache's.
func Fence(next http.RoundTripper) http.RoundTripper {
	return fence{next: next}
}

type fence struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (f fence) RoundTrip(request *http.Request) (*http.Response, error) {
	owner, hasTerm := request.Context().Value(termKey{}).(*term)
	if !hasTerm || owner.isCurrent() {
		return f.next.RoundTrip(request)
	}
	if request.Body != nil {
		_ = request.Body.Close() // A RoundTripper must close the body, even after an error.
	}
	return nil, errTermEnded
}

// CloseIdleConnections passes http.Client's call on.
func (f fence) CloseIdleConnections() { utilnet.CloseIdleConnectionsFor(f.next) }
