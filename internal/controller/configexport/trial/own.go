package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// After an edit of an export, or its takeover of an existing object, the channel's stable release can give it
// content that no pod has run. No rollout tests that content, so the group runs its own trial, with the old
// content as Member.Stable. This file simulates the channel: it offers the new content to Decide, times the last
// bake, and retries.

// rolloutGracePeriod is how long the update waits for a rollout of the keys that were committed with an edit.
const rolloutGracePeriod = 20 * time.Second

// Wanted is a member's content in the channel's stable release.
type Wanted struct {
	// Digest is empty if the content can't be exported.
	Digest string
	// Keys are the names of the content's entries.
	Keys []string
}

// IsOwn reports whether m describes the group's own trial of untried stable content, rather than a channel's
// rollout.
func IsOwn(m *v1.ExportRolloutStatus) bool { return m.OwnTrial != nil && m.OwnTrial.ID == m.ID }

// IsShared reports whether the workloads should have the candidate, according to m.
func IsShared(m *v1.ExportRolloutStatus) bool { return isShared(m.Phase) }

// DecideWithOwnTrial is like Decide, but also runs the group's own trial if a member's Stable differs from its
// wanted content. wanted has an entry for each member.
func DecideWithOwnTrial(in *Input, wanted []Wanted) Plan {
	var digests []string
	untried, exportable := false, true
	for i := range in.Members {
		digests = append(digests, wanted[i].Digest)
		if wanted[i].Digest != in.Members[i].Stable {
			untried = true
			exportable = exportable && wanted[i].Digest != ""
		}
	}
	stableHash := hash(digests)
	in = withoutOutdatedResults(in, stableHash)

	p := ownTrialDecider{in: in, wanted: wanted, memory: groupMemory(in.Members)}
	var plan Plan
	if untried && exportable {
		plan = p.decide()
	} else {
		plan = Decide(in)
	}
	if untried {
		p.setUntriedReason(&plan)
	}
	for i := range plan.Members {
		m := &plan.Members[i].Memory
		m.OwnTrial = p.attempt.DeepCopy()
		m.StableHash = ""
		if m.OwnTrial != nil || m.Failure != "" {
			m.StableHash = stableHash
		}
	}
	return plan
}

// withoutOutdatedResults drops the attempts and rejections from before the stable content changed.
func withoutOutdatedResults(in *Input, stableHash string) *Input {
	next := in.clone()
	for i := range next.Members {
		member := &next.Members[i]
		m := &member.Memory
		if m.StableHash == "" || m.StableHash == stableHash {
			continue
		}
		m.OwnTrial = nil
		rolloutEnded := uint64(m.ID) != member.Document.Channel.Rollout
		if m.Phase == v1.ExportRejected && rolloutEnded {
			m.Phase = "" // Decide then forgets the rest.
			m.FailedPod = ""
		}
	}
	return next
}

// clone returns a copy whose members may be changed.
func (in *Input) clone() *Input {
	next := *in
	next.Members = slices.Clone(in.Members)
	return &next
}

// ownTrialDecider holds the working state of one decision about untried content.
type ownTrialDecider struct {
	in     *Input
	wanted []Wanted
	// memory is the group's status.rollout before the decision.
	memory v1.ExportRolloutStatus
	// attempt is nil until the first attempt can begin.
	attempt *v1.ExportOwnTrial
}

// decide advances the own trial. A rollout of the channel takes precedence, since its candidate includes the
// edit. The exception is an own trial that is already updating the workloads, and isn't blocked.
func (p *ownTrialDecider) decide() Plan {
	for i := range p.in.Members {
		p.attempt = cmp.Or(p.attempt, p.in.Members[i].Memory.OwnTrial.DeepCopy())
	}
	if p.attempt != nil && !p.memory.FailsOnStable {
		p.attempt.TriedInOutage = false
		p.attempt.OutageRetries = 0
	}
	updating := IsOwn(&p.memory) && isShared(p.memory.Phase)
	if !p.canTry() || (p.isInRollout() && !updating) {
		return p.followChannel()
	}
	p.beginDueAttempt()
	if p.attempt.RejectedTime != nil {
		return p.followChannel()
	}
	plan := Decide(p.simulateOffer())
	isBlocked := plan.Reason == v1.ReasonCandidateBlocked || groupVerdict(&plan).Facts.Update == store.UpdateBlocked
	if isBlocked && p.isInRollout() {
		return p.followChannel()
	}
	p.recordAttempt(&plan)
	for i := range plan.Members {
		plan.Members[i].Verdict = stillApplying(plan.Members[i].Verdict)
	}
	return plan
}

