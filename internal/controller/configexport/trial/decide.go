package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Input is everything that a decision depends on.
type Input struct {
	// Export distinguishes the trials of different exports.
	Export    string
	TrialPods int
	Workloads []Workload
	// Trials has the existing trials by name.
	Trials map[string]Trial
	// Memory is the status that the last decision recorded.
	Memory v1.ExportRolloutStatus
	// Document is the channel's reply to the last report. Its bytes are not used.
	Document store.Document
	// Stable and Candidate are digests of the export's content. Stable is empty if the stable
	// release can't be exported. Invalid says why the candidate can't.
	Stable, Candidate, Invalid string
	// Delivered is the digest of the shared object, once all workloads were restarted for it.
	Delivered string
	Now       time.Time
}

// Plan is the next step. Write the shared object, record Memory, and then do the rest.
type Plan struct {
	// Share is set if the shared object should hold the candidate instead of the stable content.
	Share  bool
	Memory v1.ExportRolloutStatus
	// Verdict is the next report.
	Verdict store.Verdict
	// Trials maps the name of each trial that should exist to its Deployment. All others must go.
	Trials map[string]string
	// Stuck names the unready pods of StatefulSets that block a rescue or the return to the stable content. Delete them.
	Stuck []string
	// Reason and Message are for the condition Ready. Reason is empty at rest. Notes always apply.
	Reason, Message string
	Notes           []string
}

type decider struct {
	*Input
	Plan
	// m is Plan.Memory.
	m      *v1.ExportRolloutStatus
	advice store.ChannelAdvice
	// judges are the workloads that give a verdict, and tried those of them that allow a trial.
	judges, tried []*Workload
	// failure is why a workload fails on the stable content.
	failure fault
}

func newDecider(in *Input) *decider {
	d := &decider{Input: in, advice: in.Document.Channel, Plan: Plan{Memory: *in.Memory.DeepCopy()}}
	d.m = &d.Plan.Memory
	for i := range in.Workloads {
		w := &in.Workloads[i]
		switch {
		case !w.Judges():
			d.note("%s gives no verdict, because %s.", w, cmp.Or(w.NoVerdict, "it has no replicas"))
			continue
		case w.NoTrial != "" || in.TrialPods == 0:
			d.note("%s gets changes without a trial, because %s.", w, cmp.Or(w.NoTrial, "trialPods is 0"))
		default:
			d.tried = append(d.tried, w)
		}
		d.judges = append(d.judges, w)
		if w.NoProbe {
			d.note("Warning: %s has no readiness probe, so only a crash rejects a change.", w)
		}
	}
	d.Verdict = store.Verdict{State: store.ReaderApplying, Facts: store.ReaderFacts{Kind: store.KindExport, NoTrial: len(d.tried) == 0}}
	return d
}

// Greeting returns the report of an operator that has no current verdict, as after its restart.
// It needs only TrialPods, Workloads and Memory.
func Greeting(in *Input) store.Verdict {
	v := newDecider(in).Verdict
	v.Facts.Trial = in.Memory.Phase == v1.ExportTrial && !v.Facts.NoTrial
	if in.Memory.FailsOnStable {
		v.Facts.Stable = store.StableFailed
	}
	return v
}

// Decide returns the next step:
//
//  1. Without a candidate, or after its rejection, keep the workloads on the stable content.
//  2. Run a trial of each Deployment that allows one.
//  3. Once the channel allows it and the trials have held, record that, and then share the candidate.
//  4. Watch the workloads' update.
func Decide(in *Input) Plan {
	d := newDecider(in)
	offered := d.remember()
	d.Verdict.ETag = in.Document.ETag
	switch {
	case len(d.judges) == 0:
		d.Verdict.State, d.m.FailsOnStable = store.ReaderLeaving, false
		d.retreat()
	case !offered:
		d.rest()
	case d.m.Phase == v1.ExportRejected:
		d.reject(fault{store.RejectReason(d.m.Reason), d.m.Failure})
	case in.Invalid != "":
		d.reject(fault{store.ReasonCheck, in.Invalid})
	case shared(d.m.Phase):
		d.watch()
	default:
		d.try()
	}
	if d.m.FailsOnStable {
		d.Verdict.Facts.Stable = store.StableFailed
	}
	if d.m.Failure != "" {
		d.Notes = slices.Insert(d.Notes, 0, fmt.Sprintf("The export rejected release %s: %s.", d.m.Release, d.m.Failure))
	}
	return d.Plan
}

func shared(phase v1.ExportPhase) bool {
	return phase == v1.ExportUpdating || phase == v1.ExportUpdated
}

// remember drops what the memory holds of an earlier candidate, and reports whether there is one now.
func (d *decider) remember() (offered bool) {
	m, id := d.m, int64(d.advice.Rollout)
	if m.Digest == d.Stable && shared(m.Phase) {
		m.SharedTime = nil // The rollout has completed.
	}
	offered = d.Document.Candidate && (d.Invalid != "" || d.Candidate != d.Stable) && len(d.judges) > 0
	ended := !offered || shared(m.Phase) && !d.advice.Last && !d.advice.Rescue
	if id != 0 && id != m.ID || offered && m.Digest != d.Candidate || ended && m.Phase != v1.ExportRejected {
		*m = v1.ExportRolloutStatus{SharedTime: m.SharedTime, FailsOnStable: m.FailsOnStable}
	}
	if offered {
		m.ID, m.Release, m.Digest = id, d.Document.Release, d.Candidate
	} else if id == 0 {
		m.Digest = "" // Its keys may become sensitive.
	}
	return offered
}

