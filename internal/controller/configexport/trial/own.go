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

// Suppose that a user edits an export's prefix from app/ to app-v2/. The channel's stable release then gives it
// content that no pod has run, and no rollout starts. The same can happen when it takes over an existing
// ConfigMap or Secret. So its group of exports tests that wanted content by itself, which the API calls an own
// trial. Meanwhile, Member.Stable is the old content.
//
// This file plays the channel's part: it offers the wanted content to Decide as a candidate, times the last bake
// (how long the updated workloads must work), and begins another attempt after a rejection.

// rolloutGracePeriod is how long the workloads' update waits for a rollout to start, in case new keys were
// deployed together with the edit.
const rolloutGracePeriod = 20 * time.Second

// Wanted is a member's content in the channel's stable release.
type Wanted struct {
	// Digest is empty if the content can't be exported.
	Digest string
	// Keys are the names of the content's entries.
	Keys []string
}

// IsOwn reports whether a status describes the group's test of untried content, rather than a channel's rollout.
// The attempt's ID then stands in for the rollout's.
func IsOwn(status *v1.ExportRolloutStatus) bool {
	return status.OwnTrial != nil && status.OwnTrial.ID == status.ID
}

// IsShared reports whether the workloads should have the candidate, according to status.
func IsShared(status *v1.ExportRolloutStatus) bool { return workloadsGetCandidate(status.Phase) }

// DecideWithOwnTrial is like Decide, but also runs the group's own trial if a member's Stable differs from its
// wanted content. wanted has an entry for each member.
func DecideWithOwnTrial(in *Input, wanted []Wanted) Plan {
	var digests []string
	anyUntried := false
	allExportable := true
	for i := range in.Members {
		digests = append(digests, wanted[i].Digest)
		if wanted[i].Digest != in.Members[i].Stable {
			anyUntried = true
			allExportable = allExportable && wanted[i].Digest != ""
		}
	}
	// Attempts and rejections are stored with this hash, so that they lapse when the wanted content changes.
	wantedHash := hash(digests)
	in = withoutOutdatedResults(in, wantedHash)

	d := ownTrialDecider{in: in, wanted: wanted, oldStatus: groupStatus(in.Members)}
	var plan Plan
	if anyUntried && allExportable {
		plan = d.decide()
	} else {
		plan = Decide(in)
	}
	if anyUntried {
		d.setUntriedReason(&plan)
	}
	// Store the attempt in each member's next status. It is nil unless d.decide ran, so it is dropped once no
	// content is left to try.
	for i := range plan.Members {
		status := &plan.Members[i].Memory
		status.OwnTrial = d.attempt.DeepCopy()
		status.StableHash = ""
		if status.OwnTrial != nil || status.Failure != "" {
			status.StableHash = wantedHash
		}
	}
	return plan
}

