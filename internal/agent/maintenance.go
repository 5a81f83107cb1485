package agent

import (
	"context"
	"time"
)

// The interval between two rounds of maintenance grows with their cost, so that a large tree takes about 1 % of
// a CPU.
const (
	maintenanceIntervalMin   = 2 * time.Second
	maintenanceIntervalMax   = 30 * time.Second
	maintenanceIntervalRatio = 100
)

// maintain rereads the template, checks the PID file, and repairs a destination that has changed on disk. It
// then schedules its next round.
func (a *Agent) maintain(ctx context.Context) {
	a.rereadTemplate(ctx)
	a.detectProgramStart()
	started := time.Now()
	intact := a.destination.hasContent(a.current)
	interval := min(max(maintenanceIntervalRatio*time.Since(started), maintenanceIntervalMin), maintenanceIntervalMax)
	if intact {
		a.status.report("destination", a.destination.ensureMode(a.current))
	} else {
		a.status.report("destination", a.repair())
	}
	a.nextMaintenance = time.After(interval)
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
