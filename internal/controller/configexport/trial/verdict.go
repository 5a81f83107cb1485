package trial

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// outcome sums up one trial.
type outcome struct {
	fault   fault
	blocked string
	ready   []string
	// started is the first start of a pod. held is how long all have been ready, or 0.
	started time.Time
	held    time.Duration
}

func (d *decider) outcome(t Trial) outcome {
	o, since := outcome{blocked: t.Blocked, started: d.Now}, time.Time{}
	for _, p := range t.Pods {
		o.fault = cmp.Or(o.fault, p.fault(d.Now, d.advice.Timeout))
		if p.Ready {
			o.ready = append(o.ready, p.Name)
		} else if p.Blocked != "" {
			o.blocked = fmt.Sprintf("pod %s %s", p.Name, p.Blocked)
		}
		if p.Since.After(since) {
			since = p.Since
		}
		if p.Started.Before(o.started) {
			o.started = p.Started
		}
	}
	if len(o.ready) >= d.TrialPods {
		// Kubernetes cuts times to whole seconds.
		o.blocked, o.held = "", max(d.Now.Sub(since)-time.Second, time.Nanosecond)
	}
	return o
}

// try runs the trials, and shares the candidate once they have held.
func (d *decider) try() {
	d.judgeStable()
	d.m.Phase, d.Verdict.Facts.Trial = v1.ExportTrial, len(d.tried) > 0
	if returning := d.retreat(); returning && d.failure.text == "" || d.Stable != "" && d.Delivered != d.Stable {
		d.wait(store.WaitProgress, "The workloads get the stable content before release %s.", d.m.Release)
		return
	}
	ready, held, done := d.judgeTrials()
	if done {
		return
	}
	slices.Sort(ready)
	d.Verdict.Facts.Pods = store.JoinPods(ready)
	switch rescue := d.advice.Rescue && d.m.FailsOnStable; {
	case held == 0:
		d.wait(store.WaitProgress, "The trial of release %s waits for its pods to be ready.", d.m.Release)
	case d.advice.Last && held >= d.advice.Bake || rescue && held >= store.RescueHold:
		d.share()
	case len(d.tried) == 0:
		d.wait(store.WaitProgress, "The workloads get release %s in the rollout's last step.", d.m.Release)
	default:
		d.Verdict.State = store.ReaderAccepted
		d.say(v1.ReasonProgressing, "Release %s is on trial in %s.", d.m.Release, strings.Join(ready[:min(len(ready), 10)], ", "))
	}
}

// judgeTrials returns the ready trial pods, and how long all have been ready. It is done if
// it has rejected the candidate, or found that there can be no verdict yet.
func (d *decider) judgeTrials() (ready []string, held time.Duration, done bool) {
	d.Plan.Trials, held = map[string]string{}, time.Duration(1<<63-1)
	var excused []string
	retry := false
	for _, w := range d.tried {
		name := nameOf(w.Name, d.Export, d.m.ID, d.Candidate, d.m.Retries, d.TrialPods, w.Template)
		o := d.outcome(d.Input.Trials[name])
		d.Plan.Trials[name], ready, held = w.Name, append(ready, o.ready...), min(held, o.held)
		// A pod that starts together with the trial's may be about to fail like it.
		proven := w.has(func(p *Pod) bool {
			return p.Current && (p.steady(d.Now) || p.works(d.Now) && p.Since.Before(o.started))
		})
		switch {
		case o.fault.text != "" && proven && !slices.Contains(d.m.Excused, name):
			d.reject(fault{o.fault.reason, "trial " + o.fault.text})
			return nil, 0, true
		case o.fault.text != "" && (proven || o.held >= store.RescueHold):
			retry = true // The cause may have been common to all pods, and has passed.
		case o.fault.text != "":
			excused, done = append(excused, name), true
			d.wait(store.WaitRoom, "Trial %s. That is no verdict on release %s, because no pod of the current template of %s works on the stable content.",
				o.fault.text, d.m.Release, w)
		case o.blocked != "":
			done = true
			d.wait(store.WaitRoom, "The trial of release %s can't run: %s. Remove that cause, or set spec.rollout.trialPods to 0.", d.m.Release, o.blocked)
		case o.held >= store.RescueHold && !w.has(func(p *Pod) bool { return p.Current && p.works(d.Now) }) &&
			w.has(func(p *Pod) bool {
				return p.Current && p.Blocked == "" && p.Since.Sub(o.started) <= o.held-store.RescueHold
			}):
			d.m.FailsOnStable = true // One of its pods has had 30 s more than the trial needed.
		}
	}
	d.m.Excused = excused
	if retry {
		d.m.Retries, d.m.Excused, d.Plan.Trials = d.m.Retries+1, nil, nil
		d.wait(store.WaitProgress, "The trial of release %s starts again.", d.m.Release)
	}
	return ready, held, done || retry
}

