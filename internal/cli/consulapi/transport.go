package consulapi

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
)

// bufferedBytesMax limits the values and replies that all requests hold together.
const bufferedBytesMax = 64 << 20

var errBusy = refuse(http.StatusServiceUnavailable, "the adapter is buffering %d MiB for other requests; retry",
	bufferedBytesMax>>20)

// caller holds one request's token and memory accounting. Transport finds it in the context.
type caller struct {
	// token is empty unless the adapter forwards tokens.
	token string
	// reserved is this request's share of buffered.
	reserved atomic.Int64
	// buffered counts the bytes of all requests.
	buffered *atomic.Int64
	cancel   context.CancelCauseFunc
	// leaderKnown is set if the last node to respond knew a leader.
	leaderKnown atomic.Bool
}

type callerKey struct{}

// setBufferedBytes sets the number of bytes that the request buffers. It cancels the request if that exceeds the limit
// for all requests.
func (c *caller) setBufferedBytes(bytes int) error {
	previous := c.reserved.Swap(int64(bytes))
	return c.charge(int64(bytes) - previous)
}

func (c *caller) releaseBuffered() { c.buffered.Add(-c.reserved.Swap(0)) }

// charge adds bytes, which may be negative, to the total. It cancels the request if an increase exceeds
// bufferedBytesMax.
func (c *caller) charge(bytes int64) error {
	total := c.buffered.Add(bytes)
	if total <= bufferedBytesMax || bytes <= 0 {
		return nil
	}
	c.releaseBuffered() // Release at once, so that the other requests can finish.
	c.cancel(errBusy)
	return errBusy
}

// meteredBody counts the bytes read against a caller's reservation.
type meteredBody struct {
	io.ReadCloser
	caller *caller
}

func (b meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.caller.reserved.Add(int64(n))
	if busy := b.caller.charge(int64(n)); busy != nil {
		return 0, busy
	}
	return n, err
}

// Transport adds a caller's token to its requests to the store, and charges the replies to the
// memory budget. So all callers share one client, its connections and its choice of member.
type Transport struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	from, ok := r.Context().Value(callerKey{}).(*caller)
	if ok && from.token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+from.token)
	}
	response, err := t.Transport.RoundTrip(r)
	if ok && err == nil {
		from.leaderKnown.Store(response.Header.Get("Conclave-Leader") == "known")
		response.Body = meteredBody{response.Body, from}
	}
	return response, err
}
