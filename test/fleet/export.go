package fleet

import (
	"fmt"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
)

// exporter is the ConfigExport of an app, with its controller.
type exporter struct {
	// shared is the version in the ConfigMap.
	shared     string
	sharedAt   int
	recorded   v1.ExportRolloutStatus
	nextReport client.Verdict
	exchange   poll
}

// trialVersion returns the version in a trial pod's copy, or "" for any other pod.
func (e *exporter) trialVersion(p *pod) string {
	if p.trial == "" {
		return ""
	}
	return newVersion
}

func (a *app) observe() *trial.Input {
	w := a.w
	workload := trial.Workload{Kind: "Deployment", Name: a.name, Replicas: a.replicas, Template: fmt.Sprint(a.image)}
	if a.strategy == statefulSet {
		workload.Kind = "StatefulSet"
	}
	if a.strategy != rollingUpdate {
		workload.NoTrial = "it allows no extra pod"
	}
	in := &trial.Input{Export: a.name, TrialPods: 1, Trials: map[string]trial.Trial{}, Memory: a.recorded, Delivered: a.shared, Now: w.time()}
	clock := func(second int) time.Time { return w.time().Add(time.Duration(second-w.now) * time.Second) }
	for _, p := range a.pods {
		seen := trial.Pod{
			Name: p.name, Current: p.generation == a.generation || p.trial != "", Started: clock(max(p.created, p.started)),
			Ready: p.ready, Since: clock(max(p.created, p.readyChanged)), WasReady: p.wasReady && !p.ready, Crash: p.crash,
		}
		switch {
		case p.removed:
		case p.trial != "":
			in.Trials[p.trial] = trial.Trial{Pods: []trial.Pod{seen}}
		default:
			workload.Pods = append(workload.Pods, seen)
		}
	}
	in.Workloads = []trial.Workload{workload}
	return in
}

// runExport is a pass of the controller.
func (a *app) runExport() {
	w := a.w
	if w.now%2 != 0 || !w.serves() {
		return
	}
	in := a.observe()
	if a.nextReport.State == "" {
		a.nextReport = trial.Greeting(in)
	}
	in.Document = w.ask(a, a.name, &a.exchange, a.nextReport)
	in.Stable = a.versionIn(w.channel.Stable.Name)
	if in.Document.Candidate {
		in.Candidate = in.Document.ETag
	}
	plan, shared := trial.Decide(in), in.Stable
	if plan.Verdict != a.nextReport {
		w.log("%s reports %+v: %s", a.name, plan.Verdict, plan.Message)
	}
	a.recorded, a.nextReport = plan.Memory, plan.Verdict
	if plan.Share {
		shared = in.Candidate
	}
	if shared != a.shared {
		a.checkSharing(shared, &in.Document)
		a.shared, a.sharedAt = shared, w.now
		a.update(a.image)
	}
	for _, p := range a.pods {
		if _, wanted := plan.Trials[p.trial]; p.trial != "" && !wanted || slices.Contains(plan.Stuck, p.name) {
			p.remove()
		}
	}
	for name := range plan.Trials {
		if _, exists := in.Trials[name]; !exists {
			a.add("").trial = name
		}
	}
}
