package badgerlog

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file adds and removes segments, the Badger databases that the log is split into. That mostly happens in
// the background: a write that fills the active segment sets Log.needsRotation and wakes runMaintenance, which
// begins the next segment while writes continue.

// retryInterval is the delay after segment maintenance has failed.
const retryInterval = 10 * time.Second

// runMaintenance calls maintainSegments on request, until the log is closed or has failed.
func (l *Log) runMaintenance() {
	for {
		select {
		case <-l.closing:
			return
		case <-l.failure.done:
			return
		case <-l.maintenanceDue:
		}
		err := l.maintainSegments()
		if err == nil {
			continue
		}
		l.options.Logger.Warn("can't create or remove a log segment; the log keeps working", "error", err)
		select {
		case <-l.closing:
			return
		case <-time.After(retryInterval):
		}
	}
}

// maintainSegments removes, adds, reopens and pages out segments as needed. A new segment may leave
// its predecessor without live entries, so removal runs twice.
func (l *Log) maintainSegments() error {
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	for _, step := range []func() error{
		l.removeObsoleteSegments, l.rotateIfNeeded, l.removeObsoleteSegments, l.releaseMemtables, l.releaseTables,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// removeObsoleteSegments removes the segments that the current view no longer uses. It tries each segment only
// once. The files of a failed removal stay until Trim or Open finds them.
func (l *Log) removeObsoleteSegments() error {
	l.mu.Lock()
	ranges := l.view.Load().ranges
	var obsolete []*segment
	l.segments = slices.DeleteFunc(l.segments, func(s *segment) bool {
		isLive := slices.ContainsFunc(ranges, func(span segmentRange) bool { return span.segment == s })
		if !isLive {
			obsolete = append(obsolete, s)
		}
		return !isLive
	})
	l.mu.Unlock()
	var err error
	for _, s := range obsolete {
		err = errors.Join(err, s.remove())
	}
	return err
}

// rotateIfNeeded begins a new segment if needsRotation is set.
func (l *Log) rotateIfNeeded() error {
	l.mu.Lock()
	needsRotation := l.needsRotation
	l.mu.Unlock()
	if !needsRotation {
		return nil
	}
	if err := l.checkReserve(); err != nil {
		return err
	}
	return l.beginSegment()
}

// beginSegment creates a segment and directs all further writes to it. The caller holds maintenanceMu.
func (l *Log) beginSegment() error {
	l.mu.Lock()
	number := l.active.number + 1
	preferSmall := !l.active.hadLargeWrite && len(l.segments) < smallSegmentsMax
	l.mu.Unlock()
	// Open Badger without holding mu, so that writes to the current segment can continue.
	s, err := l.openSegment(number, preferSmall)
	if err != nil {
		return err
	}
	if err := s.wal.preallocate(); err != nil {
		return errors.Join(err, s.close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return errors.Join(err, s.close())
	}
	v := *l.view.Load()
	v.ranges = append(slices.Clip(v.ranges), segmentRange{first: v.last + 1, segment: s})
	l.active = s
	l.segments = append(l.segments, s)
	l.needsRotation = false
	// Open reads the head and base only from the newest segment, so copy them there.
	if err := l.writeBounds(&v, l.base, l.head); err != nil {
		return l.failure.set(fmt.Errorf("begin a segment: %w", err))
	}
	return nil
}
