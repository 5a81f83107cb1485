package agent

import (
	"crypto/tls"
	"errors"
	"net/http"
	"sync"
)

// Transport builds its http.Transport on first use, and again after it has rejected a
// server's certificate. A CA file that appears or changes is therefore used without a
// restart, also behind a proxy.
//
// Nothing else replaces the http.Transport. A connection that is still being opened
// belongs to the old one, and would be lost after its first request.
type Transport struct {
	build   func() (*http.Transport, error)
	mu      sync.Mutex
	current *http.Transport
}

// NewTransport returns a Transport. An error of build fails the request that needed it.
func NewTransport(build func() (*http.Transport, error)) *Transport { return &Transport{build: build} }

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	transport, err := t.get()
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	response, err := transport.RoundTrip(r)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		t.drop(transport)
	}
	return response, err
}

func (t *Transport) get() (_ *http.Transport, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil {
		t.current, err = t.build()
	}
	return t.current, err
}

// drop makes the next request build a new http.Transport, unless another request has already replaced old.
func (t *Transport) drop(old *http.Transport) {
	old.CloseIdleConnections()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == old {
		t.current = nil
	}
}

// CloseIdleConnections closes the idle connections of the current http.Transport.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil {
		t.current.CloseIdleConnections()
	}
}
