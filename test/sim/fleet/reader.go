package fleet

import (
	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file simulates a pod's reader around the agent's real verdict.Tracker. The reader long-polls the store.
// Each request carries its verdict on whether the program works, and the response is the document to run: the
// stable one, or a rollout's candidate.

// requestsPerSecond limits a reader's requests within one tick.
const requestsPerSecond = 3

// reader simulates a pod's client of the store: an agent, a script, or a call of client.Follow. pod embeds it, so
// the methods below reach its fields as p.tracker, p.etag and so on.
type reader struct {
	tracker verdict.Tracker
	// savedState is the state that the agent remembers across a restart of its container, such as a failure.
	savedState verdict.SavedState
	// hasCopy is set once the agent has saved a stable document.
	hasCopy bool
	// offered is the store's last response.
	offered client.Document
	// etag is the ETag of offered, or "" after a restart.
	etag string
	poll poll
}

// startReader starts the reader with its container. Only its saved state and copy survive from the last run.
func (p *pod) startReader() {
	p.etag = ""
	p.poll = poll{}
	p.tracker = verdict.Start(p.savedState, verdict.Setup{
		Channel:    true,
		Supervises: p.app.kind == supervisor,
		Unverified: p.app.ignoresChanges,
	})
}

// runReader simulates one second of the reader and its program.
func (p *pod) runReader() {
	w := p.w
	serves := w.storeServes()
	// A change of the channel, such as a new step, can end the open poll with another document.
	if serves && w.changedDuringPoll(&p.poll) {
		d, ended := w.wake(&p.app.source, &p.poll)
		if ended {
			p.receive(d)
		}
	}
	if p.version == noVersion && p.etag != "" {
		// The program hasn't started, as while the agent waits for a candidate. Offer the document again.
		p.receive(p.offered)
	}
	// A response can change the verdict, which causes the next request within the same second.
	for range requestsPerSecond {
		if p.version != noVersion {
			p.runProgram()
		}
		if !p.main.up || p.frozen || !serves {
			return
		}
		// The long poll stays open until it times out, or the verdict changes.
		if w.now < p.poll.ends && p.verdict() == p.poll.verdict {
			return
		}
		d := p.report()
		if d.ETag != p.etag {
			// A new document ends the poll at once.
			p.poll.ends = 0
		}
		p.receive(d)
	}
}

func (p *pod) report() client.Document {
	return p.w.serveRequest(&p.app.source, p.name, &p.poll, p.verdict())
}

// verdict returns the tracker's verdict, reduced to the facts that this kind of reader can report.
func (p *pod) verdict() client.Verdict {
	v := p.tracker.VerdictOn(p.etag)
	switch p.app.kind {
	case follow:
		v.Facts.Kind = client.KindProgram
	case script, wrapper:
		v.Facts = client.ReaderFacts{}
	default:
	}
	return v
}

// receive passes a response to the agent's verdict tracker. The program gets the document if it is usable. If
// the last run crashed with it, a starting program gets the saved copy instead.
func (p *pod) receive(d client.Document) {
	p.etag = d.ETag
	p.offered = d
	offer := verdict.Document{ETag: d.ETag, Candidate: d.Candidate}
	justStarted := p.w.now-p.main.started < seconds(verdict.RescueWait)
	// An agent whose program failed on the stable document would only fail on it again. So while a rollout runs,
	// the agent waits briefly after its start, in case it is given the candidate.
	mayGetCandidateSoon := d.Channel.Rollout != 0 && justStarted
	if p.removed || (mayGetCandidateSoon && p.tracker.AwaitsRescue(offer)) {
		return
	}
	usable := p.tracker.Offer(offer)
	switch {
	case usable && p.faultOn(versionNamed(d.ETag)).symptom == refuses:
		// The agent's --check command rejects the document.
		p.tracker.Refuse(d.ETag)
	case usable:
		p.tracker.Use(offer)
		p.hasCopy = p.hasCopy || !d.Candidate
		p.hasCandidate = d.Candidate
		p.use(versionNamed(d.ETag))
	case p.version == noVersion && p.hasCopy:
		// The empty document stands for the saved copy, which the simulator takes to be the stable version.
		p.tracker.Use(verdict.Document{})
		p.hasCandidate = false
		p.use(p.app.source.versionIn(p.w.stable()))
	}
}

// endReader ends the reader together with its program. Only a reader that runs the program reports the exit, and
// saves state for its next run.
func (p *pod) endReader(how symptom) {
	// FailedETag is set if an earlier run failed on the stable document too. If a running rollout has the fix,
	// check that the fix reaches the pod in time.
	if p.savedState.FailedETag != "" && !p.hasCandidate {
		p.checkRescueDelay()
	}
	if how == failsLiveness {
		// The kubelet stops the container with SIGTERM, which looks like a graceful shutdown to the reader.
		p.tracker.Leave()
	} else {
		p.tracker.Exit(how.exitCode())
	}
	if p.app.kind != supervisor && p.app.kind != wrapper {
		return
	}
	if p.w.storeServes() {
		p.report()
	}
	p.savedState = p.tracker.SavedState()
	if p.app.kind == wrapper {
		// A script doesn't remember a failure on the stable document.
		p.savedState.FailedETag = ""
	}
}

// leave reports to the store that the pod is shutting down.
func (p *pod) leave() {
	p.recordLeaving()
	p.tracker.Leave()
	p.report()
	p.main.up = p.app.kind == sidecar // Only a sidecar reports while its pod drains.
}
