package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// lineBytesMax bounds a line of a stream. The largest revision has 8 MiB, JSON needs up to six
// bytes for each byte, and the rest is for the surrounding fields.
const lineBytesMax = 64 << 20

// errSilent ends a stream on which nothing arrives in time.
var errSilent = errors.New("the node stopped sending")

// A stream is a reply that is read line by line as it arrives. It fails if the node is silent
// for too long.
type stream struct {
	call     call
	endpoint string
	response *http.Response
	lines    *bufio.Reader
	// token is the bearer token that opened the stream, or "".
	token string
	// context ends with the stream. The timer silence cancels it.
	context context.Context
	end     context.CancelCauseFunc
	silence *time.Timer
	// patience is how long the node may be silent.
	patience time.Duration
}

// follow opens a stream, at several endpoints if need be. The caller closes it.
func (c *Client) follow(ctx context.Context, call call, patience time.Duration) (*stream, error) {
	f := &failover[*stream]{client: c, call: call, discard: (*stream).close}
	f.send = func(attempt context.Context, endpoint string) (*stream, error) {
		s := &stream{call: call, endpoint: endpoint, patience: patience}
		// An open stream outlives its attempt.
		s.context, s.end = context.WithCancelCause(ctx)
		defer context.AfterFunc(attempt, func() { s.end(context.Cause(attempt)) })()
		s.silence = time.AfterFunc(patience, func() { s.end(errSilent) })
		var err error
		s.response, s.token, err = c.open(s.context, endpoint, call) //nolint:bodyclose // closed by close, which whoever follows calls
		if err == nil {
			if err = checkStreamOrigin(call, s.response); err == nil {
				return s, nil
			}
			err = &Error{Op: call.describe(), Endpoint: endpoint, Status: s.response.StatusCode, Outcome: Rejected, Retryable: call.reconnects, Err: err}
		}
		defer s.close()
		return nil, s.explainSilence(err)
	}
	s, err := f.run(ctx)
	if err != nil {
		return nil, err
	}
	s.silence.Stop()
	s.lines = bufio.NewReader(s.response.Body)
	return s, nil
}

// close ends the stream and releases its connection.
func (s *stream) close() {
	s.silence.Stop()
	s.end(nil)
	if s.response != nil {
		s.response.Body.Close()
	}
}

// explainSilence replaces an error with errSilent if the timer caused it.
func (s *stream) explainSilence(err error) error {
	if errors.Is(context.Cause(s.context), errSilent) {
		return &Error{Op: s.call.describe(), Endpoint: s.endpoint, Outcome: Rejected, Retryable: true, Err: errSilent}
	}
	return err
}

// line returns the next line without its newline, or io.EOF after the last. A reply that ends
// within a line is an error.
func (s *stream) line() ([]byte, error) {
	// The timer runs only during the read, so a slow caller doesn't count as a silent node.
	defer s.silence.Stop()
	var line []byte
	for {
		s.silence.Reset(s.patience) // nor is one that sends a long line piece by piece
		piece, err := s.lines.ReadSlice('\n')
		if len(line)+len(piece) > lineBytesMax {
			return nil, s.broken(fmt.Errorf("a line is longer than %d bytes", lineBytesMax))
		}
		line = append(line, piece...)
		switch {
		case err == nil:
			return bytes.TrimRight(line, "\r\n"), nil
		case errors.Is(err, bufio.ErrBufferFull):
		case errors.Is(err, io.EOF) && len(line) == 0:
			return nil, io.EOF
		case errors.Is(err, io.EOF):
			return nil, s.broken(io.ErrUnexpectedEOF)
		default:
			return nil, s.explainSilence(s.broken(err))
		}
	}
}

// broken is the error of a stream that can't be read to its end.
func (s *stream) broken(err error) error {
	return &Error{Op: s.call.describe(), Endpoint: s.endpoint, Status: s.response.StatusCode,
		Outcome: outcomeUnread(s.call), Retryable: true, Err: err}
}
