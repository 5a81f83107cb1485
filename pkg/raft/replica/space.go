package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// spaceInterval is how often the free disk space is measured, in addition to after each write.
	spaceInterval = 100 * time.Millisecond
	// slowSpaceInterval replaces spaceInterval while the headroom, the free space above the threshold of
	// raft.SpaceLow, is at least ampleHeadroomBytes.
	slowSpaceInterval  = time.Second
	ampleHeadroomBytes = 256 << 20
)

// reportedSpace holds the disk measurements that were last reported to the loop.
type reportedSpace struct {
	// mu keeps reports in the order of their measurements.
	mu       sync.Mutex
	space    raft.Space
	headroom *HeadroomMeasured
	// tight is a copy of headroom.Tight, which the snapshot writer reads without mu.
	tight atomic.Bool
}

// measureSpace measures the free disk space and reports changes to the loop. A storage that is not a
// SpaceGauge always counts as raft.SpacePlenty.
func (r *Replica) measureSpace() {
	gauge, ok := r.options.Storage.(SpaceGauge)
	if !ok {
		return
	}
	last := &r.reported
	last.mu.Lock()
	defer last.mu.Unlock()
	space := gauge.Space()
	if trimmer, ok := gauge.(Trimmer); ok {
		bytes, tight := trimmer.Headroom()
		if last.shouldReportHeadroom(bytes, tight) {
			last.headroom = &HeadroomMeasured{Bytes: bytes, Tight: tight}
			last.tight.Store(tight)
			r.report(*last.headroom)
		}
	}
	if space != last.space {
		last.space = space
		r.options.Logger.Warn("the disk space level has changed", "space", space.String())
		r.report(SpaceMeasured{Space: space})
	}
}

// shouldReportHeadroom reports whether a measurement is the first, or differs enough from the last report. The
// caller holds mu.
func (s *reportedSpace) shouldReportHeadroom(bytes int64, tight bool) bool {
	if s.headroom == nil || s.headroom.Tight != tight {
		return true
	}
	change := bytes - s.headroom.Bytes
	return max(change, -change) >= headroomStep
}

// nextSpaceInterval returns the time until the next periodic measurement.
func (r *Replica) nextSpaceInterval() time.Duration {
	last := &r.reported
	last.mu.Lock()
	defer last.mu.Unlock()
	isAmple := last.headroom != nil && !last.headroom.Tight && last.headroom.Bytes >= ampleHeadroomBytes
	if isAmple && last.space == raft.SpacePlenty {
		return slowSpaceInterval
	}
	return spaceInterval
}

// trim executes Effects.Trim: it has the storage remove what the newest snapshot replaces, and reports the
// result.
func (r *Replica) trim(storage Trimmer) {
	base, err := storage.Trim()
	if err != nil {
		r.options.Logger.Warn("the log can't be trimmed", "error", err)
	} else {
		r.options.Logger.Info("log trimmed", "first", base+1)
	}
	r.measureSpace()
	r.report(Trimmed{Base: base, Err: err})
}