// onStable reports whether pods of the current templates start with the stable content.
func (d *decider) onStable() bool {
	return (d.Stable == "" || d.Delivered == d.Stable) && !slices.ContainsFunc(d.judges, func(w *Workload) bool { return w.Stale })
}

// retreat reports whether pods may still run a candidate that isn't stable.
func (d *decider) retreat() (pending bool) {
	if d.m.SharedTime == nil {
		return false
	}
	if !d.onStable() {
		return true
	}
	for _, w := range d.judges {
		for _, p := range w.Pods {
			if !d.mayRunCandidate(&p) {
				continue
			}
			pending = true
			if w.keeps(&p) {
				d.Stuck = append(d.Stuck, p.Name)
			}
		}
	}
	if !pending {
		d.m.SharedTime = nil
	}
	return pending
}

// mayRunCandidate reports whether an outdated pod has started since the workloads got a candidate.
func (d *decider) mayRunCandidate(p *Pod) bool {
	return !p.Current && d.m.SharedTime != nil && !p.Started.Before(d.m.SharedTime.Time)
}

// judgeStable finds out how the current templates do on the stable content.
func (d *decider) judgeStable() {
	if !d.onStable() {
		// A workload that is returning from a rescue still needs one.
		d.m.FailsOnStable = d.m.FailsOnStable && d.m.SharedTime != nil
		return
	}
	working := 0
	for _, w := range d.judges {
		if w.has(func(p *Pod) bool { return p.Current && p.works(d.Now) }) {
			working++
			continue
		}
		for _, p := range w.Pods {
			if f := p.fault(d.Now, d.advice.Timeout); (p.Current || w.keeps(&p) && !d.mayRunCandidate(&p)) && f.text != "" && d.failure.text == "" {
				d.failure = fault{f.reason, fmt.Sprintf("%s fails on the stable content: %s", w, f.text)}
			}
		}
	}
	d.m.FailsOnStable = d.failure.text != ""
	if working == len(d.judges) {
		d.Verdict.Facts.Stable = store.StableWorked
	}
}

func (d *decider) rest() {
	d.judgeStable()
	outdated := func(w *Workload) bool { return w.has(func(p *Pod) bool { return !p.Current }) }
	switch returning := d.retreat(); {
	case d.failure.text != "":
		d.Verdict.State, d.Verdict.Reason = store.ReaderRejected, d.failure.reason
		d.say(v1.ReasonWorkloadFailing, "%s. Correct its template or the keys.", d.failure.text)
	case returning:
		d.say(v1.ReasonProgressing, "The workloads are returning to the stable content.")
	case d.Verdict.Facts.Stable == store.StableWorked && !slices.ContainsFunc(d.judges, outdated):
		d.Verdict.State = store.ReaderAccepted
	}
}

// reject records a rejection. If the workloads have the candidate, the next decision takes it away.
func (d *decider) reject(f fault) {
	d.m.Phase, d.m.Reason, d.m.Failure, d.m.Excused, d.m.Progress = v1.ExportRejected, string(f.reason), f.text, nil, nil
	d.Verdict.State, d.Verdict.Reason, d.Verdict.Facts.Stable = store.ReaderRejected, f.reason, store.StableWorked
	d.Verdict.Facts.Waiting, d.Verdict.Facts.Pods = "", ""
	d.Plan.Trials = nil
	d.retreat()
	d.say(v1.ReasonProgressing, "The export waits for the channel to withdraw the candidate.")
}

// share records that the workloads get the candidate. The next decision gives it to them.
func (d *decider) share() {
	d.m.Phase, d.m.Excused, d.m.SharedTime = v1.ExportUpdating, nil, cmp.Or(d.m.SharedTime, d.time())
	d.Verdict.Facts.Trial, d.Verdict.Facts.Pods = false, ""
	d.wait(store.WaitProgress, "The workloads are getting release %s.", d.m.Release)
}

// time returns Now as the status stores it.
func (d *decider) time() *metav1.Time { return &metav1.Time{Time: d.Now.Truncate(time.Second)} }

// wait gives no verdict, and suspends the leader's timeout.
func (d *decider) wait(kind store.ReaderWait, format string, args ...any) {
	d.Verdict.State, d.Verdict.Facts.Waiting = store.ReaderApplying, kind
	d.say(v1.ReasonProgressing, format, args...)
	if kind == store.WaitRoom {
		d.Reason = v1.ReasonCandidateBlocked
	}
}

func (d *decider) say(reason, format string, args ...any) {
	d.Reason, d.Message = reason, fmt.Sprintf(format, args...)
}

func (d *decider) note(format string, args ...any) {
	d.Notes = append(d.Notes, fmt.Sprintf(format, args...))
}
