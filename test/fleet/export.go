package fleet

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
)

// These are the times between two passes of the controller.
const (
	passAtRest   = 10
	passWhenBusy = 2
)

// group is the ConfigExports of an app, with their controller. It stands in for package
// configexport: it observes, asks package trial, and carries out the plan.
type group struct {
	w       *world
	app     *app
	members []*member
	// message is that of the condition Ready.
	message  string
	nextPass int

	// workloads and trials were observed at the workload's revision observed.
	workloads []trial.Workload
	trials    map[string]trial.Trial
	observed  int
}

// member is one ConfigExport.
type member struct {
	resource *v1.ConfigExport
	source   source
	// object is the version in its ConfigMap or Secret. delivered is the one for which the workload was restarted.
	object, delivered version
	// stamp is its restart annotation.
	stamp string
	// verdict is its last report, or the zero value if the operator has forgotten that.
	verdict client.Verdict
	poll    poll
}

func newGroup(a *app) *group {
	g := &group{w: a.w, app: a}
	g.addMember(a.name, v1.TargetConfigMap, a.source)
	if a.secondExport != noSecret {
		name := a.name + "-secret"
		g.addMember(name, v1.TargetSecret, a.w.addSource(name, a.secondExport == changedSecret))
	}
	return g
}

func (g *group) addMember(name string, target v1.ExportTarget, s source) {
	restart := v1.Workload{Kind: "Deployment", Name: g.app.name}
	if g.app.strategy == statefulSet {
		restart.Kind = "StatefulSet"
	}
	resource := &v1.ConfigExport{ObjectMeta: metadata(name, "", 0), Spec: v1.ConfigExportSpec{Target: target, Restart: []v1.Workload{restart}}}
	resource.Spec.Source.Channel = "live"
	resource.Status.Digest = oldVersion.String()
	resource.Status.Rollout = new(v1.ExportRolloutStatus)
	g.members = append(g.members, &member{resource: resource, source: s, object: oldVersion, delivered: oldVersion})
}

func (g *group) tick() {
	w := g.w
	if !w.serves() || w.now < w.operatorDownUntil {
		for _, m := range g.members {
			m.verdict = client.Verdict{}
		}
		return
	}
	if w.now >= g.nextPass {
		g.pass()
	}
}

func (g *group) pass() {
	in := g.observe()
	g.askChannel(in)
	plan := trial.Decide(in)
	g.nextPass = g.w.now + passAtRest
	if plan.Busy {
		g.nextPass = g.w.now + passWhenBusy
	}
	g.deliver(in, plan.Share)
	g.record(&plan)
	g.app.checkPlan(&plan)
	for _, name := range plan.Stuck {
		g.app.real.podNamed(name).remove()
	}
	g.runTrials(in, &plan)
}

// observe returns what the controller reads from Kubernetes.
func (g *group) observe() *trial.Input {
	a := g.app
	if g.observed != a.real.revision {
		g.observeObjects()
	}
	in := &trial.Input{Workloads: g.workloads, Trials: g.trials, Namespace: "pay", Level: int(g.w.level), Now: g.w.time()}
	for _, m := range g.members {
		seen := trial.Member{
			Name: m.resource.Name, UID: string(m.resource.UID), TrialPods: a.trialPods, RequireTrial: a.requireTrial,
			Memory: *m.resource.Status.Rollout, Stable: m.source.versionIn(g.w.stable()).String(),
		}
		if m.delivered == m.object {
			seen.Delivered = m.object.String()
		}
		in.Members = append(in.Members, seen)
	}
	return in
}

func (g *group) observeObjects() {
	l := g.app.real
	var exports []*v1.ConfigExport
	for _, m := range g.members {
		exports = append(exports, m.resource)
	}
	around := trial.Objects{Sets: l.setObjects(), Pods: l.podObjects(), Claims: g.app.claims()}
	g.workloads = []trial.Workload{trial.Observe(exports, l.object(), around)}
	g.trials = map[string]trial.Trial{}
	for _, set := range l.trials {
		g.trials[set.name] = trial.ObserveTrial(new(set.object("")), around.Pods)
	}
	g.observed = l.revision
}

