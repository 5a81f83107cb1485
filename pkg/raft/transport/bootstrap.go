package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Announce sends this node's Bootstrap to the node at an address, and returns the reply.
// With TLS, the peer must prove the given name. Announce makes one short connection, limited
// by ctx and the handshake timeout.
//
// It returns ErrClusterMismatch, with both IDs, if the peer belongs to another cluster. It
// returns ErrWrongMember if the peer is this node, or if its certificate or reply has
// another name. It returns ErrNotServed if the peer doesn't accept announcements.
//
// Calls to one address run one at a time. A call waits for its turn until ctx ends.
func (t *Transport) Announce(ctx context.Context, name, address string, b wire.Bootstrap) (wire.Bootstrap, error) {
	reply, err := t.announce(ctx, destination{name: name, address: address}, b)
	if err != nil {
		return wire.Bootstrap{}, fmt.Errorf("announce to %s: %w", address, err)
	}
	return reply, nil
}

// lockAnnouncing waits until no other exchange with address is in progress. A peer
// keeps one connection per member and purpose, so a second exchange would abort the first.
func (t *Transport) lockAnnouncing(ctx context.Context, address string) (unlock func(), err error) {
	done := make(chan struct{})
	for {
		t.mu.Lock()
		current, busy := t.announcing[address]
		if !busy {
			t.announcing[address] = done
		}
		t.mu.Unlock()
		if !busy {
			break
		}
		select {
		case <-current:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.announcing, address)
		close(done)
	}, nil
}

func (t *Transport) announce(ctx context.Context, to destination, b wire.Bootstrap) (wire.Bootstrap, error) {
	unlock, err := t.lockAnnouncing(ctx, to.address)
	if err != nil {
		return wire.Bootstrap{}, err
	}
	defer unlock()
	s, welcome, err := t.dial(ctx, to, wire.PurposeBootstrap)
	if err != nil {
		return wire.Bootstrap{}, err
	}
	defer s.close()
	stop := context.AfterFunc(ctx, s.close)
	defer stop()
	p := t.peer(welcome.Member)
	if p == nil {
		return wire.Bootstrap{}, fmt.Errorf("%w: the node calls itself member %v", ErrWrongMember, welcome.Member)
	}
	if err := s.finishHandshake(&p.traffic, wire.MaxBootstrapBytes, t.options.HandshakeTimeout,
		t.options.HandshakeTimeout); err != nil {
		return wire.Bootstrap{}, withContextCause(ctx, err)
	}
	if err := s.send(func(w *wire.Writer) error { return w.WriteBootstrap(&b) }); err != nil {
		return wire.Bootstrap{}, withContextCause(ctx, err)
	}
	f, err := s.reader.Next()
	if err != nil {
		return wire.Bootstrap{}, withContextCause(ctx, err)
	}
	reply, err := f.Bootstrap()
	if err != nil {
		return wire.Bootstrap{}, err
	}
	if reply.MemberID != welcome.Member {
		return wire.Bootstrap{}, fmt.Errorf("%w: member %v claims to be %v", ErrProtocol, welcome.Member, reply.MemberID)
	}
	if err := t.checkBootstrapName(to.name, &reply); err != nil {
		return wire.Bootstrap{}, err
	}
	return reply, nil
}

// answerBootstrap serves one Announce. name is the node's name from the handshake.
func (t *Transport) answerBootstrap(s *session, p *peer, name string) error {
	ctx, cancel := context.WithTimeout(t.ctx, t.options.HandshakeTimeout)
	defer cancel()
	s.reader.SetLimit(wire.MaxBootstrapBytes)
	// Replace the timeouts for each read and write by one deadline for the whole exchange.
	s.stream.readTimeout, s.stream.writeTimeout = 0, 0
	if err := s.stream.SetDeadline(time.Now().Add(t.options.HandshakeTimeout)); err != nil {
		return err
	}
	f, err := s.reader.Next()
	if err != nil {
		return err
	}
	b, err := f.Bootstrap()
	if err != nil {
		return err
	}
	if b.MemberID != p.id {
		return fmt.Errorf("%w: member %v claims to be %v", ErrProtocol, p.id, b.MemberID)
	}
	if err := t.checkBootstrapName(name, &b); err != nil {
		return err
	}
	reply := t.options.Bootstrap(ctx, b)
	return s.send(func(w *wire.Writer) error { return w.WriteBootstrap(&reply) })
}