// withoutOutdatedResults returns a copy of in without the attempts and rejections that were recorded for other
// wanted content, as before a second edit. A rejection stays while its rollout is still running.
func withoutOutdatedResults(in *Input, wantedHash string) *Input {
	next := in.clone()
	for i := range next.Members {
		member := &next.Members[i]
		status := &member.Memory
		if status.StableHash == "" || status.StableHash == wantedHash {
			continue
		}
		status.OwnTrial = nil
		rolloutEnded := uint64(status.ID) != member.Document.Channel.Rollout
		if status.Phase == v1.ExportRejected && rolloutEnded {
			status.Phase = "" // Decide then forgets the rest.
			status.FailedPod = ""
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
	// oldStatus is the group's status.rollout before the decision.
	oldStatus v1.ExportRolloutStatus
	// attempt is nil until the first attempt can begin.
	attempt *v1.ExportOwnTrial
}

// decide advances the own trial. A rollout of the channel takes precedence, since its candidate includes the
// edit. The exception is an own trial that is already updating the workloads, and isn't blocked.
func (d *ownTrialDecider) decide() Plan {
	d.attempt = recordedAttempt(d.in.Members)
	// An outage is a failure of the workloads on the old content. Each outage gets its own retries.
	if d.attempt != nil && !d.oldStatus.FailsOnStable {
		d.attempt.TriedInOutage = false
		d.attempt.OutageRetries = 0
	}
	updating := IsOwn(&d.oldStatus) && workloadsGetCandidate(d.oldStatus.Phase)
	yieldsToRollout := d.isInRollout() && !updating
	if !d.canTry() || yieldsToRollout {
		return d.followChannel()
	}
	d.beginDueAttempt()
	if d.attempt.RejectedTime != nil {
		// The last attempt was rejected, and no retry is due.
		return d.followChannel()
	}
	plan := Decide(d.simulateOffer())
	isBlocked := plan.Reason == v1.ReasonCandidateBlocked || groupVerdict(&plan).Facts.Update == store.UpdateBlocked
	if isBlocked && d.isInRollout() {
		// The running rollout needn't wait for an update that can't go on, so discard that plan.
		return d.followChannel()
	}
	d.recordAttempt(&plan)
	d.explainDelayedUpdate(&plan)
	for i := range plan.Members {
		plan.Members[i].Verdict = stillApplying(plan.Members[i].Verdict)
	}
	return plan
}

// recordedAttempt returns a copy of the first attempt that a member's status records, or nil.
func recordedAttempt(members []Member) *v1.ExportOwnTrial {
	for i := range members {
		if attempt := members[i].Memory.OwnTrial; attempt != nil {
			return attempt.DeepCopy()
		}
	}
	return nil
}

// followChannel suspends the own trial, and decides on the channel's real replies. It clears AcceptedTime, the
// start of the last bake, so that bake starts again if the attempt resumes.
func (d *ownTrialDecider) followChannel() Plan {
	if d.attempt != nil {
		d.attempt.AcceptedTime = nil
	}
	return Decide(d.in)
}

// policyReply returns the first reply that has the channel's policy, or the zero value. Each real reply has a
// feature level, so a Level of 0 means that the policy is unknown.
func (d *ownTrialDecider) policyReply() store.Document {
	for i := range d.in.Members {
		if reply := d.in.Members[i].Document; reply.Channel.Level > 0 {
			return reply
		}
	}
	return store.Document{}
}

// canTry reports whether the wanted content can be tested. It needs the channel's policy, for the bake and the timeout,
// and a workload that would get the new content and has pods to judge it by.
func (d *ownTrialDecider) canTry() bool {
	for i := range d.in.Members {
		m := &d.in.Members[i]
		givesVerdict := slices.ContainsFunc(d.in.Workloads, func(w Workload) bool {
			return w.GivesVerdict() && m.hasWorkload(&w)
		})
		if givesVerdict && m.Stable != d.wanted[i].Digest {
			return d.policyReply().Channel.Level > 0
		}
	}
	return false
}

// isInRollout reports whether the running rollout offers the group its candidate, or has done so.
func (d *ownTrialDecider) isInRollout() bool {
	id := d.policyReply().Channel.Rollout
	offered := slices.ContainsFunc(d.in.Members, func(m Member) bool { return m.Document.Candidate })
	return offered || (id != 0 && id == uint64(d.oldStatus.ID))
}

// beginDueAttempt begins the first attempt, or retries a rejected one. A retry is due if the retry policy grants
// one for an outage or for changed pod templates or trial settings, or if its scheduled time has come.
func (d *ownTrialDecider) beginDueAttempt() {
	attempt := d.attempt
	id := d.in.Now.UnixMilli() // The ID doubles as the attempt's start time, which mayUpdate reads.
	if attempt == nil {
		d.attempt = &v1.ExportOwnTrial{ID: id, Release: d.policyReply().Release}
		return
	}
	if attempt.RejectedTime == nil {
		return
	}
	withdrawal := d.lastWithdrawal()
	switch trigger := withdrawal.Next(); {
	case trigger == retry.Outage:
		attempt.OutageRetries++
	case trigger == retry.NewTemplate, trigger == retry.Schedule && d.retryIsDue(withdrawal):
		attempt.Retries++
	default:
		return
	}
	attempt.ID = id
	attempt.RejectedTime = nil
}

// lastWithdrawal describes a rejected attempt for the retry policy.
func (d *ownTrialDecider) lastWithdrawal() *retry.Withdrawal {
	attempt := d.attempt
	return &retry.Withdrawal{
		Cause:         store.WithdrawalCause(attempt.Cause),
		Time:          attempt.RejectedTime.Time,
		Retries:       attempt.Retries,
		Limit:         retry.DefaultLimit,
		NewOutage:     d.oldStatus.FailsOnStable && !attempt.TriedInOutage,
		WorkloadFails: d.oldStatus.FailsOnStable,
		OutageRetries: attempt.OutageRetries,
		NewTemplate:   attempt.Setup != d.in.setupHash(),
	}
}

// retryIsDue reports whether the time for a scheduled retry has come, and it needn't wait for the rollback.
func (d *ownTrialDecider) retryIsDue(withdrawal *retry.Withdrawal) bool {
	// SharedTime is set while pods may still run the rejected content, and a retry may have to wait for their
	// rollback. If the workloads already failed before the attempt, the rollback won't heal them, so it doesn't
	// wait.
	recovering := d.oldStatus.SharedTime != nil && !d.attempt.TriedInOutage
	if recovering && withdrawal.NeedsRecovery(d.in.Now) {
		return false
	}
	return !d.in.Now.Before(withdrawal.DueTime())
}

// mayUpdate reports whether the workloads may get the content. They wait while a rollout may still bring keys
// that belong with the edit.
func (d *ownTrialDecider) mayUpdate() bool {
	if d.policyReply().Channel.Rollout != 0 {
		return false
	}
	attemptBegan := time.UnixMilli(d.attempt.ID)
	return d.in.Now.Sub(attemptBegan) >= rolloutGracePeriod
}

// simulateOffer returns the input as if the channel offered the wanted content.
func (d *ownTrialDecider) simulateOffer() *Input {
	channel := d.policyReply().Channel
	channel.Rollout = uint64(d.attempt.ID)
	// Decide updates the workloads only in a rollout's last step, or as a rescue if they fail on the old
	// content. A rescue is always allowed here.
	channel.Last = d.mayUpdate()
	channel.Rescue = true
	channel.Revert = false
	// Content that has failed a trial must not skip the next one for lack of capacity.
	channel.NeedsTrial = d.attempt.FailedInTrial
	in := d.in.clone()
	for i := range in.Members {
		m := &in.Members[i]
		m.Document = store.Document{ETag: m.Document.ETag, Release: d.attempt.Release, Candidate: true, Channel: channel}
		m.Candidate = d.wanted[i].Digest
		m.CandidateKeys = d.wanted[i].Keys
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
func (d *ownTrialDecider) recordAttempt(plan *Plan) {
	attempt := d.attempt
	status := &plan.Members[0].Memory
	verdict := groupVerdict(plan)
	now := d.in.Now

	attempt.Setup = d.in.setupHash()
	attempt.TriedInOutage = status.FailsOnStable
	switch {
	case status.Phase == v1.ExportRejected:
		attempt.RejectedTime = statusTime(now)
		attempt.AcceptedTime = nil
		attempt.Failure = status.Failure
		attempt.Cause = status.Cause
		attempt.FailedInTrial = status.FailedInTrial
	case status.Phase == v1.ExportUpdated && verdict.State == store.ReaderAccepted:
		attempt.AcceptedTime = cmp.Or(attempt.AcceptedTime, statusTime(now))
		attempt.Passed = now.Sub(attempt.AcceptedTime.Time) >= d.policyReply().Channel.Bake
		plan.Message = fmt.Sprintf("The workloads run release %s, which is in its last bake.", attempt.Release)
	case verdict.Facts.Waiting != store.WaitPods:
		// As in the store's leader, a wait for starting pods only delays the bake's end. Anything else restarts
		// it.
		attempt.AcceptedTime = nil
	}
}

// explainDelayedUpdate replaces the plan's message if only mayUpdate holds back the update, because Decide's message
// would speak of the simulated rollout.
func (d *ownTrialDecider) explainDelayedUpdate(plan *Plan) {
	status := &plan.Members[0].Memory
	if status.Phase != v1.ExportTrial || d.mayUpdate() {
		return
	}
	trialPodsWork := groupVerdict(plan).State == store.ReaderAccepted
	realRolloutRuns := d.policyReply().Channel.Rollout != 0
	if status.NoTrial || (trialPodsWork && realRolloutRuns) {
		plan.Message = fmt.Sprintf("The update to release %s waits for %v, and for the end of any rollout of the channel.",
			d.attempt.Release, rolloutGracePeriod)
	}
}

// stillApplying turns the verdict of an own trial into a neutral report for the channel, because that verdict
// says nothing about a rollout's candidate.
func stillApplying(v store.Verdict) store.Verdict {
	if v.State == store.ReaderLeaving {
		return v
	}
	return store.Verdict{ETag: v.ETag, State: store.ReaderApplying, Facts: store.ReaderFacts{
		Kind:    v.Facts.Kind,
		Group:   v.Facts.Group,
		NoTrial: v.Facts.NoTrial,
		Stable:  v.Facts.Stable,
		Waiting: store.WaitProgress,
	}}
}

// setUntriedReason sets Ready's reason and message while content is untried. After a rejection, the reason stays
// ContentRejected until a retry has passed its trial.
func (d *ownTrialDecider) setUntriedReason(plan *Plan) {
	attempt := d.attempt
	status := &plan.Members[0].Memory
	hasFailed := attempt != nil && attempt.Failure != ""
	// An attempt's failure is shown unless the workloads are being updated, or a real rollout has taken over.
	showsFailure := hasFailed && !workloadsGetCandidate(status.Phase) && !d.isInRollout()
	switch {
	case showsFailure && attempt.RejectedTime == nil:
		// A retry is running: it has cleared RejectedTime, and kept Failure.
		plan.Reason = v1.ReasonContentRejected
		plan.Message = fmt.Sprintf("The export tries the new content again, after %s. %s", attempt.Failure, plan.Message)
	case showsFailure && plan.Reason != v1.ReasonWorkloadFailing:
		// The last attempt has failed, and no retry runs. If the workloads fail on the old content too, Ready
		// reports that instead.
		plan.Reason = v1.ReasonContentRejected
		plan.Message = "The content after an edit or a takeover failed, so the pods stay on the old content. Correct the keys or the export."
		if status.Failure == "" { // Otherwise a note names it.
			plan.Message += fmt.Sprintf(" In the last attempt, %s.", attempt.Failure)
		}
		if withdrawal := d.lastWithdrawal(); withdrawal.Next() == retry.Schedule {
			plan.Message += fmt.Sprintf(" The next try is due at %s.", withdrawal.DueTime().UTC().Format(time.RFC3339))
		}
	case plan.Reason == "":
		plan.Reason = v1.ReasonProgressing
		plan.Message = "The pods keep the old content until the new content can be tried."
	case attempt != nil && attempt.ID == status.ID:
		// An attempt is running. Decide's message describes it like a rollout, so explain why there is none.
		plan.Notes = slices.Insert(plan.Notes, 0, "This content comes from an edit or a takeover, so the export tests it without a rollout.")
	}
}
