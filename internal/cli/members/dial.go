package members

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

const (
	// dialInterval is the time between two attempts to connect.
	dialInterval = 100 * time.Millisecond
	// dialReserve ends the attempts before the deadline, so that the user sees "connection refused" instead of a
	// timeout.
	dialReserve = 50 * time.Millisecond
)

// retryingClient returns a client that redials a starting node until shortly before ctx ends.
// A refused connection has sent nothing, so no request is repeated.
func retryingClient(ctx context.Context, env *command.Env) (*http.Client, error) {
	transport, err := env.Transport()
	if err != nil {
		return nil, err
	}
	if env.Kube.Tunnel != nil {
		return &http.Client{Transport: transport}, nil
	}
	dialer := &net.Dialer{}
	var noteOnce sync.Once
	transport.DialContext = func(dialing context.Context, network, address string) (net.Conn, error) {
		deadline, _ := ctx.Deadline()
		for {
			conn, err := dialer.DialContext(dialing, network, address)
			if !errors.Is(err, syscall.ECONNREFUSED) || time.Until(deadline) < dialInterval+dialReserve {
				return conn, err
			}
			noteOnce.Do(func() {
				env.Notef("waiting for a node to listen at %s; retrying for %v", address, env.Timeout)
			})
			select {
			case <-time.After(dialInterval):
			case <-ctx.Done():
				return nil, err
			}
		}
	}
	return &http.Client{Transport: transport}, nil
}
