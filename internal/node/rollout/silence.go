package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// A reader that stops reporting may have been killed by the candidate, the release being rolled out. This file
// handles the missing reports that can't be attributed to it. The Kubernetes operator reports for ConfigExports and
// for a ConfigChannel's checks, and the candidate can't have stopped the operator. Likewise, a new leader can't
// know why a document has lost its readers. Such silence only blocks the step, whose waiting time (the bake)
// restarts afterwards.

// blockingSilence describes the silent export, importer, reader group or check that blocks the step, or returns "".
func (d *decider) blockingSilence() string {
	switch silent := d.all.silentOperator; {
	case silent == nil:
	case silent.isImporter():
		return fmt.Sprintf("%s to report again; it has lost its rule, or the operator is down; while the operator runs, this wait ends within %v",
			silent.name(), maxExportSilence)
	default:
		return silent.name() + " to report again; see whether the operator runs"
	}
	if group := d.groupWithMissingReader(); group != nil {
		return group.awaitedReader()
	}
	if check := d.silentCheck(); check != "" && d.operatorRunsChecks() {
		return d.awaitCheck(check) + "; see whether the operator and its Prometheus run"
	}
	return ""
}

// maxExportSilence is how long an export or importer may be silent while its operator runs. The table must not have
// forgotten the reader by then.
const maxExportSilence = readertable.ForgetAfter - 2*time.Minute

// wasDeletedSilently reports whether an export seems to have been deleted while the operator was down. No process
// will report its deletion. The export fell silent just before the rollout began, and its document has no other
// reader, although the operator reports for another export of the same namespace. A slightly later rollout wouldn't
// have waited for the export at all.
func (d *decider) wasDeletedSilently(r *reader) bool {
	isLongSilent := d.isSilent(r) && d.now-r.lastSeen > maxExportSilence
	hasSeenRollout := r.hasCandidate || r.lastSeen > d.timers.rolloutSince
	if !r.isExport() || !isLongSilent || hasSeenRollout {
		return false
	}
	operatorRuns := false
	for i := range d.in.Readers.Rows {
		other := &d.in.Readers.Rows[i]
		switch {
		case d.now-d.tableTime(other.Seen) > d.policy.Silence:
		case other.Request == r.row.Request:
			return false
		case other.History.Kind == readertable.Export && other.Identity == r.row.Identity:
			operatorRuns = true
		}
	}
	return operatorRuns
}

// isLostImporter reports whether an importer has long been silent, although the operator reports for another reader.
// It has lost its permission, or was deleted while the operator was down, so it can't announce that it leaves.
func (d *decider) isLostImporter(r *reader) bool {
	isLongSilent := d.isSilent(r) && d.now-r.lastSeen > maxExportSilence
	if !r.isImporter() || !isLongSilent {
		return false
	}
	return slices.ContainsFunc(d.in.Readers.Rows, func(other readertable.Row) bool {
		return other.History.Kind.IsOperator() && d.isReporting(&other)
	})
}

// groupWithMissingReader returns a reader group (all readers of one document) that the channel's record says to
// wait for, although this leader knows none of its readers. It returns nil if there is none.
func (d *decider) groupWithMissingReader() *readerGroup {
	for _, group := range d.groups {
		if group.awaitsMissingReader() {
			return group
		}
	}
	return nil
}

// silentCheck returns a check that hasn't run for longer than the policy's silence, or "".
func (d *decider) silentCheck() string {
	for _, check := range d.policy.Checks {
		pass := d.in.Passes[check]
		// A run either passes (At), or has no result yet (Pending). No run is expected before checksSince.
		lastRun := max(d.timers.checksSince, d.tableTime(pass.At), d.tableTime(pass.Pending))
		if d.now-lastRun > d.policy.Silence {
			return check
		}
	}
	return ""
}

func (d *decider) operatorRunsChecks() bool {
	return strings.HasPrefix(d.rollout.Starter, remedy.ConfigChannelAuthor)
}

// checksCanTimeOut reports whether a check without a result stops the rollout. It doesn't if the operator runs
// the checks, or if readers would return to a broken stable release.
func (d *decider) checksCanTimeOut() bool { return !d.operatorRunsChecks() && !d.stableIsBroken() }
