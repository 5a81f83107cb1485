package fleet

import "github.com/conclave-dev/conclave/internal/agent/verdict"

const (
	// The kubelet doubles a container's back-off from shortestBackOff to longestBackOff, and
	// forgets it after a run of backOffMemory.
	shortestBackOff = 10
	longestBackOff  = 300
	backOffMemory   = 600
	// killed is the exit code of a container that ran out of memory.
	killed = 137
)

// pod is a pod with its kubelet.
type pod struct {
	w        *world
	app      *app
	workload *workload
	set      *replicaSet
	name     string
	created  int

	scheduled   bool
	scheduledAt int
	// main runs the program. helper runs only with the habit helperRestarts.
	main, helper container
	// init completed at initializedAt. That and gateOpensAt are 0 until they are known.
	init                       container
	initializedAt, gateOpensAt int
	// lostUntil is when its node answers again.
	lostUntil int
	// passesProbe is about the main container, and ready about both.
	passesProbe, ready bool
	readyChanged       int
	// removed is set once the pod is deleted, and gone once it has stopped, at stopsAt.
	removed, gone bool
	stopsAt       int

	// version is what the program last got, at gotAt. candidate is set if an agent gave it as one.
	version   version
	gotAt     int
	candidate bool
	// A sick pod fails its probe for good. An unlucky one is about to crash once.
	sick, unlucky, frozen bool

	podWitness
	// reader is unused in the pods of an export.
	reader
}

// container is what the kubelet knows about one.
type container struct {
	// up is set while it runs, since started. Otherwise it starts at startAt.
	up               bool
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

func (p *pod) isTrial() bool { return p.set.copied != noVersion }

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

func (p *pod) tick() {
	if p.removed && p.w.now >= p.stopsAt {
		p.gone = true
		p.workload.revision++
	}
	if p.gone || p.frozen || !p.scheduled || p.w.now < p.lostUntil {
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
		p.followHabit()
	}
	switch {
	case !p.main.up:
	case p.app.kind == export:
		p.runProgram()
	default:
		p.runReader()
	}
	p.noteWork()
}

// startContainers starts those whose back-off has ended.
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
	p.version = noVersion
	switch {
	case p.isTrial():
		p.use(p.set.copied)
	case p.app.kind == export:
		p.use(p.workload.shared)
	default:
		p.startReader()
	}
}

func (p *pod) lacksHelper() bool { return p.app.habit == helperRestarts && !p.helper.up }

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
		p.gotAt = p.w.now
	}
}

// runProgram plays a second of the program, which may end or freeze its container.
func (p *pod) runProgram() {
	if p.removed {
		p.show(verdict.ProbeFails) // It has closed its port.
		return
	}
	if p.unlucky {
		p.unlucky = false
		p.noteFailure(strayCrash)
		p.exit(&p.main, killed)
		return
	}
	f := p.faultOn(p.version)
	age := p.w.now - p.gotAt
	symptom := f.at(age)
	if symptom != healthy {
		p.noteFailure(f.cause)
	}
	switch {
	case symptom == healthy && age >= p.app.startup:
		p.show(verdict.Works)
	case symptom.endsContainer():
		if p.app.kind != export {
			p.endReader(symptom)
		}
		p.exit(&p.main, symptom.exitCode())
	case symptom == freezes:
		p.frozen = true
	case symptom == failsProbe:
		if !p.candidate && age > 10 {
			p.checkStarving()
		}
		p.show(verdict.ProbeFails)
	default:
		p.show(verdict.Starting)
	}
}

// show gives the program's condition to the kubelet and the agent.
func (p *pod) show(condition verdict.Condition) {
	passes := condition == verdict.Works
	if passes != p.passesProbe {
		p.passesProbe = passes
		p.workload.revision++
	}
	p.runGate()
	p.setReady(p.containersAreReady() && p.gateIsOpen())
	if p.app.kind != export {
		p.judge.See(condition, p.w.time())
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
	if c.exits == 0 || w.now-c.started > backOffMemory {
		c.backOff = w.firstBackOff
	} else {
		c.backOff = min(max(shortestBackOff, 2*c.backOff), longestBackOff)
	}
	w.log("%s exits with %d on %s, and backs off for %d s", p.name, code, p.version, c.backOff)
	c.up = false
	c.startAt = w.now + c.backOff
	c.exits++
	p.showsHabit = false
	c.last = termination{code: code, started: c.started, finished: w.now}
	p.setReady(false)
	p.workload.revision++
}

// remove deletes the pod in good order. Its reader says so, if it can.
func (p *pod) remove() {
	switch {
	case p.app.kind == export && p.main.up:
		p.stopIn(p.app.drain)
	case p.app.kind == export:
		p.stopIn(0)
	case !p.main.up, p.frozen, p.app.kind == script, !p.w.serves():
		p.vanish()
	default:
		p.stopIn(p.app.drain)
		p.leave()
	}
}

// vanish deletes the pod without a word to the store.
func (p *pod) vanish() {
	p.w.log("%s vanishes", p.name)
	p.noteVanishing()
	p.main.up = false
	p.stopIn(0)
}

func (p *pod) stopIn(drain int) {
	p.w.log("%s is deleted", p.name)
	p.setReady(false)
	p.removed = true
	p.stopsAt = p.w.now + drain
	p.set.live--
	p.workload.revision++
	if p.workload == p.app.real {
		p.app.disturbedAt = p.w.now
	}
}
