package badgerlog

// InManySegments returns options of a log that begins another segment after each write, as
// soon as the one before is there.
func (o Options) InManySegments() Options {
	o.segmentBytes = 1
	return o
}

// BeginSmallSegment begins a segment that is small, unless a large write comes meanwhile.
func (l *Log) BeginSmallSegment() error {
	l.mu.Lock()
	l.needsRotation, l.active.hadLargeWrite = true, false
	l.mu.Unlock()
	return l.maintainSegments()
}
