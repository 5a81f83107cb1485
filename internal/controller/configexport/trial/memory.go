package trial

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file carries status.rollout from one decision about a group of exports to the next. Each export (member)
// holds a copy, Member.Memory, with its own digest. The copies differ if the operator died between their writes,
// or if the group has a new member.
//
// The candidate is the content that a rollout offers. An attempt runs it first in extra pods (the trial), and
// then in the workloads' own pods (the update). A rollout ID of 0 means that no rollout runs.

// workloadsGetCandidate reports whether the ConfigMaps and Secrets that the workloads read should hold the
// candidate in a phase.
func workloadsGetCandidate(phase v1.ExportPhase) bool {
	return phase == v1.ExportUpdating || phase == v1.ExportUpdated
}

// groupStatus returns a copy of the status.rollout with the highest rollout ID. Among equals, it prefers a rejection,
// and then the first member.
func groupStatus(members []Member) v1.ExportRolloutStatus {
	best := &members[0].Memory
	for i := range members {
		other := &members[i].Memory
		addsRejection := other.ID == best.ID && other.Phase == v1.ExportRejected && best.Phase != v1.ExportRejected
		if other.ID > best.ID || addsRejection {
			best = other
		}
	}
	return *best.DeepCopy()
}

// dropOutdatedStatus drops the state of an earlier candidate, or of an attempt that has ended.
func (d *decider) dropOutdatedStatus() {
	status := &d.status
	status.SharedTime = d.sharedTime()
	// SharedTime is when the workloads got the candidate. If it turns nil during the update, the candidate has
	// become the stable content. A recorded failure of the former stable content then no longer applies.
	if completed := workloadsGetCandidate(status.Phase) && status.SharedTime == nil; completed {
		d.forgetStableFailure()
	}
	// A failed trial pod is kept for its log only until another release is offered.
	if d.offeredRelease != "" && d.offeredRelease != status.Release {
		status.FailedPod = ""
	}

	d.resetOutdatedPhase()
	if len(d.affected) > 0 {
		status.ID = d.rolloutID()
		status.Release = d.offeredRelease
	}
}

// rolloutID returns the ID of the channel's running rollout, or 0.
func (d *decider) rolloutID() int64 { return int64(d.channel.Rollout) }

// resetOutdatedPhase takes back the recorded phase and its results, as far as they no longer fit the channel's offer.
func (d *decider) resetOutdatedPhase() {
	status := &d.status
	rolloutIsRunning := d.rolloutID() != 0
	isNewRollout := rolloutIsRunning && d.rolloutID() != status.ID
	updating := workloadsGetCandidate(status.Phase)
	// The channel allows the update in the rollout's last step, or earlier for workloads that fail anyway.
	mayUpdate := d.channel.Last || d.channel.Rescue

	// The first matching case wins. So a rejection is dropped for another candidate or a retry, but outlasts the
	// end of its rollout.
	switch {
	case isNewRollout, d.candidateContentChanged():
		// The status is about another candidate.
		d.forgetRollout()
	case d.shouldTryAgain():
		// Retries is part of a trial's name, so raising it yields new trial pods.
		retries := status.Retries
		d.forgetRollout()
		status.Retries = retries + 1
	case status.Phase == v1.ExportRejected:
		// The rejection stays, so that Ready names the failure until the next rollout. SetAside records that the
		// rollout goes on, but no longer offers the group its candidate.
		status.SetAside = rolloutIsRunning && d.offeredRelease == ""
	case !rolloutIsRunning:
		d.forgetRollout()
	case len(d.affected) == 0:
		// The rollout goes on, but changes no workload now.
		if status.Phase == v1.ExportTrial && !status.NoTrial {
			status.Shortages = nil // No trial waits for capacity until the next offer, so that time doesn't count.
		}
		d.forgetAttempt()
	case updating && !mayUpdate:
		d.forgetAttempt()
	case updating && d.anyMember(d.lacksRecordOfUpdate):
		// Go back one phase, so that the update begins again, and every member records it.
		status.Phase = v1.ExportTrial
	}
}

