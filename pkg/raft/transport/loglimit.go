package transport

import (
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// logLimiter allows one log line each second and counts the rest, so that remote hosts can't flood the log.
type logLimiter struct {
	limiter    *rate.Limiter
	suppressed atomic.Int64
}

func newLogLimiter() *logLimiter {
	return &logLimiter{limiter: rate.NewLimiter(rate.Every(time.Second), 1)}
}

// allow reports whether to log a line now. If so, it also returns the number of lines suppressed since the last.
func (l *logLimiter) allow() (suppressed int64, ok bool) {
	if !l.limiter.Allow() {
		l.suppressed.Add(1)
		return 0, false
	}
	return l.suppressed.Swap(0), true
}
