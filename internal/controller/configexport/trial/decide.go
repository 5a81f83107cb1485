package trial

import (
	"fmt"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Decide returns a group's next step. It chooses between the offers of an edit and of the channel, and decides on
// that offer.
func Decide(in *Input) Plan {
	g := decodeGroup(in)
	own := g.nextOwnTrial()
	if g.mayTryEdit() && own.RejectedTime == nil {
		d := g.decide(g.editOffer(own), own)
		// A rollout needn't wait for an edit that can't continue.
		holdsUpRollout := d.isBlocked() && g.isInRollout()
		if !holdsUpRollout {
			return d.plan
		}
	}
	return g.decide(g.channelOffer(), own).plan
}

// group is the decoded input. Nothing changes it after decodeGroup.
type group struct {
	in      *Input
	now     time.Time
	exports []*decodedExport
	// recorded is the state that the last decision left.
	recorded *groupState
	// wantedHash identifies in.Wanted, or is "" without it.
	wantedHash string
	// trialPods and requireTrial are the strictest of all exports' settings.
	trialPods    int
	requireTrial bool
	// monitored lists the workloads that give a verdict.
	monitored []*Workload
}

// decodedExport is an export with its decoded status.
type decodedExport struct {
	*Export
	recorded record
	// wanted is its entry of Input.Wanted, or nil.
	wanted *Content
}

func decodeGroup(in *Input) *group {
	g := &group{in: in, now: in.Now, wantedHash: in.wantedHash()}
	for i := range in.Exports {
		e := &decodedExport{Export: &in.Exports[i], recorded: decode(&in.Exports[i].Status)}
		if in.Wanted != nil {
			e.wanted = &in.Wanted[i]
		}
		wantedHasChanged := e.wanted != nil && e.recorded.wantedHash != "" && e.recorded.wantedHash != g.wantedHash
		if wantedHasChanged {
			e.recorded.expireResults(int64(e.Reply.Channel.Rollout))
		}
		g.exports = append(g.exports, e)
		g.trialPods = max(g.trialPods, e.TrialPods)
		g.requireTrial = g.requireTrial || e.RequireTrial
	}
	g.recorded = newestState(g.exports)
	for i := range in.Workloads {
		if w := &in.Workloads[i]; w.GivesVerdict() {
			g.monitored = append(g.monitored, w)
		}
	}
	return g
}

// newestState returns the state with the highest ID. Among equals, it prefers a rejection, and then the first
// export. The exports' copies differ if the operator died between their writes, or if the group has grown.
func newestState(exports []*decodedExport) *groupState {
	best := &exports[0].recorded.groupState
	for _, e := range exports {
		other := &e.recorded.groupState
		isSameCandidate := other.candidate.id == best.candidate.id
		addsRejection := isSameCandidate && other.phase == phaseRejected && best.phase != phaseRejected
		if other.candidate.id > best.candidate.id || addsRejection {
			best = other
		}
	}
	return best
}

// allowsTrial reports whether w can have extra pods (NoTrial gives the reason if not), and the group wants any.
func (g *group) allowsTrial(w *Workload) bool { return w.NoTrial == "" && g.trialPods > 0 }

// decider holds the working state of the decision on one offer.
type decider struct {
	*group
	offer offer
	// changed lists the exports whose content the candidate changes. affected lists their monitored workloads,
	// while the candidate is offered.
	changed  []*decodedExport
	affected []*Workload
	// healthOnStable holds the health of each monitored workload on the stable content. It is nil until evaluateStable
	// runs, and stays nil if the workloads don't have that content.
	healthOnStable map[*Workload]stableHealth

	// state is the group's next state.
	state groupState
	// verdict is the group's judgment of the offer, from which verdictOf makes each export's report.
	verdict store.Verdict
	plan    Plan
}

func (g *group) newDecider(o offer) *decider {
	d := &decider{group: g, offer: o, state: g.recorded.clone(), verdict: store.Verdict{State: store.ReaderApplying}}
	for _, e := range g.exports {
		if o.changes(e) {
			d.changed = append(d.changed, e)
		}
	}
	for _, w := range g.monitored {
		getsChange := slices.ContainsFunc(d.changed, func(e *decodedExport) bool { return e.hasWorkload(w) })
		if getsChange && o.hasCandidate() {
			d.affected = append(d.affected, w)
		}
	}
	return d
}

// decide makes the plan for an offer. own is the result of nextOwnTrial.
func (g *group) decide(o offer, own *v1.ExportOwnTrial) *decider {
	d := g.newDecider(o)
	d.state.own = own.DeepCopy()
	d.followOffer()
	d.recordMissingKey()
	// The first matching case wins: a rejection stands while its candidate is offered, even if no workload is
	// affected any more.
	switch {
	case d.hasRejectedCandidate():
		d.repeatRejection()
	case len(d.affected) == 0:
		d.decideWithoutCandidate()
	case d.invalidContent() != "":
		d.rejectCandidate(failure{reason: store.ReasonCheck, text: d.invalidContent()}, store.CauseEvidence)
	case d.state.phase.sharesCandidate():
		d.decideUpdate()
	default:
		d.decideTrial()
	}
	d.planRetainedPods()
	if g.hasUntriedContent() {
		d.recordOwnTrial()
		d.reportUntried()
	}
	d.addNotes()
	d.plan.Busy = d.plan.Busy || d.needsFrequentDecisions()
	for _, e := range g.exports {
		d.plan.Exports = append(d.plan.Exports,
			ExportPlan{Status: d.nextStatusOf(e), Verdict: d.verdictOf(e), Changed: o.changes(e)})
	}
	return d
}

// nextStatusOf returns an export's next status.rollout.
func (d *decider) nextStatusOf(e *decodedExport) v1.ExportRolloutStatus {
	next := record{groupState: d.state}
	next.attempt.histories = next.attempt.histories[:min(len(next.attempt.histories), maxHistories)]
	getsCandidate := next.phase.sharesCandidate() && d.offer.changes(e)
	if !getsCandidate && !e.recorded.podsMayRunCandidate() {
		next.sharedAt = time.Time{} // This export's object has nothing to roll back.
	}
	switch {
	case next.candidate.id == 0 || !d.offer.isRunning():
		// Keep no digest after the rollout. The store's keys may be marked sensitive later, and an unkeyed
		// digest would let anyone who reads the status confirm a guess of their values.
	case d.offer.hasCandidate():
		next.digest = d.offer.contents[e.Name].Digest
	default:
		next.digest = e.recorded.digest
	}
	if next.own != nil || next.rejection.failure.exists() {
		next.wantedHash = d.wantedHash // These results expire when the wanted content changes.
	}
	return next.encode()
}

// needsFrequentDecisions reports whether something is in progress that needs another decision within seconds.
func (d *decider) needsFrequentDecisions() bool {
	return d.state.outage.stage == outageSuspected || d.offer.isRunning() || d.state.podsMayRunCandidate()
}

// invalidContent says why an export's object can't hold the candidate, or is "".
func (d *decider) invalidContent() string {
	for _, e := range d.changed {
		problem := d.offer.contents[e.Name].Invalid
		if problem != "" {
			return problem
		}
	}
	return ""
}

// criteriaFor returns the parameters for classifying w's pods.
func (d *decider) criteriaFor(w *Workload) podCriteria {
	return podCriteria{now: d.now, timeout: d.offer.timeout, baselineExits: d.state.baselineExits.forWorkload(w)}
}

// hasRejectedCandidate reports whether the group has rejected the candidate that is offered.
func (d *decider) hasRejectedCandidate() bool {
	return d.offer.hasCandidate() && d.state.phase == phaseRejected
}

// rejectCandidate records and reports a rejection, and ends the trials.
func (d *decider) rejectCandidate(f failure, cause store.WithdrawalCause) {
	d.state.reject(f, cause, d.in.setupHash())
	d.plan.Trials = nil
	d.repeatRejection()
}

// repeatRejection reports the recorded rejection, and continues the rollback.
func (d *decider) repeatRejection() {
	rejected := &d.state.rejection
	d.verdict = store.Verdict{State: store.ReaderRejected, Reason: rejected.failure.reason}
	d.verdict.Facts.Cause = rejected.cause
	d.verdict.Facts.Trial = rejected.inTrial
	d.planRollback()
	d.setReady(v1.ReasonProgressing, "The export waits for the channel to withdraw the candidate.")
}

// reportWaiting reports to the channel that there is no verdict yet, and sets the Ready condition. WaitPods only delays
// the end of the channel's bake, and WaitProgress restarts it. WaitRoom restarts it too, and shows the user that the
// candidate is blocked. WaitRoom means any wait that needs the user's attention, not only a lack of capacity.
func (d *decider) reportWaiting(kind store.ReaderWait, format string, args ...any) {
	d.verdict.State = store.ReaderApplying
	d.verdict.Facts.Waiting = kind
	d.setReady(v1.ReasonProgressing, format, args...)
	if kind == store.WaitRoom {
		d.plan.Reason = v1.ReasonCandidateBlocked
	}
}

func (d *decider) setReady(reason, format string, args ...any) {
	d.plan.Reason = reason
	d.plan.Message = fmt.Sprintf(format, args...)
}
