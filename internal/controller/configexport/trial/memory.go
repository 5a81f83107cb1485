package trial

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The memory is the state that one decision about a group of exports leaves for the next. Each export (member)
// holds a copy in status.rollout, with its own digest. The copies differ if the operator died between their
// writes, or if the group has a new member.
//
// The candidate is the content that a rollout offers. An attempt runs it first in extra pods (the trial), and
// then shares it with the workloads' own pods (the update). A rollout ID of 0 means that no rollout runs.

// isShared reports whether the ConfigMaps and Secrets that the workloads read should hold the candidate in a
// phase.
func isShared(phase v1.ExportPhase) bool {
	return phase == v1.ExportUpdating || phase == v1.ExportUpdated
}

// groupMemory returns a copy of the memory with the highest rollout ID. Among equals, it prefers a rejection,
// and then the first member.
func groupMemory(members []Member) v1.ExportRolloutStatus {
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

// refreshMemory drops the state of an earlier candidate, or of an attempt that has ended.
func (d *decider) refreshMemory() {
	memory, rolloutID := &d.memory, int64(d.channel.Rollout)
	memory.SharedTime = d.sharedTime()
	// SharedTime is when the workloads got the candidate. If it turns nil during the update, the candidate has
	// become the stable content. A recorded failure of the former stable content then no longer applies.
	if completed := isShared(memory.Phase) && memory.SharedTime == nil; completed {
		d.forgetStableFailure()
	}
	// d.release is the candidate that the channel offers, or "". A failed trial pod is kept for its log only
	// until another release is offered.
	if d.release != "" && d.release != memory.Release {
		memory.FailedPod = ""
	}

	// The same rollout can yield other content, as after an edit of an export. Earlier results then don't apply.
	contentChanged := d.release != "" && d.anyMember(func(member *Member) bool {
		return member.Memory.ID == rolloutID && member.Memory.Digest != member.Candidate
	})
	// The channel allows the update in the rollout's last step, or earlier for workloads that fail anyway.
	mayShare := d.channel.Last || d.channel.Rescue
	// The shared objects may change only once each changed member's status records the update. Otherwise, that
	// member wouldn't know to roll back after a crash of the operator.
	someMemberLags := d.anyMember(func(member *Member) bool {
		return member.isChanged() && (member.Memory.ID != rolloutID || !isShared(member.Memory.Phase))
	})
	switch {
	case rolloutID != 0 && rolloutID != memory.ID, contentChanged:
		// The memory is about another candidate.
		d.forgetRollout()
	case d.shouldTryAgain():
		retries := memory.Retries
		d.forgetRollout()
		memory.Retries = retries + 1
	case memory.Phase == v1.ExportRejected: // Ready names the failure until the next rollout.
		// SetAside records that the rollout goes on, but no longer offers the group its candidate.
		memory.SetAside = rolloutID != 0 && d.release == ""
	case rolloutID == 0:
		d.forgetRollout()
	case len(d.affected) == 0, isShared(memory.Phase) && !mayShare:
		// The rollout goes on, but it changes no workload now, or no longer allows the update.
		if memory.Phase == v1.ExportTrial && !memory.NoTrial {
			memory.Shortages = nil // No trial waits for capacity until the next offer, so that time doesn't count.
		}
		d.forgetAttempt()
	case isShared(memory.Phase) && someMemberLags:
		// Go back one phase, so that the update begins again, and every member records it.
		memory.Phase = v1.ExportTrial
	}
	if len(d.affected) > 0 {
		memory.ID = rolloutID
		memory.Release = d.release
	}
}

// shouldTryAgain reports whether to forget a rejection within the same rollout. A rollout can stop offering a
// rejected candidate (SetAside), as in a halt, and later offer it again. The group then tries it again if:
//   - the failure may have been transient, or
//   - no person rejected it, and either the workloads fail on their current content too, or the pod templates or
//     trial settings have changed.
func (d *decider) shouldTryAgain() bool {
	m := &d.memory
	if !m.SetAside || d.release == "" {
		return false
	}
	cause := store.WithdrawalCause(m.Cause)
	return retry.IsTransient(cause) || (retry.Allows(cause) && (m.FailsOnStable || m.SetupChanged))
}

// sharedTime returns the earliest time at which a member gave its workloads a candidate, or nil. It skips a
// member whose candidate has since become its stable (current) content, which leaves nothing to roll back.
func (d *decider) sharedTime() (first *metav1.Time) {
	for i := range d.in.Members {
		member := &d.in.Members[i]
		shared := member.Memory.SharedTime
		isStable := isShared(member.Memory.Phase) && member.Memory.Digest == member.Stable
		if shared != nil && !isStable && (first == nil || shared.Before(first)) {
			first = shared
		}
	}
	return first
}

// forgetRollout resets the memory. It keeps what outlasts a rollout: an unfinished rollback, what is known about
// the workloads on the stable content, and the failed pod that is kept for its log.
func (d *decider) forgetRollout() {
	old := d.memory
	d.memory = v1.ExportRolloutStatus{
		SharedTime: old.SharedTime, FailingTime: old.FailingTime,
		FailsOnStable: old.FailsOnStable, RescueFailed: old.RescueFailed,
		FailedPod: old.FailedPod, Habits: old.Habits, StartSeconds: old.StartSeconds,
	}
	if old.FailedPod != "" {
		d.memory.Release = old.Release // A retry has the same release, and keeps the pod.
		d.memory.FailedContainer = old.FailedContainer
	}
}

// forgetAttempt drops the trial and the update. The same rollout may begin them again.
func (d *decider) forgetAttempt() {
	m := &d.memory
	m.Phase = ""
	m.Excused = nil
	m.Pods = nil
	m.Progress = nil
	m.Failures = 0
	m.FailureTime = nil
}

// memoryOf returns a member's next status.rollout.
func (d *decider) memoryOf(member *Member) v1.ExportRolloutStatus {
	m := *d.memory.DeepCopy()
	m.Pods = m.Pods[:min(len(m.Pods), maxHistories)]
	getsCandidate := isShared(m.Phase) && member.isChanged()
	if !getsCandidate && member.Memory.SharedTime == nil {
		m.SharedTime = nil // This member's object has nothing to roll back.
	}
	switch {
	case m.ID == 0 || d.channel.Rollout == 0:
		// Keep no digest after the rollout. The store's keys may be marked sensitive later, and an unkeyed
		// digest would let anyone who reads the status confirm a guess of their values.
		m.Digest = ""
	case d.release != "":
		m.Digest = member.Candidate
	default:
		m.Digest = member.Memory.Digest
	}
	return m
}
