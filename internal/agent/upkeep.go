package agent

import (
	"context"
	"time"
)

// The pause between two rounds of upkeep grows with their cost, so that a large tree
// takes about 1 % of a processor.
const (
	upkeepPauseMin   = 2 * time.Second
	upkeepPauseMax   = 30 * time.Second
	upkeepPauseRatio = 100
)

// upkeep notices changes on disk, and schedules its next round.
func (a *Agent) upkeep(ctx context.Context) {
	a.rereadTemplate(ctx)
	a.lookForProgram()
	started := time.Now()
	held := a.destination.holds(a.current)
	pause := min(max(upkeepPauseRatio*time.Since(started), upkeepPauseMin), upkeepPauseMax)
	if held {
		a.status.report("destination", a.destination.tidy(a.current))
	} else {
		a.status.report("destination", a.repair())
	}
	a.nextUpkeep = time.After(pause)
}

// repair writes the current content again. That content has already passed the check.
func (a *Agent) repair() error {
	if err := a.destination.replace(a.current, nil, a.markChange); err != nil {
		return err
	}
	a.log.Warn("restored the destination, which another program had changed or removed", "path", a.destination.path())
	a.scheduleNotify()
	return nil
}

// rereadTemplate applies a changed template to the newest document. If the new template
// doesn't parse, the old one stays in use.
func (a *Agent) rereadTemplate(ctx context.Context) {
	if a.template == nil {
		return
	}
	changed, err := a.template.reread()
	a.status.report("template", err)
	if !changed {
		return
	}
	a.log.Info("the template has changed", "file", a.options.Template)
	if a.pending.Copy == nil {
		a.pending = a.accepted
	}
	if a.settleBy.IsZero() {
		_ = a.applyPending(ctx) // The status has the error.
	}
}
