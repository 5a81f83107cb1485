package fleet

import (
	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/test/harness/kubesim"
)

// Times in this file are seconds since the run's start. Each change that Kubernetes would show increments
// workload.revision, which makes the simulated controllers look again. The pods of an export read a ConfigMap
// when they start; every other pod has its own reader of the store.

// killed is the exit code of a container that ran out of memory.
const killed = 137

// pod simulates a pod and its kubelet.
type pod struct {
	w        *world
	app      *app
	workload *workload
	set      *replicaSet
	name     string
	created  int

	scheduled   bool
	scheduledAt int
	// main runs the program. helper runs only if the program's exitPattern is helperRestarts.
	main, helper container
	// init is the init container.
	init container
	// initializedAt is when init completed, and gateOpensAt is when the readiness gate opens. Each is 0 until it
	// is known.
	initializedAt, gateOpensAt int
	// lostUntil is when the pod's disconnected node returns.
	lostUntil int
	// passesProbe is the readiness of the main container, and ready is the readiness of the whole pod.
	passesProbe, ready bool
	readyChanged       int
	// removed is set once the pod is deleted, and gone once it has stopped, at stopsAt.
	removed, gone bool
	stopsAt       int

	// version is the configuration that the program last received, at receivedAt.
	version    version
	receivedAt int
	// hasCandidate is set if the pod's reader received that version as a rollout's candidate.
	hasCandidate bool
	// unhealthy makes the pod fail its probe permanently.
	// crashPending makes it crash once.
	// frozen stops both its program and its reader.
	unhealthy, crashPending, frozen bool

	// podHistory records what really happened to the pod, for the checks of the run.
	podHistory
	// reader is the pod's client of the store, with its tracker of the program's health. The pods of an export
	// don't use it.
	reader
}

// container is the kubelet's state of one container.
type container struct {
	// up is set while the container runs.
	up bool
	// started is the time of the last start. startAt is the time of the next start, while the container is down.
	started, startAt int
	backOff          int
	exits            int
	last             termination
}

type termination struct{ code, started, finished int }

func (l *workload) addPod(set *replicaSet, name string) {
	w := l.app.w
	l.pods = append(l.pods, &pod{w: w, app: l.app, workload: l, set: set, name: name, created: w.now, readyChanged: w.now})
	set.live++
	l.revision++
}

// isTrial reports whether the pod is an extra pod in which an export tests a new version.
func (p *pod) isTrial() bool { return p.set.trialVersion != noVersion }

// isCurrent reports whether the pod has its workload's newest template.
func (p *pod) isCurrent() bool { return p.set == p.workload.current() }

// bind gives the pod a node.
func (p *pod) bind() {
	p.scheduled = true
	p.scheduledAt = p.w.now
	p.readyChanged = p.w.now
	p.init.startAt = p.w.now + 1
	p.main.startAt = p.w.now + 1
	p.helper.startAt = p.w.now + 1
	p.workload.revision++
}

// tick simulates one second of the pod.
func (p *pod) tick() {
	if p.removed && p.w.now >= p.stopsAt {
		p.gone = true
		p.workload.revision++
	}
	nodeIsLost := p.w.now < p.lostUntil
	hasWorkingNode := p.scheduled && !nodeIsLost
	if p.gone || p.frozen || !hasWorkingNode {
		return
	}
	if p.ready && p.w.now-p.readyChanged == p.app.minReadySeconds {
		p.workload.revision++ // It has become available.
	}
	switch {
	case p.removed:
	case p.initializes():
		p.runInit()
	default:
		p.startContainers()
		p.runExitPattern()
	}
	switch {
	case !p.main.up:
	case p.app.kind == export:
		p.runProgram()
	default:
		p.runReader()
	}
	p.recordWork()
}

// startContainers starts the containers whose back-off has ended.
func (p *pod) startContainers() {
	if p.lacksHelper() && p.w.now >= p.helper.startAt {
		p.start(&p.helper)
	}
	if p.main.up || p.w.now < p.main.startAt {
		return
	}
	p.start(&p.main)
	p.readContent()
}

// readContent gives a container that has just started its version.
func (p *pod) readContent() {
	// Clear the version, so that use restarts receivedAt even if the version stays the same.
	p.version = noVersion
	switch {
	case p.isTrial():
		p.use(p.set.trialVersion)
	case p.app.kind == export:
		p.use(p.workload.configMapVersion)
	default:
		p.startReader()
	}
}

