package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// exchangeConn is a connection for exchanges with one peer.
type exchangeConn struct {
	// lock holds a token while a call uses session and lastUsed. It is nil in a forwardPool.
	lock     chan struct{}
	session  *session
	lastUsed time.Time
	// open is set while there is a session.
	open atomic.Bool
}

func (c *exchangeConn) close() {
	if c.session != nil {
		c.session.close()
	}
	c.session = nil
	c.open.Store(false)
}

// Exchange sends a request to a member's Options.Exchange and returns the reply. Each may
// have wire.MaxExchangeBytes. Calls to one member run one at a time, on one connection.
//
// It returns ErrNotServed if the member doesn't accept exchanges.
// After any other error, the member may have received the request. Exchange never resends it.
func (t *Transport) Exchange(ctx context.Context, to raft.MemberID, request []byte) ([]byte, error) {
	p := t.peer(to)
	if p == nil {
		return nil, fmt.Errorf("exchange with %v: %w", to, ErrUnknownMember)
	}
	select {
	case p.exchange.lock <- struct{}{}:
		defer func() { <-p.exchange.lock }()
	case <-ctx.Done():
		return nil, fmt.Errorf("exchange with %v: %w", to, context.Cause(ctx))
	}
	reply, err := t.exchange(ctx, p, &p.exchange, wire.PurposeExchange, request)
	if err != nil {
		p.exchange.close()
		return nil, fmt.Errorf("exchange with %v: %w", to, withContextCause(ctx, err))
	}
	return reply, nil
}

// exchange sends one request on c and reads the reply. It dials first if c is closed or has been idle too long.
func (t *Transport) exchange(
	ctx context.Context, p *peer, c *exchangeConn, purpose wire.Purpose, request []byte,
) ([]byte, error) {
	timeout := t.options.HandshakeTimeout
	// The deadline starts before the dial, so a request that was held up is never sent.
	deadline := time.Now().Add(timeout)
	if c.session == nil || time.Since(c.lastUsed) > t.options.IdleTimeout {
		c.close()
		to, err := t.destination(p)
		if err != nil {
			return nil, err
		}
		if c.session, _, err = t.dial(ctx, to, purpose); err != nil {
			return nil, err
		}
		c.open.Store(true)
		c.session.stream.replyExtension = timeout
		if err := c.session.finishHandshake(&p.traffic, wire.MaxExchangeBytes, 0, timeout); err != nil {
			return nil, err
		}
	}
	s := c.session
	c.lastUsed = time.Now()
	if c.lastUsed.After(deadline) {
		return nil, fmt.Errorf("no connection within %v: %w", timeout, os.ErrDeadlineExceeded)
	}
	if err := s.stream.expectReply(deadline); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, s.close)
	defer func() {
		if !stop() {
			// ctx has ended and closed the session, so the next call must dial again.
			c.close()
		}
	}()
	if err := s.send(func(w *wire.Writer) error { return w.WriteExchange(request) }); err != nil {
		return nil, err
	}
	f, err := s.reader.Next()
	if err != nil {
		return nil, err
	}
	return f.Exchange()
}

// exchangeHandler is Options.Exchange or Options.Forward.
type exchangeHandler func(ctx context.Context, from raft.MemberID, request []byte) []byte

// answerExchanges serves a peer's requests until the peer closes the connection or is idle.
func (t *Transport) answerExchanges(s *session, p *peer, handle exchangeHandler) error {
	s.reader.SetLimit(wire.MaxExchangeBytes)
	for {
		f, err := s.reader.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return err
		}
		request, err := f.Exchange()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(t.ctx, t.options.HandshakeTimeout)
		reply := handle(ctx, p.id, request)
		cancel()
		if err := s.send(func(w *wire.Writer) error { return w.WriteExchange(reply) }); err != nil {
			return err
		}
	}
}
