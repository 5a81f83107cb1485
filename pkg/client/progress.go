package client

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

// TCP loses nothing while its connection lives, and a second copy of a slow transfer would only compete with the
// first. So the hedge delay and an attempt's timeout measure silence: they start again whenever bytes move.

const (
	// unsentBytes is how much of an upload the kernel may queue, beyond what is in flight. By default it takes
	// megabytes at once, and the upload then seems to stand still.
	unsentBytes = 32 << 10
	// extensionMax bounds the time that progress can add to an attempt's timeout.
	extensionMax = writeTimeout
	// nodeReadTimeout is how long a node waits for a request's body.
	nodeReadTimeout = 30 * time.Second
)

// A progress records when an attempt last advanced.
type progress struct {
	// handshakeGrace is how long a wait for a TLS handshake doesn't count as silence.
	handshakeGrace time.Duration

	mu sync.Mutex
	// silentFrom is the time from which the attempt counts as silent. It is zero until the first progress, and lies
	// in the future during the handshakeGrace.
	silentFrom time.Time
	// connected is set once the attempt has had a connection.
	connected bool
	// uploadBegan is when the upload started. uploadTime is how long all of it takes at its rate so far.
	uploadBegan time.Time
	uploadTime  time.Duration
}

type progressKey struct{}

func withProgress(ctx context.Context, p *progress) context.Context {
	return context.WithValue(ctx, progressKey{}, p)
}

// progressOf returns the progress of the attempt to which a request or its dial belongs. Outside an attempt, it returns
// a progress that no timer reads.
func progressOf(ctx context.Context) *progress {
	if p, ok := ctx.Value(progressKey{}).(*progress); ok {
		return p
	}
	return new(progress)
}

// noteBytes notes that a part of the response has arrived.
func (p *progress) noteBytes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silentFrom = time.Now()
}

// noteUpload notes that the first sent bytes of a request's body have left.
func (p *progress) noteUpload(sent, size int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silentFrom = time.Now()
	if sent == 0 {
		p.uploadBegan = p.silentFrom
		p.uploadTime = 0
		return
	}
	p.uploadTime = time.Since(p.uploadBegan) / time.Duration(sent) * time.Duration(size)
}

// uploadsTooSlowly reports whether the caller's deadline or the node will end the upload, unless it gets faster.
func (p *progress) uploadsTooSlowly(ctx context.Context) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	deadline, hasDeadline := ctx.Deadline()
	missesDeadline := hasDeadline && p.uploadBegan.Add(p.uploadTime).After(deadline)
	return missesDeadline || p.uploadTime > nodeReadTimeout
}

// noteHandshake starts the handshakeGrace.
func (p *progress) noteHandshake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.handshakeGrace > 0 {
		p.silentFrom = time.Now().Add(p.handshakeGrace)
	}
}

// noteConnection ends the handshakeGrace, so the response gets its usual time.
func (p *progress) noteConnection() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.connected = true
	if p.handshakeGrace > 0 {
		p.silentFrom = time.Now()
	}
}

func (p *progress) wasConnected() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected
}

// postponement returns how much longer a timer must wait that has already waited for limit. It is 0 if the attempt
// was silent for all that time. It never exceeds limit, because a handshake may end before its grace does.
func (p *progress) postponement(limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	silence := max(time.Since(p.silentFrom), 0)
	return max(limit-silence, 0)
}

// afterSilence calls expire once the attempt has been silent for limit, unless stop is called first.
func (p *progress) afterSilence(limit time.Duration, expire func()) (stop func()) {
	latest := time.Now().Add(limit).Add(extensionMax)
	var mu sync.Mutex
	var timer *time.Timer // It is nil after stop.
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(limit, func() {
		mu.Lock()
		defer mu.Unlock()
		if timer == nil {
			return
		}
		wait := min(p.postponement(limit), time.Until(latest))
		if wait > 0 {
			timer.Reset(wait)
			return
		}
		expire()
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// withSilenceTimeout returns a context that ends once its attempt has been silent for limit. Its cause is then
// context.DeadlineExceeded. Call release exactly once.
func withSilenceTimeout(ctx context.Context, limit time.Duration) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := progressOf(ctx).afterSilence(limit, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// A progressReader notes each part of a response's body that arrives.
type progressReader struct {
	from     io.Reader
	progress *progress
}

func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		r.progress.noteBytes()
	}
	return n, err
}

// An uploadReader notes the progress of a request's body. The transport reads a part once it has sent the last one.
type uploadReader struct {
	body     *bytes.Reader
	progress *progress
}

func (r uploadReader) Read(p []byte) (int, error) {
	r.progress.noteUpload(r.body.Size()-int64(r.body.Len()), r.body.Size())
	return r.body.Read(p)
}

// observeUpload makes a request note the progress of its body. The kernel takes a small body at once, even for a
// frozen member, so such a body shows no progress.
func observeUpload(request *http.Request, body []byte) {
	if len(body) <= unsentBytes {
		return
	}
	p := progressOf(request.Context())
	open := func() io.ReadCloser { return io.NopCloser(uploadReader{bytes.NewReader(body), p}) }
	request.Body = open()
	request.GetBody = func() (io.ReadCloser, error) { return open(), nil }
}
