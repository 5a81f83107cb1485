package verdict

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// RescueWait is how long a start waits for the candidate; see Judge.AwaitsRescue.
const RescueWait = 3 * time.Second

// fromCopy stands for the ETag of a saved copy, which is unknown.
const fromCopy = "copy"

// Setup is what the agent's flags say.
type Setup struct {
	// Channel is set if the agent reads through one, and Supervises if it runs the program.
	Channel, Supervises bool
	// Unverified is set if nothing tells the program to read a changed file.
	Unverified bool
}

// Memory outlives the agent if it has --copy. It is right at any moment, also after SIGKILL.
type Memory struct {
	// Trial is the ETag of a candidate that the run didn't leave in good order.
	Trial string
	// Failed is the ETag of the stable document on which the program failed.
	Failed string
}

// Document is a document of the store. The zero value is a saved copy of the stable one.
type Document struct {
	ETag      string
	Candidate bool
}

// Condition is how the program does with the document in use.
type Condition uint8

const (
	// Starting means that the program has shown neither success nor failure.
	Starting Condition = iota
	// Works means that the program has the document and is healthy.
	Works
	// ActionFails means that --on-change or the program's start failed.
	ActionFails
	// ProbeFails means that --probe failed too often.
	ProbeFails
	crashed
)

var reasons = [...]client.RejectReason{ActionFails: client.ReasonAction, ProbeFails: client.ReasonProbe, crashed: client.ReasonCrash}

// Judge follows one run of the agent. A copy of it is independent of the original.
type Judge struct {
	setup Setup
	// newest is the store's last document, and refusal the reason why it isn't in use.
	newest  Document
	refusal client.RejectReason
	// used is the document that the program has, once inUse is set.
	used      Document
	inUse     bool
	condition Condition
	// held is set once the program has worked with used for client.RescueHold, from worksSince on.
	held       bool
	worksSince time.Time
	// stable is the ETag of the store's last document that was no candidate.
	stable string
	worked bool
	// past is Memory without what the document in use adds to it.
	past            Memory
	leaving, exited bool
	// exitStatus belongs to the condition crashed.
	exitStatus int
}

// Start begins a run.
func Start(m Memory, s Setup) Judge {
	if m.Failed != "" {
		m.Trial = "" // Neither release worked, so the agent runs what the channel gives it.
	}
	return Judge{setup: s, past: m}
}

// AwaitsRescue reports whether a start should wait for the candidate of a running rollout,
// because the program has failed with d. Another failure would cost a whole crash back-off.
func (j *Judge) AwaitsRescue(d Document) bool {
	return !j.inUse && !d.Candidate && d.ETag == j.past.Failed
}

// Offer takes the store's newest document. It returns false for a candidate with which
// the last run crashed. The agent then uses its copy.
func (j *Judge) Offer(d Document) (usable bool) {
	if d != j.newest {
		j.newest, j.refusal = d, ""
	}
	if d.Candidate && d.ETag == j.past.Trial {
		j.refusal = client.ReasonCrash
		return false
	}
	j.past.Trial = ""
	if !d.Candidate && d.ETag != j.stable {
		j.stable = d.ETag
		j.worked = false
		if d.ETag != j.past.Failed {
			j.past.Failed = ""
		}
	}
	return true
}

// Refuse records that a document failed its validation or --check.
func (j *Judge) Refuse(etag string) {
	if etag != j.newest.ETag {
		return
	}
	j.refusal = client.ReasonCheck
	if !j.newest.Candidate {
		j.failOnStable()
	}
}

// Use records that a document takes effect. Save Memory before it does.
func (j *Judge) Use(d Document) {
	if d.ETag != j.used.ETag {
		j.condition, j.held, j.worksSince = Starting, false, time.Time{}
	}
	j.used = d
	j.inUse = true
	if d == j.newest {
		j.refusal = ""
	}
}

// See records the program's condition. Call it after each event, and at NextLook.
func (j *Judge) See(c Condition, now time.Time) {
	if j.leaving || j.condition == crashed { // A program that drains may fail its probe.
		return
	}
	j.condition = c
	if c != Works {
		j.worksSince = time.Time{}
	} else if j.worksSince.IsZero() {
		j.worksSince = now
	}
	j.held = j.held || c == Works && now.Sub(j.worksSince) >= client.RescueHold
	switch {
	case !j.onStable():
	case reasons[c] != "":
		j.failOnStable()
	case c == Works && j.held:
		j.worked, j.past.Failed = true, ""
	case c == Works:
		j.worked = true
	}
}

// NextLook returns when See can change something although the condition is the same, or zero.
func (j *Judge) NextLook() time.Time {
	if j.held || j.leaving || j.worksSince.IsZero() {
		return time.Time{}
	}
	return j.worksSince.Add(client.RescueHold)
}

// Exit records that the program ended by itself with the document in use.
func (j *Judge) Exit(code int) {
	switch {
	case j.leaving:
	case code == 0:
		j.leaving, j.exited = true, true
	default:
		j.exitStatus = code
		j.See(crashed, time.Time{})
	}
}

// Leave records that the agent was told to stop, or that its pod drains.
func (j *Judge) Leave() { j.leaving = true }

func (j *Judge) onStable() bool { return j.inUse && !j.used.Candidate && j.used.ETag == j.stable }

func (j *Judge) failOnStable() {
	if j.setup.Channel {
		j.past.Failed = cmp.Or(j.stable, j.past.Failed, fromCopy)
	}
	j.worked, j.held, j.worksSince = false, false, time.Time{}
}

// Memory returns what the next run must know if this one ends now.
func (j *Judge) Memory() Memory {
	m := j.past
	if j.used.Candidate && (!j.leaving || reasons[j.condition] != "") {
		m.Trial = j.used.ETag
	}
	// A start that ends in SIGKILL, or in a stop before it ever worked, has failed too.
	unproven := j.onStable() && !j.held && !j.exited && (!j.leaving || !j.worked)
	if unproven && j.setup.Channel && j.setup.Supervises {
		m.Failed = cmp.Or(m.Failed, j.stable, fromCopy)
	}
	return m
}

// Verdict returns the verdict on the newest document.
func (j *Judge) Verdict() client.Verdict { return j.On(j.newest.ETag) }

// On returns the verdict for a request that names a document. etag is empty in the first request.
func (j *Judge) On(etag string) client.Verdict {
	v := client.Verdict{ETag: etag, State: client.ReaderApplying}
	v.Facts = client.ReaderFacts{Kind: client.KindAgent, Unverified: j.setup.Unverified, Exited: j.exited}
	if j.past.Failed != "" {
		v.Facts.Stable = client.StableFailed
	} else if j.worked && j.setup.Channel {
		v.Facts.Stable = client.StableWorked
	}
	switch {
	case j.leaving:
		v.State = client.ReaderLeaving
	case etag == "" && j.past.Trial != "":
		v.State = "" // "applying" would announce a restart. The more exact rejection follows.
	case etag == "" || etag != j.newest.ETag:
	case j.refusal != "":
		v.State, v.Reason = client.ReaderRejected, j.refusal
	case etag != j.used.ETag:
	case j.condition == crashed:
		v.State, v.Reason = client.ReaderRejected, client.ReasonCrash
		v.Facts.ExitStatus = j.exitStatus
	case reasons[j.condition] != "":
		v.State, v.Reason = client.ReaderRejected, reasons[j.condition]
	case j.condition == Works:
		v.State = client.ReaderAccepted
	}
	return v
}