// askChannel repeats each member's last verdict, and adds the replies to the input.
func (g *group) askChannel(in *trial.Input) {
	offered := noVersion
	for i, m := range g.members {
		if m.verdict.State == "" || !trial.MayRepeat(m.verdict, m.resource.Name, in.Workloads) {
			m.verdict = trial.Greeting(in)
		}
		reply := g.report(m)
		in.Members[i].Document = reply
		if reply.Candidate {
			offered = versionNamed(reply.Release)
		}
	}
	if offered == noVersion {
		return
	}
	for i, m := range g.members {
		in.Members[i].Candidate = m.source.versionIn(offered).String()
	}
}

func (g *group) report(m *member) client.Document {
	return g.w.ask(&m.source, m.resource.Name, &m.poll, m.verdict)
}

// deliver takes two passes for a change. The first writes the objects, and the second restarts the workload.
func (g *group) deliver(in *trial.Input, share bool) {
	a, wrote := g.app, false
	for i, m := range g.members {
		wanted := versionNamed(in.Members[i].Stable)
		if share {
			wanted = versionNamed(in.Members[i].Candidate)
		}
		if m.object != wanted {
			m.object = wanted
			m.delivered = noVersion
			m.resource.Status.Digest = wanted.String()
			m.resource.Status.Changes++
			wrote = true
		}
	}
	if wrote {
		shared := g.content(func(i int) version { return g.members[i].object })
		g.w.log("%s writes %s", a.name, shared)
		a.checkSharing(shared)
		a.sharedAt = g.w.now
		a.real.shared = shared
		a.real.revision++
		g.hurry()
		return
	}
	if slices.ContainsFunc(g.members, func(m *member) bool { return m.delivered != m.object }) {
		for _, m := range g.members {
			m.delivered = m.object
			m.stamp = stamp.Value(m.resource, &m.resource.Status)
		}
		a.real.restart()
	}
}

// content returns what a pod gets from the members' objects together.
func (g *group) content(ofMember func(i int) version) version {
	for i, m := range g.members {
		if m.source.changed && ofMember(i) != ofMember(0) {
			return mixedVersion
		}
	}
	return ofMember(0)
}

func (g *group) hurry() { g.nextPass = g.w.now + 1 }

// record writes the statuses, and reports new verdicts at once.
func (g *group) record(plan *trial.Plan) {
	g.message = plan.Message
	for i, m := range g.members {
		next := &plan.Members[i]
		if next.Memory.Phase != m.resource.Status.Rollout.Phase {
			g.w.log("%s is in phase %q %s", m.resource.Name, next.Memory.Phase, next.Memory.Failure)
			if next.Memory.Phase == v1.ExportRejected {
				g.app.rejectedAt = g.w.now
			}
			g.hurry()
		}
		m.resource.Status.Rollout = &next.Memory
		if v := next.Verdict; v != m.verdict {
			g.w.log("%s reports %s %s (%s): %s", m.resource.Name, v.State, v.ETag, v.Facts, plan.Message)
			m.verdict = v
			g.report(m)
		}
	}
}

// runTrials deletes, creates and scales the trials' ReplicaSets.
func (g *group) runTrials(in *trial.Input, plan *trial.Plan) {
	l := g.app.real
	for _, set := range slices.Clone(l.trials) {
		if _, wanted := plan.Trials[set.name]; !wanted {
			l.deleteTrial(set)
		}
	}
	copied := g.content(func(i int) version {
		if plan.Members[i].Changed {
			return versionNamed(in.Members[i].Candidate)
		}
		return g.members[i].object
	})
	for name, planned := range plan.Trials { // One Deployment has one trial, so the order doesn't matter.
		l.resize(l.ensureTrial(name, copied), planned.Pods)
	}
}

func (l *workload) ensureTrial(name string, copied version) *replicaSet {
	for _, set := range l.trials {
		if set.name == name {
			return set
		}
	}
	set := l.newSet(name)
	set.copied = copied
	l.trials = append(l.trials, set)
	l.revision++
	return set
}

func (l *workload) deleteTrial(set *replicaSet) {
	for set.live > 0 {
		l.leastUseful(set).remove()
	}
	l.trials = slices.DeleteFunc(l.trials, func(other *replicaSet) bool { return other == set })
	l.revision++
}