func (p *pod) lacksHelper() bool { return p.app.exitPattern == helperRestarts && !p.helper.up }

func (p *pod) start(c *container) {
	c.up = true
	c.started = p.w.now
	p.workload.revision++
}

// use gives the program a version.
func (p *pod) use(v version) {
	if p.version != v {
		p.w.log("%s runs %s", p.name, v)
		p.version = v
		p.receivedAt = p.w.now
	}
}

// runProgram simulates one second of the program, which may end or freeze its container.
func (p *pod) runProgram() {
	if p.removed {
		p.setCondition(verdict.ProbeFails) // It has closed its port.
		return
	}
	if p.crashPending {
		p.crashPending = false
		p.recordFailure(strayCrash)
		p.exit(&p.main, killed)
		return
	}
	f := p.faultOn(p.version)
	age := p.w.now - p.receivedAt
	symptom := f.at(age)
	if symptom != healthy {
		p.recordFailure(f.cause)
	}
	switch {
	case symptom == healthy && age >= p.app.startup:
		p.setCondition(verdict.Works)
	case symptom.endsContainer():
		if p.app.kind != export {
			p.endReader(symptom)
		}
		p.exit(&p.main, symptom.exitCode())
	case symptom == freezes:
		p.frozen = true
	case symptom == failsProbe:
		// After 10 s, the reader has had time to report that the program fails on the stable release. If a running
		// rollout has the fix, check that the fix reaches the pod in time.
		if !p.hasCandidate && age > 10 {
			p.checkRescueDelay()
		}
		p.setCondition(verdict.ProbeFails)
	default:
		p.setCondition(verdict.Starting)
	}
}

// setCondition passes the program's condition to the kubelet and the agent.
func (p *pod) setCondition(condition verdict.Condition) {
	passes := condition == verdict.Works
	if passes != p.passesProbe {
		p.passesProbe = passes
		p.workload.revision++
	}
	p.runGate()
	p.setReady(p.containersAreReady() && p.gateIsOpen())
	if p.app.kind != export {
		p.tracker.Observe(condition, p.w.time())
	}
}

func (p *pod) setReady(ready bool) {
	if ready == p.ready {
		return
	}
	p.ready = ready
	p.readyChanged = p.w.now
	p.workload.revision++
	if ready {
		p.set.ready++
	} else {
		p.set.ready--
	}
}

// exit ends a container. The kubelet starts it again after a back-off.
func (p *pod) exit(c *container, code int) {
	w := p.w
	if c.exits == 0 || w.now-c.started > kubesim.BackOffReset {
		c.backOff = w.firstBackOff
	} else {
		c.backOff = kubesim.NextBackOff(c.backOff)
	}
	w.log("%s exits with %d on %s, and backs off for %d s", p.name, code, p.version, c.backOff)
	c.up = false
	c.startAt = w.now + c.backOff
	c.exits++
	p.lastExitWasBaseline = false
	c.last = termination{code: code, started: c.started, finished: w.now}
	p.setReady(false)
	p.workload.revision++
}

// remove deletes the pod gracefully. Its reader reports that it leaves, if it can.
func (p *pod) remove() {
	switch {
	case p.app.kind == export && p.main.up:
		p.stopIn(p.app.drain)
	case p.app.kind == export:
		p.stopIn(0)
	// No last report arrives if the reader is down or frozen, is a plain script, or can't reach the store.
	case !p.main.up, p.frozen, p.app.kind == script, !p.w.storeServes():
		p.vanish()
	default:
		p.stopIn(p.app.drain)
		p.leave()
	}
}

// vanish deletes the pod without a last report to the store.
func (p *pod) vanish() {
	p.w.log("%s vanishes", p.name)
	p.recordVanishing()
	p.main.up = false
	p.stopIn(0)
}

// stopIn marks the pod as deleted. It stops after drain seconds.
func (p *pod) stopIn(drain int) {
	p.w.log("%s is deleted", p.name)
	p.setReady(false)
	p.removed = true
	p.stopsAt = p.w.now + drain
	p.set.live--
	p.workload.revision++
	if p.workload == p.app.protectedWorkload {
		p.app.podDeletedAt = p.w.now
	}
}
