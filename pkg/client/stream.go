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

// errIdleTimeout ends a stream on which nothing arrives in time.
var errIdleTimeout = errors.New("the node stopped sending")

// A stream is a response that is read line by line as it arrives. It fails if the node sends nothing for
// idleTimeout.
type stream struct {
	client   *Client
	call     call
	endpoint string
	response *http.Response
	lines    *bufio.Reader
	// token is the bearer token that opened the stream, or "".
	token string
	// context ends with the stream. idleTimer cancels it with errIdleTimeout.
	context   context.Context
	cancel    context.CancelCauseFunc
	idleTimer *time.Timer
	// idleTimeout is how long the node may send nothing.
	idleTimeout time.Duration
}

// openStream opens a stream, and fails over to other endpoints if necessary. The caller closes the stream.
func (c *Client) openStream(ctx context.Context, call call, idleTimeout time.Duration) (*stream, error) {
	f := &failover[*stream]{client: c, call: call, discard: (*stream).close}
	f.send = func(a *attempt, endpoint string) (*stream, error) {
		s := &stream{client: c, call: call, endpoint: endpoint, idleTimeout: idleTimeout}
		// An open stream outlives its attempt, so the attempt's context can cancel it only until this function
		// returns. The stream's dial still belongs to the attempt.
		s.context, s.cancel = context.WithCancelCause(context.WithValue(ctx, attemptKey{}, a))
		detach := context.AfterFunc(a, func() { s.cancel(context.Cause(a)) })
		defer detach()
		a.progress.beginRequest(idleTimeout, s.cancel, errIdleTimeout)
		defer a.progress.endRequest()
		if err := s.connect(); err != nil {
			err = s.explainIdleTimeout(err)
			s.close()
			return nil, err
		}
		return s, nil
	}
	s, err := f.run(ctx)
	if err != nil {
		return nil, err
	}
	s.idleTimer = time.AfterFunc(idleTimeout, s.expire)
	s.idleTimer.Stop() // It runs only during readLine.
	s.lines = bufio.NewReader(s.response.Body)
	return s, nil
}

// connect sends the stream's request, and checks that the response comes from a node.
func (s *stream) connect() (err error) {
	s.response, s.token, err = s.client.open(s.context, s.endpoint, s.call) //nolint:bodyclose // closed by close
	if err != nil {
		return err
	}
	if err := checkStreamOrigin(s.call, s.response); err != nil {
		return &Error{
			Op:        s.call.describe(),
			Endpoint:  s.endpoint,
			Status:    s.response.StatusCode,
			Outcome:   Rejected,
			Retryable: s.call.reconnects,
			Err:       err,
		}
	}
	return nil
}

// expire ends the stream because the node is silent.
func (s *stream) expire() { s.cancel(errIdleTimeout) }

// close ends the stream and releases its connection.
func (s *stream) close() {
	s.cancel(nil)
	if s.response != nil {
		s.response.Body.Close()
	}
}

// explainIdleTimeout returns an Error with errIdleTimeout if the idle timer ended the stream, and otherwise err.
func (s *stream) explainIdleTimeout(err error) error {
	if errors.Is(context.Cause(s.context), errIdleTimeout) {
		return &Error{Op: s.call.describe(), Endpoint: s.endpoint, Outcome: Rejected, Retryable: true, Err: errIdleTimeout}
	}
	return err
}

// readLine returns the next line without its newline, or io.EOF after the last. A reply that ends
// within a line is an error.
func (s *stream) readLine() ([]byte, error) {
	// The timer runs only during the read, so a slow caller doesn't count as a silent node.
	defer s.idleTimer.Stop()
	var line []byte
	for {
		s.idleTimer.Reset(s.idleTimeout) // Each chunk of a long line restarts the timer.
		chunk, err := s.lines.ReadSlice('\n')
		if len(line)+len(chunk) > lineBytesMax {
			return nil, s.readError(fmt.Errorf("a line is longer than %d bytes", lineBytesMax))
		}
		line = append(line, chunk...)
		switch {
		case err == nil:
			return bytes.TrimRight(line, "\r\n"), nil
		case errors.Is(err, bufio.ErrBufferFull): // The line continues.
		case errors.Is(err, io.EOF) && len(line) == 0:
			return nil, io.EOF
		case errors.Is(err, io.EOF):
			return nil, s.readError(io.ErrUnexpectedEOF)
		default:
			s.client.noteBrokenConnection(s.context, s.endpoint, err)
			return nil, s.explainIdleTimeout(s.readError(err))
		}
	}
}

// readError wraps err in a retryable Error, for a stream that can't be read to its end.
func (s *stream) readError(err error) error {
	return &Error{Op: s.call.describe(), Endpoint: s.endpoint, Status: s.response.StatusCode,
		Outcome: outcomeWithoutResponse(s.call), Retryable: true, Err: err}
}
