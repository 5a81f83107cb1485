package fleet

import (
	"cmp"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

type faultKind int

const (
	healthy faultKind = iota
	crashes
	exits
	hangs
	failsProbe
	refuses
	freezes
	failsLiveness
	answersErrors
)

// fault is what a program does some seconds after it got a version.
type fault struct {
	kind  faultKind
	after int
}

// pod is a program with its reader.
type pod struct {
	*app
	name                string
	generation, created int
	image               image
	sick                bool
	// trial names the trial of an export that the pod belongs to.
	trial string

	// up is set while the container runs. Otherwise it starts at startAt.
	up, frozen                bool
	startAt, started, backOff int
	// removed is set once the pod is deleted, and gone once it has stopped, at stopsAt.
	removed, gone bool
	stopsAt       int
	// version is what the program has since got, or "". candidate is set if it came as one.
	version   string
	candidate bool
	got       int
	// ready, wasReady and crash are the pod's status.
	ready, wasReady bool
	readyChanged    int
	crash           string
	// failedOnStable is set once the program has failed on the stable version.
	failedOnStable bool

	judge  verdict.Judge
	memory verdict.Memory
	// hasCopy is set once the agent has saved a stable document, and held is the ETag of its last reply.
	hasCopy bool
	held    string
	offered client.Document
	poll    poll
}

// fault returns what the program does with its version.
func (p *pod) fault() fault { return p.faultOf(p.version) }

func (p *pod) faultOf(version string) fault {
	f, w := fault{}, p.w
	switch {
	case p.sick:
		f = fault{failsProbe, 0}
	case w.now < w.outageUntil, p.image == brokenImage, p.image == needsNewVersion && version == oldVersion:
		f = fault{crashes, 0}
	case version == newVersion && (p.victim || w.change == renamed && p.app == w.apps[0] && p.image == plainImage):
		f = w.fault
	}
	switch {
	case f.kind == healthy || f.kind == hangs || f.kind == answersErrors:
	case p.kind == sidecar && f.kind != refuses, p.kind == export && f.kind == freezes: // Only the probe shows it.
		f.kind = failsProbe
	case (p.kind == export || p.kind == follow || p.kind == script) && (f.kind == exits || f.kind == failsLiveness), p.kind == export && f.kind == refuses:
		f.kind = crashes
	}
	return f
}

func (p *pod) tick() {
	w := p.w
	p.gone = p.gone || p.removed && w.now >= p.stopsAt
	if p.gone || p.frozen || !p.up && (w.now < p.startAt || p.removed) {
		return
	}
	if !p.up {
		p.up, p.started, p.version, p.held, p.poll, p.wasReady = true, w.now, "", "", poll{}, false
		p.judge = verdict.Start(p.memory, verdict.Setup{Channel: true, Supervises: p.kind == wrapped, Unverified: p.blind})
	}
	if p.kind == export {
		if p.version == "" {
			p.run(cmp.Or(p.trialVersion(p), p.shared), p.trial != "")
		}
		p.live()
		return
	}
	if w.serves() {
		if d, ended := w.wake(p.app, &p.poll); ended {
			p.receive(d)
		}
	}
	if p.version == "" && p.held != "" {
		p.receive(p.offered)
	}
	for i := 0; i < 3 && p.live() && w.serves(); i++ {
		v := p.verdict()
		if v == p.poll.verdict && w.now < p.poll.ends {
			return
		}
		d := w.ask(p.app, p.name, &p.poll, v)
		if d.ETag != p.held {
			p.poll.ends = 0
		}
		p.receive(d)
	}
}

func (p *pod) verdict() client.Verdict {
	v := p.judge.On(p.held)
	switch p.kind {
	case follow:
		v.Facts.Kind = client.KindProgram
	case script, oldAgent:
		v.Facts = client.ReaderFacts{}
	default:
	}
	return v
}

func (p *pod) receive(d client.Document) {
	offer := verdict.Document{ETag: d.ETag, Candidate: d.Candidate}
	p.held, p.offered = d.ETag, d
	if p.removed {
		return
	}
	if d.Candidate && p.w.now < p.w.outageUntil {
		p.w.excuse = "an outage"
	}
	switch {
	case d.Channel.Rollout != 0 && p.judge.AwaitsRescue(offer) && p.w.now-p.started < seconds(verdict.RescueWait):
	case !p.judge.Offer(offer):
		if p.version == "" && p.hasCopy {
			p.judge.Use(verdict.Document{})
			p.run(p.versionIn(p.w.channel.Stable.Name), false)
		}
	case p.faultOf(d.ETag).kind == refuses:
		p.judge.Refuse(d.ETag)
	default:
		p.judge.Use(offer)
		p.hasCopy = p.hasCopy || !d.Candidate
		p.run(d.ETag, d.Candidate)
	}
}

func (p *pod) run(version string, candidate bool) {
	p.candidate = candidate
	if p.version != version {
		p.w.log("%s runs %s", p.name, version)
		p.version, p.got = version, p.w.now
	}
}

// live plays a second of the program, and reports whether the reader goes on.
func (p *pod) live() bool {
	if p.version == "" {
		return true
	}
	f, age, condition := p.fault(), p.w.now-p.got, verdict.Starting
	if age < f.after || f.kind == answersErrors {
		f.kind = healthy
	}
	if p.removed {
		f.kind = failsProbe // It has closed its port.
	} else if f.kind != healthy && !p.candidate {
		p.failedOnStable = true
	}
	switch f.kind {
	case crashes, exits, failsLiveness:
		p.end(f.kind)
		return false
	case freezes:
		p.frozen = true
		return false
	case failsProbe:
		condition = verdict.ProbeFails
		if !p.candidate && !p.removed && age > 10 {
			p.starve()
		}
	case healthy:
		if age >= p.startup {
			condition = verdict.Works
		}
	default:
	}
	p.setReady(condition == verdict.Works)
	p.judge.See(condition, p.w.time())
	p.see(p)
	return true
}

func (p *pod) setReady(ready bool) {
	if ready != p.ready {
		p.ready, p.wasReady, p.readyChanged = ready, true, p.w.now
	}
}

// end ends the container. The kubelet starts it again after a back-off.
func (p *pod) end(how faultKind) {
	w := p.w
	w.log("%s ends on %s", p.name, p.version)
	if p.memory.Failed != "" && !p.candidate {
		p.starve()
	}
	if how == failsLiveness {
		p.judge.Leave()
	} else {
		p.judge.Exit(count(how == crashes))
	}
	if (p.kind == wrapped || p.kind == oldAgent) && w.serves() {
		w.ask(p.app, p.name, &p.poll, p.verdict())
	}
	p.memory = p.judge.Memory()
	if p.kind == oldAgent {
		p.memory.Failed = ""
	} else if p.kind != wrapped {
		p.memory = verdict.Memory{}
	}
	if p.kind == export && p.image == brokenImage && p.shared == newVersion {
		w.excuse = "a broken image in an export's last step"
	}
	if (p.kind == follow || p.kind == script) && p.image == brokenImage && p.candidate {
		w.excuse = "a reader vanished" // It dies before it can report on either release.
	}
	p.setReady(false)
	p.backOff = min(max(10, 2*p.backOff), 300)
	p.up, p.startAt, p.crash, p.wasReady = false, w.now+p.backOff, "exited", false
}

// remove deletes the pod in good order.
func (p *pod) remove() {
	w := p.w
	if p.removed {
		return
	}
	if !p.up || p.frozen || p.kind == script || !w.serves() {
		p.vanish()
		return
	}
	w.log("%s is deleted", p.name)
	p.removed, p.stopsAt = true, w.now+p.drain
	p.judge.Leave()
	if p.strategy == statefulSet && p.poll.choice.Rollout != 0 {
		p.restarts[p.name]++
		if p.restarts[p.name] >= 3 {
			w.excuse = "a third restart"
		}
	}
	if p.kind == oldAgent && p.candidate {
		p.leftWithoutFacts++
	}
	if p.kind != export {
		w.ask(p.app, p.name, &p.poll, p.verdict())
		p.up = p.kind == sidecar // Only a sidecar reports while its pod drains.
	}
	p.disturbed = w.now
}

// vanish deletes the pod without a word to the store.
func (p *pod) vanish() {
	w := p.w
	w.log("%s vanishes", p.name)
	w.seemedFailing = true
	if p.kind != export && (p.candidate || p.offered.Candidate || p.poll.choice.Rollout != 0 || p.image == brokenImage && p.strategy == statefulSet) {
		w.excuse = "a reader vanished"
	}
	p.removed, p.up, p.stopsAt, p.disturbed = true, false, w.now, w.now
}