// watch judges the workloads' update.
func (d *decider) watch() {
	d.Share, d.Verdict.Facts.Stable = true, store.StableWorked
	if d.Delivered != d.Candidate {
		d.wait(store.WaitProgress, "The workloads are getting release %s.", d.m.Release)
		return
	}
	var ready, templates []string
	wanted, complete, blocked := 0, true, ""
	for _, w := range d.judges {
		o := d.update(w)
		if o.fault.text != "" {
			d.reject(o.fault)
			return
		}
		ready, templates, wanted = append(ready, o.ready...), append(templates, w.Template), wanted+w.Replicas
		if len(o.ready) < w.Replicas || w.has(func(p *Pod) bool { return !p.Current }) {
			complete, blocked = false, cmp.Or(blocked, o.blocked)
		}
	}
	d.Verdict.Facts.Pods = store.JoinPods(ready)
	switch last, count := d.m.Progress, int32(len(ready)); {
	case complete || d.m.Phase == v1.ExportUpdated:
		d.m.Phase, d.m.Progress, d.Verdict.State = v1.ExportUpdated, nil, store.ReaderAccepted
		d.say(v1.ReasonProgressing, "The workloads run release %s, which isn't stable yet.", d.m.Release)
		return
	case blocked != "":
		d.m.Progress = nil
		d.wait(store.WaitRoom, "The update to release %s can't go on: %s.", d.m.Release, blocked)
		return
	case last == nil || last.Templates != hash(templates) || count > last.Ready:
		d.m.Progress = &v1.ExportProgress{Templates: hash(templates), Ready: count, Time: *d.time()}
	case d.Now.Sub(last.Time.Time) > d.advice.Timeout && d.unready() == "":
		d.wait(store.WaitRoom, "The update to release %s makes no progress, but no new pod has failed yet. An old pod may be unready, or slow to stop.", d.m.Release)
		return
	case d.Now.Sub(last.Time.Time) > d.advice.Timeout:
		d.reject(fault{store.ReasonProbe, fmt.Sprintf("the update made no progress for %v, with %d of %d new pods ready; pod %s isn't", d.advice.Timeout, count, wanted, d.unready())})
		return
	}
	d.wait(store.WaitProgress, "The workloads are getting release %s: %d of %d new pods are ready.", d.m.Release, d.m.Progress.Ready, wanted)
}

// update sums up a workload's new pods. It has a fault if more of them fail than the policy tolerates.
func (d *decider) update(w *Workload) outcome {
	o, tolerated := outcome{blocked: w.Blocked}, w.Replicas*d.advice.TolerancePercent/100
	for _, p := range w.Pods {
		if !p.Current {
			if d.m.FailsOnStable && w.keeps(&p) {
				d.Stuck = append(d.Stuck, p.Name)
			}
			continue
		}
		if w.Unstamped && d.m.SharedTime != nil && p.Started.Before(d.m.SharedTime.Time) { // No update will replace this pod.
			return outcome{fault: fault{store.ReasonAction, fmt.Sprintf("%s was rolled back, so pod %s never got the change", w, p.Name)}}
		}
		// The timeout applies to the whole update, not to each pod.
		if f := p.fault(d.Now, d.advice.Timeout); f.text != "" && (p.Crash != "" || p.WasReady) {
			tolerated--
			if tolerated < 0 {
				return outcome{fault: f}
			}
		}
		if p.Ready {
			o.ready = append(o.ready, p.Name)
		} else if p.Blocked != "" {
			o.blocked = fmt.Sprintf("pod %s %s", p.Name, p.Blocked)
		}
	}
	return o
}

// unready names a new pod that has had the timeout to get ready and isn't, or returns "".
func (d *decider) unready() string {
	for _, w := range d.judges {
		if i := slices.IndexFunc(w.Pods, func(p Pod) bool { return p.Current && !p.Ready && d.Now.Sub(p.Since) >= d.advice.Timeout }); i >= 0 {
			return w.Pods[i].Name
		}
	}
	return ""
}
