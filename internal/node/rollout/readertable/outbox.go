package readertable

import (
	"maps"
	"slices"
	"time"
)

const (
	// reportBytes is the memory of a queued report, excluding its strings.
	reportBytes = 424
	// batchBytes limits a batch by the same measure. JSON escaping may make it six times as large.
	batchBytes = 512 << 10
	// maxLost limits the namespaces that a batch names as lost.
	maxLost = 256
)

// Batch is a set of reports that a node sends to the leader. A table may get a batch twice.
type Batch struct {
	// From identifies the outbox, unless it is 0.
	From    uint32
	Reports []Report
	// Imports has the reports of importers.
	Imports []Report `json:",omitempty"`
	// Lost lists the namespaces whose reports the node dropped.
	Lost []string `json:",omitempty"`
	// LostAll replaces Lost if there are too many. Any namespace may then have lost reports.
	LostAll bool `json:",omitempty"`
}

// Outbox holds a node's reports until the leader has them. When it is full, the
// namespaces with most reports lose their oldest. It is not safe for concurrent use.
type Outbox struct {
	id              uint32
	maxBytes, bytes int64
	queue           []queuedReport
	// added counts all reports that were ever added, and drops counts the evictions.
	added, drops uint64
	// lost has the namespaces whose dropped reports the leader doesn't know of yet.
	lost map[string]bool
}

type queuedReport struct {
	Report
	at time.Time
}

func (q *queuedReport) bytes() int64 {
	return reportBytes + int64(len(q.Identity)+len(q.Teams)+len(q.Name)+len(q.Facts.Pods)+len(q.Facts.Group)) +
		int64(len(q.FormerLayers)) + q.Request.textBytes()
}

// NewOutbox returns an outbox of at most maxBytes. Its id should be random.
func NewOutbox(id uint32, maxBytes int64) *Outbox {
	return &Outbox{id: id, maxBytes: maxBytes, lost: map[string]bool{}}
}

// Add queues a report.
func (o *Outbox) Add(r Report, now time.Time) {
	o.added++
	r.Number = o.added
	q := queuedReport{Report: r, at: now}
	o.queue = append(o.queue, q)
	o.bytes += q.bytes()
	if o.bytes > o.maxBytes {
		o.evict()
	}
}

// evict frees a quarter of the outbox.
func (o *Outbox) evict() {
	o.drops++
	sizes := map[string]int64{}
	for i := range o.queue {
		sizes[o.queue[i].Request.Namespace] += o.queue[i].bytes()
	}
	share := fairShare(slices.Collect(maps.Values(sizes)), o.maxBytes/4*3)
	o.queue = slices.DeleteFunc(o.queue, func(q queuedReport) bool {
		namespace := q.Request.Namespace
		if sizes[namespace] <= share {
			return false
		}
		sizes[namespace] -= q.bytes()
		o.bytes -= q.bytes()
		// One entry beyond maxLost is enough for Next to set LostAll.
		if len(o.lost) <= maxLost {
			o.lost[namespace] = true
		}
		return true
	})
}

// Next returns a batch of the oldest reports, which stay queued until the caller calls delivered. delivered is
// nil if there is nothing to send.
func (o *Outbox) Next(now time.Time) (b Batch, delivered func()) {
	if len(o.queue)+len(o.lost) == 0 {
		return b, nil
	}
	b.From = o.id
	b.LostAll = len(o.lost) > maxLost
	if !b.LostAll {
		b.Lost = slices.Sorted(maps.Keys(o.lost))
	}
	lastNumber := uint64(0)
	size := int64(0)
	for i := 0; i < len(o.queue) && size < batchBytes; i++ {
		q := o.queue[i]
		q.Age = now.Sub(q.at)
		if q.Facts.isImporter() {
			b.Imports = append(b.Imports, q.Report)
		} else {
			b.Reports = append(b.Reports, q.Report)
		}
		lastNumber = q.Number
		size += q.bytes()
	}
	dropsAtBatch := o.drops
	return b, func() {
		o.removeThrough(lastNumber)
		// After another eviction, lost has losses that this batch didn't report.
		if o.drops == dropsAtBatch {
			clear(o.lost)
		}
	}
}

// removeThrough removes the queued reports up to and including the report with the given number.
func (o *Outbox) removeThrough(number uint64) {
	count := 0
	for count < len(o.queue) && o.queue[count].Number <= number {
		o.bytes -= o.queue[count].bytes()
		count++
	}
	o.queue = slices.Delete(o.queue, 0, count)
}

// Len returns the number of queued reports.
func (o *Outbox) Len() int { return len(o.queue) }
