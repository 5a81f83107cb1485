package audit

import (
	"context"
	"encoding/json"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// linesPerSecond limits the output rate, not counting summaries. It is also the queue's capacity.
	linesPerSecond = 1000
	// reservedLines is the part of the rate and of the queue that only allowed changes may use, so that a flood
	// of refused requests or reads can't hide a change.
	reservedLines = 200
	// maxRepeatKeys limits the distinct refused requests whose repeats are counted. Each count is written as one
	// line every summaryInterval.
	maxRepeatKeys   = 2000
	summaryInterval = time.Minute
)

// Log is an audit log. It is safe for concurrent use.
type Log struct {
	out     io.Writer
	node    string
	queue   chan *Line
	dropped atomic.Uint64

	mu sync.Mutex
	// repeats counts the unwritten occurrences of each refused request since the last summary.
	repeats map[repeatKey]*uint64
	// second is a Unix time, and queued counts the lines that were queued during that second.
	second int64
	queued int
}

// New returns a log that writes to out while Run runs.
func New(out io.Writer, node string) *Log {
	return &Log{out: out, node: node, queue: make(chan *Line, linesPerSecond), repeats: make(map[repeatKey]*uint64)}
}

// Record queues an entry without waiting for the output. A nil log discards it. Repeats of a refused request are
// only counted, and written later as one summary line.
func (l *Log) Record(e Entry) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if count := l.repeats[e.repeatKey()]; count != nil {
		*count++
		return
	}
	e = e.truncatedCopy()
	// unwritten is 1 if a limit kept this entry out of the queue. It then counts in the next summary, or as
	// dropped.
	var unwritten uint64
	if !l.enqueue(&e) {
		unwritten = 1
	}
	switch k := e.repeatKey(); {
	case l.repeats[k] != nil: // Truncation has made the entry equal to an earlier one.
		*l.repeats[k] += unwritten
	case e.Decision != Allowed && len(l.repeats) < maxRepeatKeys:
		l.repeats[k] = new(unwritten)
	default:
		l.dropped.Add(unwritten)
	}
}

// enqueue queues an entry, and returns false if a limit prevents that. The caller holds mu. There is no other
// sender, so the send can't block.
func (l *Log) enqueue(e *Entry) bool {
	now := time.Now()
	limit := linesPerSecond
	if e.Decision != Allowed || e.Right == string(access.Read) {
		limit -= reservedLines
	}
	if now.Unix() != l.second {
		l.second = now.Unix()
		l.queued = 0
	}
	if l.queued >= limit || len(l.queue) >= limit {
		return false
	}
	l.queued++
	l.queue <- &Line{Time: now, Entry: *e, Count: 1}
	return true
}

// Dropped counts the entries that were lost to a limit or a failed write.
func (l *Log) Dropped() uint64 { return l.dropped.Load() }

// Run writes lines until ctx ends, and then writes those that are left.
func (l *Log) Run(ctx context.Context) {
	ticker := time.NewTicker(summaryInterval)
	defer ticker.Stop()
	for {
		select {
		case line := <-l.queue:
			l.write(line)
		case <-ticker.C:
			l.summarize()
		case <-ctx.Done():
			for range len(l.queue) {
				l.write(<-l.queue)
			}
			l.summarize()
			return
		}
	}
}

// summarize writes one line for each repeated entry, and resets the counts.
func (l *Log) summarize() {
	l.mu.Lock()
	repeats := l.repeats
	l.repeats = make(map[repeatKey]*uint64)
	l.mu.Unlock()
	for k, count := range repeats {
		if k.isPrefix {
			k.entry.Prefix = new(k.prefix)
		}
		if *count > 0 {
			l.write(&Line{Time: time.Now(), Entry: k.entry, Count: *count})
		}
	}
}

// write outputs a line with a single call of Write, because other logs may share the output.
func (l *Log) write(line *Line) {
	line.Audit = true
	line.Node = l.node
	line.Time = line.Time.UTC()
	encoder := json.NewEncoder(l.out) // A reused encoder would keep its first error.
	encoder.SetEscapeHTML(false)
	if encoder.Encode(line) != nil {
		l.dropped.Add(line.Count)
	}
}
