package replica

// QuietTicks exposes quietTicks to the tests.
func (l *Loop) QuietTicks() int { return l.quietTicks() }