// candidateContentChanged reports whether the same rollout now yields other content than a member has recorded, as
// after an edit of that export.
func (d *decider) candidateContentChanged() bool {
	if d.offeredRelease == "" {
		return false
	}
	return d.anyMember(func(member *Member) bool {
		return member.Memory.ID == d.rolloutID() && member.Memory.Digest != member.Candidate
	})
}

// lacksRecordOfUpdate reports whether the candidate changes a member whose status doesn't record the update. The
// workloads' ConfigMaps and Secrets must not change until it does, or that member wouldn't know to roll back after
// a crash of the operator.
func (d *decider) lacksRecordOfUpdate(member *Member) bool {
	isRecorded := member.Memory.ID == d.rolloutID() && workloadsGetCandidate(member.Memory.Phase)
	return member.isChanged() && !isRecorded
}

// shouldTryAgain reports whether to forget a rejection within the same rollout. A rollout can stop offering a
// rejected candidate (SetAside), as in a halt, and later offer it again.
func (d *decider) shouldTryAgain() bool {
	status := &d.status
	if !status.SetAside || d.offeredRelease == "" {
		return false
	}
	cause := store.WithdrawalCause(status.Cause)
	if retry.IsTransient(cause) {
		return true
	}
	if !retry.Allows(cause) {
		return false // For example, a person rejected it.
	}
	// Try again if the workloads fail on their current content too, or their templates or trial settings have changed.
	return status.FailsOnStable || status.SetupChanged
}

// sharedTime returns the earliest time at which a member gave its workloads a candidate, or nil. It skips a
// member whose candidate has since become its stable (current) content, which leaves nothing to roll back.
func (d *decider) sharedTime() (first *metav1.Time) {
	for i := range d.in.Members {
		member := &d.in.Members[i]
		shared := member.Memory.SharedTime
		candidateBecameStable := workloadsGetCandidate(member.Memory.Phase) && member.Memory.Digest == member.Stable
		if shared == nil || candidateBecameStable {
			continue
		}
		if first == nil || shared.Before(first) {
			first = shared
		}
	}
	return first
}

// forgetRollout resets the status. It keeps what outlasts a rollout: an unfinished rollback, what is known about
// the workloads on the stable content, and the failed pod that is kept for its log.
func (d *decider) forgetRollout() {
	old := d.status
	d.status = v1.ExportRolloutStatus{
		SharedTime:    old.SharedTime,
		FailingTime:   old.FailingTime,
		FailsOnStable: old.FailsOnStable,
		RescueFailed:  old.RescueFailed,
		FailedPod:     old.FailedPod,
		Habits:        old.Habits,
		StartSeconds:  old.StartSeconds,
	}
	if old.FailedPod != "" {
		d.status.Release = old.Release // A retry has the same release, and keeps the pod.
		d.status.FailedContainer = old.FailedContainer
	}
}

// forgetAttempt drops the trial and the update. The same rollout may begin them again.
func (d *decider) forgetAttempt() {
	status := &d.status
	status.Phase = ""
	status.Excused = nil
	status.Pods = nil
	status.Progress = nil
	status.Failures = 0
	status.FailureTime = nil
}

// nextStatusOf returns a member's next status.rollout.
func (d *decider) nextStatusOf(member *Member) v1.ExportRolloutStatus {
	status := *d.status.DeepCopy()
	status.Pods = status.Pods[:min(len(status.Pods), maxHistories)]
	getsCandidate := workloadsGetCandidate(status.Phase) && member.isChanged()
	if !getsCandidate && member.Memory.SharedTime == nil {
		status.SharedTime = nil // This member's object has nothing to roll back.
	}
	switch {
	case status.ID == 0 || d.channel.Rollout == 0:
		// Keep no digest after the rollout. The store's keys may be marked sensitive later, and an unkeyed
		// digest would let anyone who reads the status confirm a guess of their values.
		status.Digest = ""
	case d.offeredRelease != "":
		status.Digest = member.Candidate
	default:
		status.Digest = member.Memory.Digest
	}
	return status
}
