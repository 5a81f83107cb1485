package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// receiveSnapshot receives one snapshot, and sends the result to the peer.
func (t *Transport) receiveSnapshot(s *session, p *peer) error {
	// WriteTimeout also limits how long the sender of a snapshot may be silent.
	s.stream.readTimeout = t.options.WriteTimeout
	err := t.storeSnapshot(s, p)
	result := wire.SnapshotResult{Stored: err == nil}
	if err != nil {
		result.Problem = err.Error()
		err = fmt.Errorf("receive snapshot: %w", err)
	} else {
		p.snapshotsReceived.Add(1)
	}
	if sendErr := s.send(func(w *wire.Writer) error { return w.WriteSnapshotResult(result) }); sendErr != nil {
		return errors.Join(err, sendErr)
	}
	// Drain the connection until the sender closes it. Closing with unread chunks would send a TCP reset, which
	// can discard the result before the sender reads it.
	s.stream.readTimeout = 0
	if err := s.stream.SetReadDeadline(time.Now().Add(time.Second)); err == nil {
		_, _ = io.Copy(io.Discard, s.stream)
	}
	return err
}

// storeSnapshot passes the snapshot to Options.ReceiveSnapshot, and then its InstallSnapshot message to
// Options.Receive.
func (t *Transport) storeSnapshot(s *session, p *peer) error {
	f, err := s.reader.Next()
	if err != nil {
		return err
	}
	m, err := t.decodeMessage(&f, p)
	if err != nil {
		return err
	}
	if m.Kind != raft.KindInstallSnapshot || m.Snapshot == nil {
		return fmt.Errorf("%w: message of kind %d before a snapshot", ErrProtocol, m.Kind)
	}
	// Only one snapshot is received at a time. Wait briefly for that slot, because the sender may have
	// reconnected before its previous attempt was cleaned up.
	waitCtx, cancel := context.WithTimeout(t.ctx, t.options.HandshakeTimeout)
	defer cancel()
	select {
	case t.receiveSlot <- struct{}{}:
		defer func() { <-t.receiveSlot }()
	case <-waitCtx.Done():
		return fmt.Errorf("%w: another snapshot is being received", ErrBusy)
	}
	chunks := &chunkReader{session: s, limit: uint64(t.options.MaxSnapshotBytes)}
	if err := t.options.ReceiveSnapshot(t.ctx, *m.Snapshot, chunks); err != nil {
		return err
	}
	if err := chunks.expectEnd(); err != nil {
		return err
	}
	p.received.Add(1)
	t.options.Receive(m)
	return nil
}

// chunkReader reads a snapshot's chunks as one stream. Only io.EOF means that
// the snapshot is complete.
type chunkReader struct {
	session *session
	// limit is the maximum size of the snapshot.
	limit uint64
	// rest is the unread part of the current chunk.
	rest []byte
	// offset is the number of bytes received so far.
	offset uint64
	err    error
}

func (c *chunkReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(c.rest) == 0 {
		if c.err == nil {
			c.rest, c.err = c.next()
		}
		if c.err != nil {
			return 0, c.err
		}
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// next returns the data of the next chunk, or io.EOF after the last one.
func (c *chunkReader) next() ([]byte, error) {
	f, err := c.session.reader.Next()
	if err == io.EOF {
		return nil, fmt.Errorf("snapshot broken off at byte %d: %w", c.offset, io.ErrUnexpectedEOF)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot broken off at byte %d: %w", c.offset, err)
	}
	if f.Kind == wire.KindSnapshotEnd {
		bytes, err := f.SnapshotEnd()
		if err != nil {
			return nil, err
		}
		if bytes != c.offset {
			return nil, fmt.Errorf("%w: snapshot ends after %d bytes, %d arrived", ErrProtocol, bytes, c.offset)
		}
		return nil, io.EOF
	}
	offset, data, err := f.SnapshotChunk()
	if err != nil {
		return nil, err
	}
	if offset != c.offset {
		return nil, fmt.Errorf("%w: chunk of a snapshot for byte %d, expected %d", ErrProtocol, offset, c.offset)
	}
	c.offset += uint64(len(data))
	if c.offset > c.limit {
		return nil, fmt.Errorf("%w: snapshot exceeds %d bytes", wire.ErrTooLarge, c.limit)
	}
	return data, nil
}

// expectEnd returns an error unless the whole snapshot was read, so that a partial snapshot never counts as
// stored.
func (c *chunkReader) expectEnd() error {
	n, err := c.Read(make([]byte, 1))
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	unread := uint64(len(c.rest) + n)
	return fmt.Errorf("stored before its end, at byte %d of at least %d", c.offset-unread, c.offset)
}
