package command

import (
	"time"
)

// progressInterval is the time between two progress lines.
const progressInterval = 2 * time.Second

// Progress reports the number of finished keys on standard error.
type Progress struct {
	env *Env
	// total is the number of keys, or 0 if unknown.
	total int
	last  time.Time
}

// NewProgress starts a progress report. total is the number of keys, or 0 if unknown.
func NewProgress(env *Env, total int) *Progress { return &Progress{env, total, env.Now()} }

// Reached prints the count, at most once per progressInterval.
func (p *Progress) Reached(done int) {
	now := p.env.Now()
	if now.Sub(p.last) < progressInterval {
		return
	}
	p.last = now
	if p.total == 0 {
		p.env.Notef("%d keys", done)
		return
	}
	p.env.Notef("%d of %d keys", done, p.total)
}
