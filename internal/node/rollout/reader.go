package rollout

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// This file has the leader's view of one reader during a rollout from the stable release to the candidate. A
// reader accepts a release by reporting that it works, and is silent once it hasn't reported for policy.Silence.
// An export is a ConfigExport: one reader for all pods of its workloads. Times are durations since the leader's
// table of reports was created.

const (
	// earlyExit is how soon after its acceptance a program's exit still counts as caused by the candidate.
	earlyExit = 10 * time.Second
	// drainTime is how long a reader must keep reporting Leaving to count as draining, not restarting.
	drainTime = 5 * time.Second
	// scaleUpLag is how long after a rollout's start an export may not yet have seen a scale-up from the same
	// git commit.
	scaleUpLag = 5 * time.Second
)

// health says whether a reader works on one release.
type health = readertable.Health

const (
	unknown = readertable.Unknown
	works   = readertable.Works
	fails   = readertable.Fails
)

// presence says whether a reader still reports and, if not, whether it may return.
type presence uint8

const (
	// reporting readers have reported within the policy's silence.
	reporting presence = iota
	// backingOff readers are silent after a failure. The kubelet may still start them again.
	backingOff
	// vanished readers are silent, and no longer expected back.
	vanished
	// departed readers have reported that they are shutting down or, as importers, that the rollout should skip them.
	departed
)

// failure is how a reader failed on the candidate.
type failure uint8

const (
	// noFailure means that the reader hasn't failed, or that its failure is outdated.
	noFailure failure = iota
	// rejected means that the reader reported a rejection.
	rejected
	// restarted means that it died with the candidate and came back, or returned too often.
	restarted
	// fellSilent means that it got the candidate, and then sent nothing for the policy's silence.
	fellSilent
	// timedOut means that it was still applying the candidate after the policy's timeout.
	timedOut
)

// reader is a row of the table whose document the candidate changes. A program with two
// requests is two readers, with one name and hash.
type reader struct {
	row   *readertable.Row
	group *readerGroup
	// hash is the hash of selectionName. It identifies the reader in the channel's record.
	hash uint64
	// lastSeen is the time of its last report.
	lastSeen time.Duration

	// selected is set if the record now gives the reader the candidate.
	selected bool
	// hasCandidate is set if the serving member had chosen the candidate at the reader's last report.
	hasCandidate bool
	presence     presence
	failure      failure
	// stableHealth and candidateHealth are its health on each release.
	stableHealth, candidateHealth health
	// referenceHealth is the health on the stable release that determines the class. It differs from stableHealth
	// only after a failure on the candidate; see decider.referenceHealthOf.
	referenceHealth health

	// class is set by decider.classify.
	class readerClass
}

func (r *reader) name() string { return r.row.Name }

// selectionName returns the name by which the record selects the reader. Exports that share a workload share
// this name, so that they get the same release.
func (r *reader) selectionName() string { return cmp.Or(r.row.Group, r.row.Name) }

func (r *reader) isReporting() bool { return r.presence == reporting }

func (r *reader) failedOnCandidate() bool { return r.failure != noFailure }

func (r *reader) isExport() bool { return r.row.History.Kind == readertable.Export }

func (r *reader) isImporter() bool { return r.row.History.Kind == readertable.Importer }

// isOperator reports whether the operator sends the reader's reports, as for an export or an importer.
func (r *reader) isOperator() bool { return r.row.History.Kind.IsOperator() }

// isSkipped reports whether the reader is an importer that asks the rollout to continue without it.
func (r *reader) isSkipped() bool { return r.row.History.Skip != readertable.NoSkip }

// sendsFacts reports whether the reader sends the header Conclave-Reader-Facts. Scripts don't.
func (r *reader) sendsFacts() bool { return r.row.History.Kind != readertable.NoFacts }

// allowsTrial reports whether the reader can try the candidate before the last step. It is false for an export
// that has left, or whose workloads can't run a trial (canary) pod.
func (r *reader) allowsTrial() bool {
	exportHasLeft := r.isExport() && r.presence == departed
	return !r.row.History.NoTrial && !exportHasLeft
}

// hasNoReplicas reports whether the reader is an export whose workloads are scaled to zero.
func (r *reader) hasNoReplicas() bool { return r.row.History.NoReplicas && r.class == left }

// staysWithoutReplicas reports whether an export can be trusted to have no replicas, so that the rollout needn't
// wait for it. One git commit may both change the keys and scale the workload up, and the export sees the
// scale-up a little later. So its report must be recent, and from at least scaleUpLag after the rollout began.
func (d *decider) staysWithoutReplicas(r *reader) bool {
	return r.hasNoReplicas() && !d.isSilent(r) && r.lastSeen >= d.timers.rolloutSince+scaleUpLag
}

