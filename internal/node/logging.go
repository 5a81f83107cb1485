package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/system/metric"
)

// repeatInterval is the least time between two lines with the same text.
const repeatInterval = 10 * time.Second

// throttledLog logs a topic's line at once if it has changed, and otherwise every repeatInterval.
type throttledLog struct {
	logger *slog.Logger
	mu     sync.Mutex
	last   map[string]loggedLine
}

type loggedLine struct {
	text string
	at   time.Time
}

// info logs a line, unless the topic's last line had the same args and is younger than repeatInterval.
func (l *throttledLog) info(topic, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := fmt.Sprint(args...)
	if old, ok := l.last[topic]; ok && old.text == text && time.Since(old.at) < repeatInterval {
		return
	}
	if l.last == nil {
		l.last = map[string]loggedLine{}
	}
	l.last[topic] = loggedLine{text: text, at: time.Now()}
	l.logger.Info(message, args...)
}

// quietAfter drops everything but errors once end is closed. Otherwise nodes that stop
// together would each warn that the others are unreachable.
type quietAfter struct {
	slog.Handler
	end <-chan struct{}
}

// Enabled implements slog.Handler.
func (h quietAfter) Enabled(ctx context.Context, level slog.Level) bool {
	select {
	case <-h.end:
		return level >= slog.LevelError && h.Handler.Enabled(ctx, level)
	default:
		return h.Handler.Enabled(ctx, level)
	}
}

// WithAttrs implements slog.Handler.
func (h quietAfter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietAfter{h.Handler.WithAttrs(attrs), h.end}
}

// WithGroup implements slog.Handler.
func (h quietAfter) WithGroup(name string) slog.Handler {
	return quietAfter{h.Handler.WithGroup(name), h.end}
}

var droppedLinesSample = metric.Counter("conclave_stderr_dropped_total",
	"Log lines dropped because standard error was blocked.")

func (n *node) collectDroppedLines(ch chan<- prometheus.Metric) {
	var dropped uint64
	if n.options.DroppedLogLines != nil {
		dropped = n.options.DroppedLogLines()
	}
	droppedLinesSample.Emit(ch, float64(dropped))
}
