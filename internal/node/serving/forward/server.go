package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

// maxServing limits the forwarded reads that a member serves at a time.
const maxServing = 8

// Server serves the reads that peers forward. Set its exported fields before the first call.
type Server struct {
	// Handle serves a read. It returns an error if the sender should try another member instead.
	Handle func(context.Context, http.ResponseWriter, *Request) error
	// CheckSender returns an error unless this member may serve a read from that member now.
	CheckSender func(id uint64) error
	// PeerTLS is set if the peer port authenticates and encrypts.
	PeerTLS bool
	Logger  *slog.Logger

	serving atomic.Int64
}

// Serve returns the reply to a peer's encoded Request. It is safe for concurrent use.
func (s *Server) Serve(ctx context.Context, from uint64, encoded []byte) []byte {
	w := &replyWriter{header: make(http.Header)}
	err := s.serve(ctx, w, from, encoded)
	if w.tooLarge {
		return []byte{replyTooLarge}
	}
	if err != nil {
		return append([]byte{replyRefused}, err.Error()...)
	}
	w.WriteHeader(http.StatusOK) // A handler may have set only headers.
	return w.reply.Bytes()
}

// serve checks the sender, the concurrency limit and the need for TLS, and then handles the read. An error
// refuses it.
func (s *Server) serve(ctx context.Context, w *replyWriter, from uint64, encoded []byte) error {
	if err := s.CheckSender(from); err != nil {
		return err
	}
	serving := s.serving.Add(1)
	defer s.serving.Add(-1)
	if serving > maxServing {
		return fmt.Errorf("this member already serves %d forwarded reads", maxServing)
	}
	var request Request
	if err := json.Unmarshal(encoded, &request); err != nil {
		return err
	}
	if request.Credentials.NeedTLS() && !s.PeerTLS {
		return errNeedsPeerTLS
	}
	w.omitBody = bytes.HasPrefix(request.Head, []byte(http.MethodHead))
	return s.handle(ctx, w, &request)
}

// handle calls Handle, and recovers from a panic as net/http does. A streamed listing panics by
// design when it can't finish.
func (s *Server) handle(ctx context.Context, w http.ResponseWriter, request *Request) (err error) {
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		err = http.ErrAbortHandler
		causeErr, _ := cause.(error)
		if !errors.Is(causeErr, http.ErrAbortHandler) {
			httpserver.CountPanic()
			s.Logger.Error("a forwarded read panicked", "cause", cause, "stack", string(debug.Stack()))
		}
	}()
	return s.Handle(ctx, w, request)
}
