package agent

import (
	"context"
	"time"
)

// Each round of maintenance compares the destination (--to or --to-dir) with the content that the agent wrote.
// The next round follows after 100 times the duration of that comparison, within these bounds. So a large
// directory takes about 1 % of a CPU.
const (
	maintenanceIntervalMin   = 2 * time.Second
	maintenanceIntervalMax   = 30 * time.Second
	maintenanceIntervalRatio = 100
)

// maintain rereads the template, checks the PID file, and repairs a destination that has changed on disk. It
// then schedules its next round.
//
// The agent polls these files instead of subscribing to file events, which would miss the replacement of a parent
// directory.
func (a *Agent) maintain(ctx context.Context) {
	a.rereadTemplate(ctx)
	a.detectProgramStart()
	started := time.Now()
	intact := a.destination.hasContent(a.currentContent)
	interval := min(max(maintenanceIntervalRatio*time.Since(started), maintenanceIntervalMin), maintenanceIntervalMax)
	if intact {
		a.status.report("destination", a.destination.ensureMode(a.currentContent))
	} else {
		a.status.report("destination", a.repair())
	}
	a.nextMaintenance = time.After(interval)
}

// repair writes the current content again, and schedules --on-change. The content has already passed --check, so
// it passes nil for the check.
func (a *Agent) repair() error {
	if err := a.destination.replace(a.currentContent, nil, a.markNotifyPending); err != nil {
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
	// If no newer document is waiting, render the accepted one again.
	if a.pendingDocument.Copy == nil {
		a.pendingDocument = a.currentDocument
	}
	// While --settle delays the pending document, the new template takes effect with it later.
	if a.settleDeadline.IsZero() {
		_ = a.applyPending(ctx) // The status has the error.
	}
}