// workloadUpdate returns whether an export has given the candidate to its workloads. It is NoUpdate for other
// readers.
func (r *reader) workloadUpdate() readertable.Update {
	if !r.hasCandidate || r.presence == departed {
		return readertable.NoUpdate
	}
	return r.row.History.Update
}

// owesVerdict reports whether the rollout must wait for the reader even if its row disappears, as in an
// election. Every export and importer owes one. Another reader does if it has the candidate or is about to get it,
// unless it fails on the stable release. A reader that announces its shutdown owes none.
func (r *reader) owesVerdict() bool {
	switch {
	case r.presence == departed:
		return false
	case r.isOperator():
		return true
	case r.stableHealth == fails:
		return false
	}
	aboutToGetCandidate := r.selected && r.isReporting()
	return r.hasCandidate || aboutToGetCandidate
}

// verifies reports whether the reader's acceptance means that its program read the document.
func (r *reader) verifies() bool { return !r.row.History.Unverified }

// waitsForCapacity reports whether the reader is an export whose trial pod can't run.
func (r *reader) waitsForCapacity() bool { return r.row.History.Waits == readertable.WaitCapacity }

// explainsDelay reports whether the reader says why it is still applying.
func (r *reader) explainsDelay() bool { return r.row.History.Waits != readertable.NoWait }

// acceptsItsDocument reports whether the last report was an acceptance, of either release.
func (r *reader) acceptsItsDocument() bool { return r.row.State == readertable.Accepted }

// acceptedAt is when the reader's current acceptance began.
func (r *reader) acceptedAt() time.Duration { return r.row.History.AcceptedAt }

// joinedAt is when the reader first reported, or last returned.
func (r *reader) joinedAt() time.Duration { return r.row.History.JoinedAt }

// failedOnStableAt is when the reader last failed on the stable release.
func (r *reader) failedOnStableAt() time.Duration { return r.row.History.FailedOnStableAt }

// wasNewAtFailure reports whether the reader's health on the stable release was unknown when
// it reported its failure on the candidate.
func (r *reader) wasNewAtFailure() bool { return r.row.History.StableAtFailure == unknown }

// keepsRestarting reports whether the reader has shut down and come back with the candidate so often in this
// step that the next time would count as a failure.
func (r *reader) keepsRestarting() bool {
	return r.hasCandidate && r.row.History.Returns >= readertable.MaxReturns
}

// exitedEarly reports whether the reader's program ended by itself as soon as it had the candidate.
func (r *reader) exitedEarly() bool {
	history := &r.row.History
	exited := r.row.State == readertable.Leaving && history.Exited
	switch {
	case !exited, !r.hasCandidate, r.stableHealth == fails:
		return false
	case !history.Accepts:
		// The program exited without accepting the candidate.
		return true
	}
	// The program accepted the candidate, and then exited at history.Since. Some programs always run briefly, so a
	// short run is suspicious only if the program is known to work on the stable release.
	return r.stableHealth == works && history.Since-history.AcceptedAt < earlyExit
}

// mayHaveEndedOnCandidate reports whether the candidate may have caused the reader to leave.
func (r *reader) mayHaveEndedOnCandidate() bool {
	if r.exitedEarly() {
		return true
	}
	// A reader without the facts header can't say why it leaves, so any departure with the candidate counts.
	return !r.sendsFacts() && r.hasCandidate && r.stableHealth != fails
}

// mayReturn reports whether a reader that has left with the candidate may come back under its name, as after a
// failed liveness probe. It isn't expected back if its program ended by itself, if its pod is draining, or after
// policy.Silence. Neither is a skipped importer, which may be busy for hours.
func (d *decider) mayReturn(r *reader) bool {
	history := &r.row.History
	if !r.hasCandidate || history.Exited || r.isImporter() {
		return false
	}
	leftAt := history.Since
	drains := r.lastSeen-leftAt >= drainTime
	leftRecently := d.now-leftAt <= d.policy.Silence
	return leftRecently && !drains
}

// failedAt returns the time of a reader's failure on the candidate. It must have one.
func (d *decider) failedAt(r *reader) time.Duration {
	switch r.failure {
	case fellSilent:
		return r.lastSeen + d.policy.Silence
	case timedOut:
		// For a reader that is still applying, Since is when its timeout began.
		return r.row.History.Since + d.policy.Timeout
	default:
		return r.row.History.FailedAt
	}
}