// followChannel decides on the channel's real replies. The attempt's last bake must then start again.
func (p *ownTrialDecider) followChannel() Plan {
	if p.attempt != nil {
		p.attempt.AcceptedTime = nil
	}
	return Decide(p.in)
}

// policyReply returns the first reply that has the channel's policy, or the zero value.
func (p *ownTrialDecider) policyReply() store.Document {
	for i := range p.in.Members {
		if reply := p.in.Members[i].Document; reply.Channel.Level > 0 {
			return reply
		}
	}
	return store.Document{}
}

// canTry reports whether the policy is known, and a workload that would get the new content gives a verdict.
func (p *ownTrialDecider) canTry() bool {
	for i := range p.in.Members {
		m := &p.in.Members[i]
		givesVerdict := slices.ContainsFunc(p.in.Workloads, func(w Workload) bool {
			return w.GivesVerdict() && m.restarts(&w)
		})
		if givesVerdict && m.Stable != p.wanted[i].Digest {
			return p.policyReply().Channel.Level > 0
		}
	}
	return false
}

// isInRollout reports whether the running rollout offers the group its candidate, or has done so.
func (p *ownTrialDecider) isInRollout() bool {
	id := p.policyReply().Channel.Rollout
	offered := slices.ContainsFunc(p.in.Members, func(m Member) bool { return m.Document.Candidate })
	return offered || (id != 0 && id == uint64(p.memory.ID))
}

// beginDueAttempt begins the first attempt, or a retry.
func (p *ownTrialDecider) beginDueAttempt() {
	a, id := p.attempt, p.in.Now.UnixMilli()
	// The ID doubles as the attempt's start time, which mayUpdate reads.
	if a == nil {
		p.attempt = &v1.ExportOwnTrial{ID: id, Release: p.policyReply().Release}
		return
	}
	if a.RejectedTime == nil {
		return
	}
	w := p.lastWithdrawal()
	switch occasion := w.Next(); {
	case occasion == retry.Outage:
		a.OutageRetries++
	case occasion == retry.NewTemplate, occasion == retry.Schedule && p.retryIsDue(w):
		a.Retries++
	default:
		return
	}
	a.ID = id
	a.RejectedTime = nil
}

// lastWithdrawal describes a rejected attempt for the retry policy.
func (p *ownTrialDecider) lastWithdrawal() *retry.Withdrawal {
	a := p.attempt
	return &retry.Withdrawal{
		Cause:         store.WithdrawalCause(a.Cause),
		Time:          a.RejectedTime.Time,
		Retries:       a.Retries,
		Limit:         retry.DefaultLimit,
		NewOutage:     p.memory.FailsOnStable && !a.TriedInOutage,
		WorkloadFails: p.memory.FailsOnStable,
		OutageRetries: a.OutageRetries,
		NewTemplate:   a.Setup != p.in.setupHash(),
	}
}

func (p *ownTrialDecider) retryIsDue(w *retry.Withdrawal) bool {
	// Workloads that failed before the last attempt have nothing to recover from.
	recovering := p.memory.SharedTime != nil && !p.attempt.TriedInOutage
	if recovering && w.NeedsRecovery(p.in.Now) {
		return false
	}
	return !p.in.Now.Before(w.DueTime())
}

// mayUpdate reports whether the workloads may get the content. They wait while a rollout may still bring keys
// that belong with the edit.
func (p *ownTrialDecider) mayUpdate() bool {
	return p.policyReply().Channel.Rollout == 0 && p.in.Now.Sub(time.UnixMilli(p.attempt.ID)) >= rolloutGracePeriod
}

// simulateOffer returns the input as if the channel offered the wanted content.
func (p *ownTrialDecider) simulateOffer() *Input {
	advice := p.policyReply().Channel
	advice.Rollout = uint64(p.attempt.ID)
	advice.Last = p.mayUpdate()
	advice.Rescue = true
	advice.Revert = false
	advice.NeedsTrial = p.attempt.FailedInTrial
	in := p.in.clone()
	for i := range in.Members {
		m := &in.Members[i]
		m.Document = store.Document{ETag: m.Document.ETag, Release: p.attempt.Release, Candidate: true, Channel: advice}
		m.Candidate = p.wanted[i].Digest
		m.Keys = p.wanted[i].Keys
		m.Invalid = ""
	}
	return in
}

