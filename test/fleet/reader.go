package fleet

import (
	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

// requestsPerSecond bounds how often a reader asks within one tick.
const requestsPerSecond = 3

// reader is the agent, script or call of Follow in a pod.
type reader struct {
	judge  verdict.Judge
	memory verdict.Memory
	// hasCopy is set once the agent has saved a stable document.
	hasCopy bool
	// offered is the last reply. held is its ETag, or "" after a restart.
	offered client.Document
	held    string
	poll    poll
}

func (p *pod) startReader() {
	p.held = ""
	p.poll = poll{}
	p.judge = verdict.Start(p.memory, verdict.Setup{Channel: true, Supervises: p.app.kind == wrapped, Unverified: p.app.blind})
}

// runReader plays a second of the reader and its program.
func (p *pod) runReader() {
	w := p.w
	serves := w.serves()
	if serves && w.hasNews(&p.poll) {
		d, ended := w.wake(&p.app.source, &p.poll)
		if ended {
			p.receive(d)
		}
	}
	if p.version == noVersion && p.held != "" {
		p.receive(p.offered) // It has waited for a rescue.
	}
	for range requestsPerSecond {
		if p.version != noVersion {
			p.runProgram()
		}
		if !p.main.up || p.frozen || !serves {
			return
		}
		if w.now < p.poll.ends && p.verdict() == p.poll.verdict {
			return
		}
		d := p.report()
		if d.ETag != p.held {
			p.poll.ends = 0
		}
		p.receive(d)
	}
}

func (p *pod) report() client.Document { return p.w.ask(&p.app.source, p.name, &p.poll, p.verdict()) }

func (p *pod) verdict() client.Verdict {
	v := p.judge.On(p.held)
	switch p.app.kind {
	case follow:
		v.Facts.Kind = client.KindProgram
	case script, oldAgent:
		v.Facts = client.ReaderFacts{}
	default:
	}
	return v
}

// receive gives a reply to the agent's judge, and the program what the judge allows.
func (p *pod) receive(d client.Document) {
	p.held = d.ETag
	p.offered = d
	offer := verdict.Document{ETag: d.ETag, Candidate: d.Candidate}
	justStarted := p.w.now-p.main.started < seconds(verdict.RescueWait)
	if p.removed || d.Channel.Rollout != 0 && justStarted && p.judge.AwaitsRescue(offer) {
		return
	}
	usable := p.judge.Offer(offer)
	switch {
	case usable && p.faultOn(versionNamed(d.ETag)).symptom == refuses:
		p.judge.Refuse(d.ETag)
	case usable:
		p.judge.Use(offer)
		p.hasCopy = p.hasCopy || !d.Candidate
		p.candidate = d.Candidate
		p.use(versionNamed(d.ETag))
	case p.version == noVersion && p.hasCopy:
		p.judge.Use(verdict.Document{})
		p.candidate = false
		p.use(p.app.source.versionIn(p.w.stable()))
	}
}

// endReader ends the reader with its program. Only an agent reports that, and remembers something.
func (p *pod) endReader(how symptom) {
	if p.memory.Failed != "" && !p.candidate {
		p.checkStarving()
	}
	if how == failsLiveness {
		p.judge.Leave()
	} else {
		p.judge.Exit(how.exitCode())
	}
	if p.app.kind != wrapped && p.app.kind != oldAgent {
		return
	}
	if p.w.serves() {
		p.report()
	}
	p.memory = p.judge.Memory()
	if p.app.kind == oldAgent {
		p.memory.Failed = ""
	}
}

// leave tells the store that the pod was deleted.
func (p *pod) leave() {
	p.noteLeaving()
	p.judge.Leave()
	p.report()
	p.main.up = p.app.kind == sidecar // Only a sidecar reports while its pod drains.
}
