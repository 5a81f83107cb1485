package trial

import (
	"fmt"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

type decider struct {
	in  *Input
	now time.Time
	// trialPods and requireTrial are the strictest of all members' settings.
	trialPods    int
	requireTrial bool
	// release is the candidate that the channel offers, or "".
	release string
	advice  store.ChannelAdvice
	// judges are the workloads that give a verdict, and affected those of them that the candidate changes.
	judges, affected []*Workload
	// stable is how each judge does on the stable content. It is empty if they don't have that content.
	stable map[*Workload]baseline

	// memory and verdict are the group's.
	memory  v1.ExportRolloutStatus
	verdict store.Verdict
	plan    Plan
}

func newDecider(in *Input) *decider {
	d := &decider{in: in, now: in.Now, memory: groupMemory(in.Members), verdict: store.Verdict{State: store.ReaderApplying}}
	for i := range in.Members {
		d.trialPods = max(d.trialPods, in.Members[i].TrialPods)
		d.requireTrial = d.requireTrial || in.Members[i].RequireTrial
	}
	for i := range in.Workloads {
		if w := &in.Workloads[i]; w.Judges() {
			d.judges = append(d.judges, w)
		}
	}
	return d
}

// Decide returns the next step:
//
//  1. Without a candidate, or after its rejection, keep the workloads on the stable content.
//  2. Run a trial of each Deployment that allows one, and compare it with the Deployment's own pods.
//  3. Once the channel allows it and the trials have held, record that, and then share the candidate.
//  4. Watch the workloads' update.
func Decide(in *Input) Plan {
	d := newDecider(in)
	d.readOffer()
	d.refreshMemory()
	switch {
	case d.release != "" && d.memory.Phase == v1.ExportRejected:
		d.repeatRejection()
	case len(d.affected) == 0:
		d.rest()
	case d.invalidContent() != "":
		d.reject(fault{store.ReasonCheck, d.invalidContent()}, store.CauseEvidence)
	case isShared(d.memory.Phase):
		d.watch()
	default:
		d.try()
	}
	d.planKeptPods()
	d.plan.Notes = d.notes()
	confirmsFailure := d.memory.FailingTime != nil && !d.memory.FailsOnStable
	d.plan.Busy = d.plan.Busy || confirmsFailure || d.advice.Rollout != 0 || d.memory.SharedTime != nil
	for i := range in.Members {
		m := &in.Members[i]
		d.plan.Members = append(d.plan.Members, MemberPlan{Memory: d.memoryOf(m), Verdict: d.verdictOf(m), Changed: m.changes()})
	}
	return d.plan
}

// readOffer sums up the channel's replies. What it offers one member, it offers the group.
func (d *decider) readOffer() {
	members := d.in.Members
	first := slices.IndexFunc(members, func(m Member) bool { return m.Document.Candidate })
	d.advice = members[max(first, 0)].Document.Channel
	if first < 0 || !d.anyMember((*Member).changes) {
		return
	}
	d.release = members[first].Document.Release
	for i := range members {
		if advice := &members[i].Document.Channel; advice.Rollout == d.advice.Rollout {
			d.advice.Last = d.advice.Last || advice.Last
			d.advice.Rescue = d.advice.Rescue || advice.Rescue
			d.advice.NeedsTrial = d.advice.NeedsTrial || advice.NeedsTrial
		}
	}
	for _, w := range d.judges {
		if d.anyMember(func(m *Member) bool { return m.changes() && m.restarts(w) }) {
			d.affected = append(d.affected, w)
		}
	}
}

func (m *Member) restarts(w *Workload) bool {
	_, linked := w.Links[m.Name]
	return linked
}

func (d *decider) anyMember(match func(*Member) bool) bool {
	for i := range d.in.Members {
		if match(&d.in.Members[i]) {
			return true
		}
	}
	return false
}

func (d *decider) allowsTrial(w *Workload) bool { return w.NoTrial == "" && d.trialPods > 0 }

// invalidContent says why a member's object can't hold the candidate, or is "".
func (d *decider) invalidContent() string {
	for i := range d.in.Members {
		if why := d.in.Members[i].Invalid; why != "" {
			return why
		}
	}
	return ""
}

func (d *decider) standardFor(w *Workload) standard {
	return standard{now: d.now, timeout: d.advice.Timeout, habits: habits(d.memory.Habits).of(w)}
}

// rest reports how the workloads do on the stable content.
func (d *decider) rest() {
	d.judgeStable()
	d.refreshHabits()
	d.planReturn()
	failure := d.stableFailure(d.judges)
	updating := slices.ContainsFunc(d.judges, func(w *Workload) bool { return w.hasOutdatedPod(d.now) })
	switch {
	case len(d.judges) == 0:
	case failure.exists():
		d.verdict.State = store.ReaderRejected
		d.verdict.Reason = failure.reason
		d.say(v1.ReasonWorkloadFailing, "%s. Correct its template or the keys.", failure.text)
	case d.memory.SharedTime != nil:
		d.say(v1.ReasonProgressing, "The workloads are returning to the stable content.%s", d.returnObstacle())
	case d.memory.FailsOnStable:
		d.say(v1.ReasonWorkloadFailing, "The workloads failed on the stable content, and their pods don't work yet. See why with kubectl describe pod.")
	case d.verdict.Facts.Stable == store.StableWorked && !updating:
		d.verdict.State = store.ReaderAccepted
	}
	if d.plan.Reason == "" {
		d.warnOfNoReadyPod()
	}
	d.recordSetupChange()
}

// recordSetupChange asks for a retry once the workloads work with another setup than at the rejection.
// By then, keys that were committed with the new template have replaced the rejected ones.
func (d *decider) recordSetupChange() {
	m := &d.memory
	differs := m.RejectedSetup != "" && m.RejectedSetup != d.in.setup()
	justStarted := func(w *Workload) bool { return d.now.Sub(d.stable[w].workingSince) < holdTime }
	accepted := d.verdict.State == store.ReaderAccepted
	m.SetupChanged = differs && accepted && !slices.ContainsFunc(d.judges, justStarted)
	if differs && accepted && !m.SetupChanged {
		d.plan.Busy = true
	}
}

// warnOfNoReadyPod keeps a workload from being Synced while an obstacle, or a habit of crashing, leaves it
// without a ready pod. That is no verdict on the stable content.
func (d *decider) warnOfNoReadyPod() {
	for _, w := range d.judges {
		if w.hasReadyPod() {
			continue
		}
		if obstacle := w.obstacle(d.now); obstacle.exists() {
			d.say(v1.ReasonProgressing, "%s has no ready pod: %s. Remove that cause.", w, obstacle.Text)
			return
		}
		for _, p := range d.stablePods(w) {
			if crash := p.lastingCrash(d.now); crash != nil {
				d.say(v1.ReasonWorkloadFailing, "%s has no ready pod, and %s. See why with kubectl logs.", w, p.exitFault(crash).text)
				return
			}
		}
	}
}

// reject records a rejection. If the workloads have the candidate, the next decision takes it away.
func (d *decider) reject(f fault, cause store.WithdrawalCause) {
	m := &d.memory
	if m.FailsOnStable && isShared(m.Phase) {
		m.RescueFailed = true
	}
	d.forgetAttempt()
	m.Phase = v1.ExportRejected
	m.Reason = string(f.reason)
	m.Failure = f.text
	m.Cause = string(cause)
	m.RejectedSetup = d.in.setup()
	d.plan.Trials = nil
	d.repeatRejection()
}

func (d *decider) repeatRejection() {
	m := &d.memory
	d.verdict = store.Verdict{State: store.ReaderRejected, Reason: store.RejectReason(m.Reason)}
	d.verdict.Facts.Cause = store.WithdrawalCause(m.Cause)
	d.verdict.Facts.Trial = m.FailedInTrial
	d.planReturn()
	d.say(v1.ReasonProgressing, "The export waits for the channel to withdraw the candidate.")
}

// wait gives no verdict. Any kind but WaitPods restarts the leader's bake.
func (d *decider) wait(kind store.ReaderWait, format string, args ...any) {
	d.verdict.State = store.ReaderApplying
	d.verdict.Facts.Waiting = kind
	d.say(v1.ReasonProgressing, format, args...)
	if kind == store.WaitRoom {
		d.plan.Reason = v1.ReasonCandidateBlocked
	}
}

func (d *decider) say(reason, format string, args ...any) {
	d.plan.Reason = reason
	d.plan.Message = fmt.Sprintf(format, args...)
}
