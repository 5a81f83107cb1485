package transport

import (
	"context"
	"errors"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// A peer has an address, such as node-1:8401, whose host name DNS resolves. It may also have a location: an
// ip:port from Options.Locate, which can be known before DNS has caught up with a move.

// errMoved ends an attempt to connect to a peer's previous location.
var errMoved = errors.New("the peer has moved")

// dial connects to a peer: at the location that Options.Locate knows, otherwise at
// its address. Only the handshake shows whether a location is right, because another
// node may have taken over the IP address. All outbound connections begin here.
func (t *Transport) dial(ctx context.Context, to destination, purpose wire.Purpose) (*session, wire.Welcome, error) {
	if purpose != wire.PurposeProbe {
		if err := t.options.MayDial(ctx); err != nil {
			return nil, wire.Welcome{}, err
		}
	}
	p := t.peer(to.member)
	location := t.options.Locate(to.address)
	if p == nil || location == "" {
		return t.dialAddress(ctx, to, purpose)
	}
	if p.wrongLocation.Load() != location {
		direct := to
		direct.address = location
		attempt, cancel := context.WithTimeout(ctx, t.options.HandshakeTimeout/3)
		s, welcome, err := t.dialAddress(attempt, direct, purpose)
		cancel()
		if err == nil {
			return s, welcome, nil
		}
	}
	s, welcome, err := t.dialAddress(ctx, to, purpose)
	if err == nil {
		p.wrongLocation.Store(location) // Only the address worked, so later dials skip this location.
	} else {
		p.wrongLocation.Store("") // The next dial tries the location again.
	}
	return s, welcome, err
}

// dialAttempt is a link's attempt to connect, and the location that it began with.
type dialAttempt struct {
	address, location string
	cancel            context.CancelCauseFunc
}

// cancelStaleDial ends the current attempt if the peer has moved since it began. An unused
// IP address drops packets, so the attempt would otherwise run into its timeout.
func (l *link) cancelStaleDial() {
	if a := l.attempt.Load(); a != nil && l.transport.options.Locate(a.address) != a.location {
		a.cancel(errMoved)
	}
}
