package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// groupState is the state that a group carries from one decision to the next. status.go stores it in status.rollout.
// Its parts are grouped by how long they last. A zero time means that the event hasn't happened.
type groupState struct {
	// Only the functions in transitions.go change the phase, and reset the parts that belong to it.
	phase phase

	// These last until endAttempt.
	attempt attempt
	update  update

	// These last until forgetCandidate.
	candidate candidate
	rejection rejection

	// The rest outlasts a candidate.

	// sharedAt is when the workloads got a candidate. It is zero once the candidate is stable, or no pod may run it. So in
	// a phase that doesn't share the candidate, it means that a rollback is running.
	sharedAt      time.Time
	outage        outage
	baselineExits baselineExits
	// startSeconds is the result of slowestStart when the workloads last worked on the stable content.
	startSeconds int64
	failedPod    keptPod
	// own is the running or last attempt to deliver an edit, or nil.
	own *v1.ExportOwnTrial
}

// clone returns a copy that a decision may change. trackPod copies a pod's history before it changes that.
func (s groupState) clone() groupState {
	s.attempt.inconclusive = slices.Clone(s.attempt.inconclusive)
	s.attempt.histories = slices.Clone(s.attempt.histories)
	s.candidate.shortages = slices.Clone(s.candidate.shortages)
	s.baselineExits = slices.Clone(s.baselineExits)
	return s
}

// podsMayRunCandidate reports whether the workloads got a candidate that is neither stable nor fully rolled back yet.
func (s *groupState) podsMayRunCandidate() bool { return !s.sharedAt.IsZero() }

// needsRescue reports whether the workloads fail on the stable content, or lack a key in it.
func (s *groupState) needsRescue() bool {
	return s.outage.isConfirmed() || s.candidate.missingKey != ""
}

// isOwn reports whether the candidate comes from an edit, rather than from a channel's rollout.
func (s *groupState) isOwn() bool { return s.own != nil && s.own.ID == s.candidate.id }

// phase says which pods get the candidate. The package's documentation has the table.
type phase v1.ExportPhase

const (
	phaseIdle     = phase("")
	phaseTrial    = phase(v1.ExportTrial)
	phaseUpdating = phase(v1.ExportUpdating)
	phaseUpdated  = phase(v1.ExportUpdated)
	phaseRejected = phase(v1.ExportRejected)
)

// sharesCandidate reports whether the shared objects should hold the candidate.
func (p phase) sharesCandidate() bool { return p == phaseUpdating || p == phaseUpdated }

// candidate identifies the content under test, and holds the state that its attempts share.
type candidate struct {
	// id and release come from the offer.
	id      int64
	release string
	// retries is part of each trial's name, so raising it yields new trial pods.
	retries int32
	// noTrial is set once no trial pod can run, because each trial is waived or not allowed.
	noTrial bool
	// shortages says since when trials lack capacity. During the update, it lists only the waived trials.
	shortages []v1.ExportShortage
	// returnedAt is when returnToStable ended the last attempt. beginUpdate clears it.
	returnedAt time.Time
	// missingKey is a key that a pod template needs, and that only the candidate has.
	missingKey string
}

// attempt holds the evidence from one run of the candidate through the trial and the update.
type attempt struct {
	// histories has the failures of the pods that run the candidate, most failures first.
	histories []v1.ExportPod
	// origins describes the workloads before the update.
	origins []v1.ExportOrigin
	// inconclusive names the trials that failed while their workloads didn't work either.
	inconclusive []string
}

// update is the progress of the workloads' own pods on the candidate.
type update struct {
	// progress says when the update last advanced. It is nil until the workloads restart, and in phaseUpdated. In
	// phaseTrial, it says since when a workload lacks a current pod (awaitFirstPod).
	progress *v1.ExportProgress
	// failures counts the failures beyond the tolerance, and failedAt is the time of the last.
	failures int32
	failedAt time.Time
}

// rejection says why the group rejected the candidate, and whether that may change.
type rejection struct {
	failure failure
	// cause decides whether the candidate is retried; see package retry.
	cause store.WithdrawalCause
	// inTrial is set if a trial pod failed.
	inTrial bool
	// setup is the setupHash at the rejection. setupChanged is set once the workloads work with another.
	setup        string
	setupChanged bool
	// setAside is set if the rollout continues, but has stopped offering the candidate to the group, as in a halt.
	setAside bool
}

// keptPod names the last failed trial pod, which stays for its log, and its container that exited.
type keptPod struct{ name, container string }

// outage is a failure of the workloads on the stable content. The zero value means that there is none.
type outage struct {
	stage outageStage
	// since is when the workloads began to fail without a break, in outageSuspected and outageOngoing.
	since time.Time
	// rescueFailed is set if the workloads got a candidate during the outage, and it was rejected.
	rescueFailed bool
}

type outageStage int

const (
	outageNone outageStage = iota
	// outageSuspected means that a workload has failed for less than outageDelay.
	outageSuspected
	// outageOngoing means that the outage is confirmed, and a workload failed when it was last evaluated.
	outageOngoing
	// outageUnresolved means that the outage is confirmed, and the workloads are known neither to fail nor to work,
	// as when their pods are starting. It keeps one outage from counting as several.
	outageUnresolved
)

func (o *outage) isConfirmed() bool { return o.stage == outageOngoing || o.stage == outageUnresolved }

// noteFailure records that a workload fails now.
func (o *outage) noteFailure(now time.Time) {
	if o.since.IsZero() {
		o.since = statusTime(now).Time
	}
	if o.isConfirmed() || now.Sub(o.since) >= outageDelay {
		o.stage = outageOngoing
	} else {
		o.stage = outageSuspected
	}
}

// interrupt records that the failure isn't seen any more, although the workloads aren't known to work.
func (o *outage) interrupt() {
	o.since = time.Time{}
	if o.isConfirmed() {
		o.stage = outageUnresolved
	} else {
		o.stage = outageNone
	}
}

// end records that the workloads work on the stable content.
func (o *outage) end() { *o = outage{} }
