package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// forwardConns limits the connections on which a node forwards requests to one peer.
	forwardConns = 4
	// maxAcceptedForwards limits such connections from one peer. It leaves room for connections that
	// the peer has abandoned, unnoticed by this node.
	maxAcceptedForwards = 2 * forwardConns
)

// forwardPool holds the connections for forwarded requests, to and from one peer.
type forwardPool struct {
	conns [forwardConns]exchangeConn
	// idle holds the elements of conns that no call is using.
	idle chan *exchangeConn
	// accepted holds the peer's connections, oldest first. The transport's mutex guards it.
	accepted []*session
}

func newForwardPool() *forwardPool {
	pool := &forwardPool{idle: make(chan *exchangeConn, forwardConns)}
	for i := range pool.conns {
		pool.idle <- &pool.conns[i]
	}
	return pool
}

// accept adds an inbound session. At the limit, it returns the oldest one, which the caller must close.
func (f *forwardPool) accept(s *session) (evicted *session) {
	if len(f.accepted) == maxAcceptedForwards {
		evicted = f.accepted[0]
		f.remove(evicted)
	}
	f.accepted = append(f.accepted, s)
	return evicted
}

func (f *forwardPool) remove(s *session) {
	f.accepted = slices.DeleteFunc(f.accepted, func(other *session) bool { return other == s })
}

// isUnused reports whether the pool has no open connection.
func (f *forwardPool) isUnused() bool {
	for i := range f.conns {
		if f.conns[i].open.Load() {
			return false
		}
	}
	return len(f.accepted) == 0
}

// Forward sends a request to a member's Options.Forward and returns the reply. It has the limits and
// errors of Exchange, but up to four calls to one member run at a time, each on its own connection.
// So a slow request delays neither Exchange nor Raft's messages. The member may get a request twice.
func (t *Transport) Forward(ctx context.Context, to raft.MemberID, request []byte) ([]byte, error) {
	p := t.peer(to)
	if p == nil {
		return nil, fmt.Errorf("forward to %v: %w", to, ErrUnknownMember)
	}
	var conn *exchangeConn
	select {
	case conn = <-p.forwards.idle:
		defer func() { p.forwards.idle <- conn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("forward to %v: %w", to, context.Cause(ctx))
	}
	reused := conn.session != nil
	reply, err := t.exchange(ctx, p, conn, wire.PurposeForward, request)
	if reused && isClosedByPeer(err) {
		// The peer closed the idle connection, as at a restart.
		conn.close()
		reply, err = t.exchange(ctx, p, conn, wire.PurposeForward, request)
	}
	if err != nil {
		conn.close()
		return nil, fmt.Errorf("forward to %v: %w", to, withContextCause(ctx, err))
	}
	return reply, nil
}

func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
