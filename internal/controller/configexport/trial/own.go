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
// ConfigMap or Secret. So the group offers that wanted content to itself, which the API calls an own trial.
// Meanwhile, Export.Stable is the old content.
//
// The phases are the same as for any candidate. This file does the work that the channel does in a rollout: it makes
// the offer, times the last bake, and retries after a rejection.

// isUntried reports whether an export's wanted content differs from the content that it treats as stable.
func (e *decodedExport) isUntried() bool { return e.wanted != nil && e.wanted.Digest != e.Stable }

func (g *group) hasUntriedContent() bool {
	return slices.ContainsFunc(g.exports, (*decodedExport).isUntried)
}

// hasExportableEdit reports whether there is untried content, and all of it can be exported.
func (g *group) hasExportableEdit() bool {
	cantBeExported := func(e *decodedExport) bool { return e.isUntried() && e.wanted.Digest == "" }
	return g.hasUntriedContent() && !slices.ContainsFunc(g.exports, cantBeExported)
}

// mayTryEdit reports whether the own trial may run. It needs the channel's policy, and a monitored workload that would
// get the edit. A rollout takes precedence, since its candidate includes the edit, unless the own trial is already
// updating the workloads.
func (g *group) mayTryEdit() bool {
	if !g.hasExportableEdit() || g.policyReply().Channel.Level == 0 {
		return false
	}
	hasWorkload := slices.ContainsFunc(g.exports, func(e *decodedExport) bool {
		return e.isUntried() && slices.ContainsFunc(g.monitored, e.hasWorkload)
	})
	isUpdating := g.recorded.isOwn() && g.recorded.phase.sharesCandidate()
	return hasWorkload && (isUpdating || !g.isInRollout())
}

// policyReply returns the first reply that has the channel's policy, or the zero value. Each real reply has a
// feature level, so a Level of 0 means that the policy is unknown.
func (g *group) policyReply() *store.Document {
	for _, e := range g.exports {
		if e.Reply.Channel.Level > 0 {
			return &e.Reply
		}
	}
	return &store.Document{}
}

// isInRollout reports whether the channel's running rollout offers the group its candidate, or has done so.
func (g *group) isInRollout() bool {
	id := int64(g.policyReply().Channel.Rollout)
	return slices.ContainsFunc(g.exports, (*decodedExport).gotCandidate) || (id != 0 && id == g.recorded.candidate.id)
}

// nextOwnTrial returns the attempt that this decision works with: the first, the recorded one, or its retry. It is
// nil without an exportable edit, and until mayTryEdit first holds.
func (g *group) nextOwnTrial() *v1.ExportOwnTrial {
	if !g.hasExportableEdit() {
		return nil
	}
	var own *v1.ExportOwnTrial
	for _, e := range g.exports {
		own = cmp.Or(own, e.recorded.own.DeepCopy())
	}
	// Each outage gets its own retries.
	if own != nil && !g.recorded.outage.isConfirmed() {
		own.TriedInOutage = false
		own.OutageRetries = 0
	}
	switch {
	case !g.mayTryEdit():
		// No attempt begins.
	case own == nil:
		// The ID doubles as the attempt's start time, which editOffer reads.
		own = &v1.ExportOwnTrial{ID: g.now.UnixMilli(), Release: g.policyReply().Release}
	case own.RejectedTime != nil:
		g.retryIfDue(own)
	}
	return own
}

// retryIfDue turns a rejected attempt into a new one, if the retry policy grants that for an outage or for a changed
// setup, or if its scheduled time has come.
func (g *group) retryIfDue(own *v1.ExportOwnTrial) {
	withdrawal := g.withdrawalOf(own)
	// A scheduled retry may have to wait for the rollback. If the workloads already failed before the attempt, the
	// rollback won't heal them, so it doesn't wait.
	awaitsRollback := g.recorded.podsMayRunCandidate() && !own.TriedInOutage && withdrawal.NeedsRecovery(g.now)
	isDue := !awaitsRollback && !g.now.Before(withdrawal.DueTime())
	trigger := withdrawal.Next()
	switch {
	case trigger == retry.Outage:
		own.OutageRetries++
	case trigger == retry.NewTemplate, trigger == retry.Schedule && isDue:
		own.Retries++
	default:
		return
	}
	own.ID = g.now.UnixMilli()
	own.RejectedTime = nil
}

// withdrawalOf describes a rejected attempt for the retry policy.
func (g *group) withdrawalOf(own *v1.ExportOwnTrial) *retry.Withdrawal {
	return &retry.Withdrawal{
		Cause:         store.WithdrawalCause(own.Cause),
		Time:          own.RejectedTime.Time,
		Retries:       own.Retries,
		Limit:         retry.DefaultLimit, // The store doesn't have the ConfigChannel's spec.retries.
		NewOutage:     g.recorded.outage.isConfirmed() && !own.TriedInOutage,
		WorkloadFails: g.recorded.outage.isConfirmed(),
		OutageRetries: own.OutageRetries,
		NewTemplate:   own.Setup != g.in.setupHash(),
	}
}

