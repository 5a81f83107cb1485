package opsapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

const (
	backupPath  = "/admin/v1/backup"
	restorePath = "/admin/v1/restore"
	// stallTimeout ends a transfer that makes no progress. It replaces the server's
	// deadlines, so a slow transfer may take up to transferTimeout.
	stallTimeout    = 5 * time.Minute
	transferTimeout = 6 * time.Hour
	// drainTimeout is how long the node discards the rest of a rejected upload, so that the client can read the
	// error.
	drainTimeout = 5 * time.Second
)

// Backups takes and restores backups. Its methods return an *admin.Problem to reject a request.
type Backups interface {
	// Backup writes a backup to w. It may call abort to end a blocked write.
	Backup(ctx context.Context, local bool, w io.Writer, abort func()) error
	// Restore makes an empty node the first member of a cluster with the backup's store.
	Restore(ctx context.Context, backup io.Reader) (admin.Restored, error)
}

func (a *api) registerBackups(mux *http.ServeMux) {
	mux.HandleFunc(backupPath, a.authorized(allowMethods([]string{http.MethodGet}, a.backup)))
	mux.HandleFunc(restorePath, a.authorized(allowMethods([]string{http.MethodPost}, a.restore)))
}

// backup streams a backup of the store to the client.
func (a *api) backup(w http.ResponseWriter, r *http.Request) {
	query := r.URL.RawQuery
	if query != "" && query != "consistency=linear" && query != "consistency=local" {
		writeProblem(w, problemOf(malformed("the query is %.100q; use consistency=linear, consistency=local or none", query)))
		return
	}
	w.Header().Set("Content-Type", admin.BackupType)
	out := newTransfer(w, r)
	err := a.backups.Backup(r.Context(), query == "consistency=local", out, out.abort)
	if err == nil {
		requestLog(r).Info("backup sent", "bytes", out.sent)
		return
	}
	requestLog(r).Warn("backup failed", "bytes", out.sent, "error", err)
	if out.sent > 0 {
		panic(http.ErrAbortHandler) // The client must not see a clean end.
	}
	writeProblem(w, problemOf(err))
}

// restore passes an uploaded backup to a node that waits for one.
func (a *api) restore(w http.ResponseWriter, r *http.Request) {
	in := newTransfer(w, r)
	// Full duplex lets the node send an error while the upload continues. Ignore the errors: a ResponseWriter
	// without these features needs neither.
	_ = in.control.EnableFullDuplex()
	_ = in.control.SetWriteDeadline(in.end)
	restored, err := a.backups.Restore(r.Context(), in)
	if err == nil {
		requestLog(r).Info("backup restored", "revision", restored.Revision, "keys", restored.Keys)
		w.Header().Set("Content-Type", "application/json")
		writeJSON(w, http.StatusOK, restored)
		return
	}
	requestLog(r).Warn("restore refused", "error", err)
	w.Header().Set("Connection", "close")
	writeProblem(w, problemOf(err))
	// Closing a connection with unread data resets it, and the client may lose the error response.
	if in.control.Flush() == nil && in.control.SetReadDeadline(time.Now().Add(drainTimeout)) == nil {
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

func requestLog(r *http.Request) *slog.Logger {
	return r.Context().Value(logKey{}).(*slog.Logger) // authorized sets it
}

// transfer reads a request's body and writes its response. Each read or write extends the connection's deadline.
type transfer struct {
	reply   io.Writer
	body    io.Reader
	control *http.ResponseController
	sent    int64

	mu sync.Mutex
	// end is the deadline of the whole transfer. mu guards it.
	end time.Time
}

func newTransfer(w http.ResponseWriter, r *http.Request) *transfer {
	return &transfer{reply: w, body: r.Body, control: http.NewResponseController(w), end: time.Now().Add(transferTimeout)}
}

// extend moves a deadline to stallTimeout from now, but not past t.end.
func (t *transfer) extend(setDeadline func(time.Time) error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// The next read or write reports a closed connection.
	_ = setDeadline(time.Now().Add(min(stallTimeout, time.Until(t.end))))
}

// abort makes a blocked write, and all later writes, fail.
func (t *transfer) abort() {
	t.mu.Lock()
	t.end = time.Now()
	t.mu.Unlock()
	t.extend(t.control.SetWriteDeadline)
}

func (t *transfer) Write(p []byte) (int, error) {
	t.extend(t.control.SetWriteDeadline)
	t.sent += int64(len(p))
	return t.reply.Write(p)
}

func (t *transfer) Read(p []byte) (int, error) {
	t.extend(t.control.SetReadDeadline)
	return t.body.Read(p)
}
