package trial

import "time"

// IsSettled reports whether time alone can't change the state or the habits of a workload's pods.
func (w *Workload) IsSettled(now time.Time) bool {
	mayChange := func(p *Pod) bool {
		recovers := len(p.Exits) > 0 && (p.isDown() || now.Sub(p.readySince()) < 2*holdTime)
		return !p.Ready || p.Blocked.exists() || recovers
	}
	return !w.has(mayChange)
}