// groupVerdict returns the group's verdict in a plan. It skips members that report leaving because their own
// workloads give no verdict.
func groupVerdict(plan *Plan) store.Verdict {
	for i := range plan.Members {
		if v := plan.Members[i].Verdict; v.State != store.ReaderLeaving {
			return v
		}
	}
	return store.Verdict{}
}

// recordAttempt records the attempt's rejection, or the progress of its last bake.
func (p *ownTrialDecider) recordAttempt(plan *Plan) {
	a, m, verdict, now := p.attempt, &plan.Members[0].Memory, groupVerdict(plan), p.in.Now
	a.Setup = p.in.setupHash()
	a.TriedInOutage = m.FailsOnStable
	switch {
	case m.Phase == v1.ExportRejected:
		a.RejectedTime = statusTime(now)
		a.AcceptedTime = nil
		a.Failure = m.Failure
		a.Cause = m.Cause
		a.FailedInTrial = m.FailedInTrial
	case m.Phase == v1.ExportUpdated && verdict.State == store.ReaderAccepted:
		a.AcceptedTime = cmp.Or(a.AcceptedTime, statusTime(now))
		a.Passed = now.Sub(a.AcceptedTime.Time) >= p.policyReply().Channel.Bake
		plan.Message = fmt.Sprintf("The workloads run release %s, which is in its last bake.", a.Release)
	case verdict.Facts.Waiting != store.WaitPods:
		a.AcceptedTime = nil
	}
	onlyWaits := m.NoTrial || (verdict.State == store.ReaderAccepted && p.policyReply().Channel.Rollout != 0)
	if m.Phase == v1.ExportTrial && onlyWaits && !p.mayUpdate() {
		plan.Message = fmt.Sprintf("The update to release %s waits for %v, and for the end of any rollout of the channel.",
			a.Release, rolloutGracePeriod)
	}
}

// stillApplying turns the verdict of an own trial into a neutral report for the channel, because that verdict
// says nothing about a rollout's candidate.
func stillApplying(v store.Verdict) store.Verdict {
	if v.State == store.ReaderLeaving {
		return v
	}
	return store.Verdict{ETag: v.ETag, State: store.ReaderApplying, Facts: store.ReaderFacts{
		Kind: v.Facts.Kind, Group: v.Facts.Group, NoTrial: v.Facts.NoTrial,
		Stable: v.Facts.Stable, Waiting: store.WaitProgress,
	}}
}

// setUntriedReason sets Ready's reason and message while content is untried. After a rejection, the reason stays
// ContentRejected until a retry has passed its trial.
func (p *ownTrialDecider) setUntriedReason(plan *Plan) {
	a, m := p.attempt, &plan.Members[0].Memory
	rejected := a != nil && a.Failure != "" && !isShared(m.Phase) && !p.isInRollout()
	switch {
	case rejected && a.RejectedTime == nil:
		plan.Reason = v1.ReasonContentRejected
		plan.Message = fmt.Sprintf("The export tries the new content again, after %s. %s", a.Failure, plan.Message)
	case rejected && plan.Reason != v1.ReasonWorkloadFailing:
		plan.Reason = v1.ReasonContentRejected
		plan.Message = "The content after an edit or a takeover failed, so the pods stay on the old content. Correct the keys or the export."
		if m.Failure == "" { // Otherwise a note names it.
			plan.Message += fmt.Sprintf(" In the last attempt, %s.", a.Failure)
		}
		if w := p.lastWithdrawal(); w.Next() == retry.Schedule {
			plan.Message += fmt.Sprintf(" The next try is due at %s.", w.DueTime().UTC().Format(time.RFC3339))
		}
	case plan.Reason == "":
		plan.Reason = v1.ReasonProgressing
		plan.Message = "The pods keep the old content until the new content can be tried."
	case a != nil && a.ID == m.ID:
		plan.Notes = slices.Insert(plan.Notes, 0, "This content comes from an edit or a takeover, so the export tests it without a rollout.")
	}
}
