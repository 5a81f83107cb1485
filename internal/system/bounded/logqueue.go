package bounded

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxLogQueueBytes limits the lines that wait for a blocked output.
	maxLogQueueBytes = 1 << 20
	// logWriteTimeout is how long Write waits for the output. While the output keeps up, a line is
	// written before Write returns, so a crash doesn't lose the lines that explain it.
	logWriteTimeout = 20 * time.Millisecond
	// logFlushTimeout is how long Flush waits for the output.
	logFlushTimeout = time.Second
)

// LogQueue protects a program from a blocked log output. It queues lines while the
// output blocks, and drops and counts the lines that exceed its limit. It is safe for concurrent use. The node, the
// operator, the agent and the Consul adapter each put one in front of standard error.
type LogQueue struct {
	out io.Writer

	mu          sync.Mutex
	lines       [][]byte
	queuedBytes int
	// drained is closed when the goroutine that writes the lines ends. It is nil while none runs.
	drained chan struct{}
	// blocked is set from a timeout until the queue is empty. Meanwhile Write doesn't wait.
	blocked bool
	// dropped counts all dropped lines, and reported the ones that the log has mentioned.
	dropped, reported uint64
	logger            *slog.Logger
}

// NewLogQueue returns a LogQueue that writes to out. Call Flush before the program exits.
func NewLogQueue(out io.Writer) *LogQueue { return &LogQueue{out: out} }

// ReportDropsTo sets the logger that gets the number of dropped lines when the output works again.
func (q *LogQueue) ReportDropsTo(logger *slog.Logger) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logger = logger
}

// Dropped returns the number of lines that were dropped because the queue was full.
func (q *LogQueue) Dropped() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Write queues one line. It never fails.
func (q *LogQueue) Write(line []byte) (int, error) {
	drained := q.enqueue(line)
	if drained == nil {
		return len(line), nil
	}
	select {
	case <-drained:
	case <-time.After(logWriteTimeout):
		q.mu.Lock()
		q.blocked = q.drained != nil
		q.mu.Unlock()
	}
	return len(line), nil
}

// Flush waits until the queue is empty, but at most for logFlushTimeout.
func (q *LogQueue) Flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(logFlushTimeout):
	}
}

// enqueue adds or drops a line. It returns the channel to wait for, or nil if Write must not wait.
func (q *LogQueue) enqueue(line []byte) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queuedBytes+len(line) > maxLogQueueBytes {
		q.dropped++
		return nil
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.queuedBytes += len(line)
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	if q.blocked {
		return nil
	}
	return q.drained
}

// drain writes lines until the queue is empty.
func (q *LogQueue) drain() {
	for {
		line, found := q.dequeue()
		if !found {
			break
		}
		_, _ = q.out.Write(line) // The log itself is broken, so the error can't be logged.
	}
	q.reportDrops()
}

// dequeue removes the oldest line. If the queue is empty, dequeue wakes the callers that wait.
func (q *LogQueue) dequeue() (line []byte, found bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		close(q.drained)
		q.drained = nil
		q.lines = nil
		q.blocked = false
		return nil, false
	}
	line = q.lines[0]
	q.lines = q.lines[1:]
	q.queuedBytes -= len(line)
	return line, true
}

func (q *LogQueue) reportDrops() {
	q.mu.Lock()
	logger := q.logger
	unreported := q.dropped - q.reported
	q.reported = q.dropped
	q.mu.Unlock()
	if logger != nil && unreported > 0 {
		logger.Error("log lines were dropped; check the program that reads standard error", "lines", unreported)
	}
}
