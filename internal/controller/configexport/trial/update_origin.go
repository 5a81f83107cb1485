package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// An update replaces the pods that show what a workload was like before. So the attempt keeps each workload's origin.

// describeOrigin returns w's origin. It is called when the update begins.
func (d *decider) describeOrigin(w *Workload) v1.ExportOrigin {
	origin := v1.ExportOrigin{Workload: w.String(), Template: w.DeclaredTemplate, HadLapse: w.hasPod(d.hadRecentLapse)}
	if pods := d.stablePods(w); len(pods) > 0 {
		origin.StartTime = statusTime(d.now.Add(-longestRun(pods, d.now)))
	}
	return origin
}

// hadRecentLapse reports whether p is in a lapse, or has got ready within the last bake and long after its start. A
// slow start looks the same, and then the update ignores one lapse of each pod.
func (d *decider) hadRecentLapse(p *Pod) bool {
	gotReadyLate := p.Since.Sub(p.Started) >= startMargin
	return p.WasReady || (p.Ready && gotReadyLate && d.now.Sub(p.Since) <= d.offer.bake)
}

// hadLapseBefore reports whether w's pods are known to have lost their readiness before the update too.
func (d *decider) hadLapseBefore(w *Workload) bool {
	origin := d.originOf(w)
	return origin != nil && origin.HadLapse
}

// originOf returns w's origin, or nil. Operators up to 0.10.0 record no origin, and an older CRD drops it.
func (d *decider) originOf(w *Workload) *v1.ExportOrigin {
	origins := d.state.attempt.origins
	i := slices.IndexFunc(origins, func(origin v1.ExportOrigin) bool { return origin.Workload == w.String() })
	if i < 0 || !d.state.phase.sharesCandidate() {
		return nil
	}
	return &origins[i]
}

// hasNewTemplate reports whether w got another pod template during the update. No pod has run that template on the
// stable content, so a failure may be the template's own.
func (d *decider) hasNewTemplate(w *Workload) bool {
	origin := d.originOf(w)
	return origin != nil && origin.Template != w.DeclaredTemplate
}

// excuseNewTemplate drops the startup failures of a new template's pods in their first minute. A bake of untried
// content gives a template as long to wait for its migration.
func (d *decider) excuseNewTemplate(w *Workload, pods []trackedPod) {
	if !d.hasNewTemplate(w) {
		return
	}
	for i := range pods {
		if pods[i].isInMigrationMinute(d.now) {
			clearStartupFailures(pods[i : i+1])
		}
	}
}

// isInMigrationMinute reports whether the pod has exited only as it would while it waits for a migration, in runs that
// began in its first minute. The back-off after the last such run still belongs to that minute.
func (p *Pod) isInMigrationMinute(now time.Time) bool {
	for _, e := range p.Exits {
		if !p.mayAwaitMigration(e) || e.Started.Sub(p.Placed) >= lapseLimit {
			return false
		}
	}
	return len(p.Exits) > 0 && (p.isDown() || now.Sub(p.Placed) < lapseLimit)
}