// editOffer offers the wanted content. Except in a rescue, the update waits while a rollout may still bring keys
// that belong with the edit.
func (g *group) editOffer(own *v1.ExportOwnTrial) offer {
	advice := &g.policyReply().Channel
	o := offer{
		fromEdit:     true,
		id:           own.ID,
		release:      own.Release,
		contents:     map[string]Content{},
		allowsUpdate: advice.Rollout == 0 && g.now.Sub(time.UnixMilli(own.ID)) >= rolloutGracePeriod,
		allowsRescue: true,
		needsTrial:   own.FailedInTrial,
		policy:       policyOf(advice),
	}
	for _, e := range g.exports {
		o.contents[e.Name] = *e.wanted
	}
	return o
}

// isBlocked reports whether the candidate can't continue without a person.
func (d *decider) isBlocked() bool {
	return d.plan.Reason == v1.ReasonCandidateBlocked || d.withGroupFacts(d.verdict).Facts.Update == store.UpdateBlocked
}

// recordOwnTrial records the attempt's rejection, or the progress of its last bake, which began at AcceptedTime.
func (d *decider) recordOwnTrial() {
	own := d.state.own
	if own == nil {
		return
	}
	if !d.offer.fromEdit {
		own.AcceptedTime = nil // The attempt is suspended. If it resumes, its last bake starts again.
		return
	}
	own.Setup = d.in.setupHash()
	own.TriedInOutage = d.state.outage.isConfirmed()
	switch {
	case d.state.phase == phaseRejected:
		own.RejectedTime = statusTime(d.now)
		own.AcceptedTime = nil
		own.Failure = d.state.rejection.failure.text
		own.Cause = string(d.state.rejection.cause)
		own.FailedInTrial = d.state.rejection.inTrial
	case d.state.phase == phaseUpdated && d.verdict.State == store.ReaderAccepted:
		own.AcceptedTime = cmp.Or(own.AcceptedTime, statusTime(d.now))
		own.Passed = d.now.Sub(own.AcceptedTime.Time) >= d.offer.bake
	case d.withGroupFacts(d.verdict).Facts.Waiting != store.WaitPods:
		// As in the store's leader, a wait for starting pods only delays the bake's end. Anything else restarts it.
		own.AcceptedTime = nil
	}
}

// reportUntried completes the Ready condition while content is untried. After a rejection, the reason stays
// ContentRejected until a retry has passed its trial.
func (d *decider) reportUntried() {
	if d.editAwaitsRollout() {
		d.plan.Message = fmt.Sprintf("The update to release %s waits for %v, and for the end of any rollout of the channel.",
			d.offer.release, rolloutGracePeriod)
	}
	own := d.state.own
	// An attempt's failure is shown unless the workloads are being updated, or a rollout has taken over.
	showsFailure := own != nil && own.Failure != "" && !d.state.phase.sharesCandidate() && !d.isInRollout()
	switch {
	case showsFailure && own.RejectedTime == nil:
		d.setReady(v1.ReasonContentRejected, "The export tries the new content again, after %s. %s",
			own.Failure, d.plan.Message)
	case showsFailure && d.plan.Reason != v1.ReasonWorkloadFailing:
		// No retry runs. If the workloads fail on the old content too, Ready reports that instead.
		d.setReady(v1.ReasonContentRejected, "The content after an edit or a takeover failed, so the pods stay on the old content. Correct the keys or the export.")
		if !d.state.rejection.failure.exists() { // Otherwise a note names it.
			d.plan.Message += fmt.Sprintf(" In the last attempt, %s.", own.Failure)
		}
		withdrawal := d.withdrawalOf(own)
		if withdrawal.Next() == retry.Schedule {
			d.plan.Message += fmt.Sprintf(" The next try is due at %s.", withdrawal.DueTime().UTC().Format(time.RFC3339))
		}
	case d.plan.Reason == "":
		d.setReady(v1.ReasonProgressing, "The pods keep the old content until the new content can be tried.")
	case d.state.isOwn():
		d.plan.Notes = append(d.plan.Notes, "This content comes from an edit or a takeover, so the export tests it without a rollout.")
	}
}

// editAwaitsRollout reports whether an edit has no trial to wait for, and editOffer doesn't allow its update yet.
func (d *decider) editAwaitsRollout() bool {
	if !d.offer.fromEdit || d.offer.allowsUpdate || d.state.phase != phaseTrial {
		return false
	}
	trialPodsWork := d.verdict.State == store.ReaderAccepted
	return d.state.candidate.noTrial || (trialPodsWork && d.policyReply().Channel.Rollout != 0)
}
