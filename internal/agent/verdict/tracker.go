package verdict

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// During a rollout, some agents get a candidate release instead of their channel's stable one, and report
// whether their program works with it. A crash of the program may end the agent too, so two cases need saved
// state:
//
//   - The program crashes with the candidate. The next run rejects that candidate, and uses the stable release.
//   - The program fails on the stable release. The next run reports that, and the leader may rescue it by giving
//     it the candidate early.

// RescueWait is how long a starting agent waits for a rollout's candidate if its program has failed on the
// stable release; see Tracker.AwaitsRescue.
const RescueWait = 3 * time.Second

// unknownETag is saved as FailedETag if the program fails on the agent's saved copy, whose ETag isn't known.
const unknownETag = "copy"

// Setup has the agent's settings that affect its verdicts.
type Setup struct {
	// Channel is set if the agent reads through a channel.
	// Supervises is set if the agent runs the program.
	Channel, Supervises bool
	// Unverified is set if the agent doesn't notify the program of a changed file.
	Unverified bool
}

// SavedState is the state that an agent with --copy keeps across restarts. It is valid at any moment, so the
// agent may be killed without warning.
type SavedState struct {
	// CandidateETag is the ETag of the candidate that the program is running. A clean shutdown clears it. So if
	// a run finds it at its start, the previous run crashed or failed with that candidate. It is saved before the
	// candidate takes effect, because an out-of-memory kill leaves no time afterwards. A lost machine therefore
	// rejects a good candidate, which is the safe mistake.
	CandidateETag string
	// FailedETag is the ETag of the stable document on which the program failed.
	FailedETag string
}

// Document identifies a document from the store. The zero value means a saved copy of the stable document.
type Document struct {
	ETag      string
	Candidate bool
}

// Condition is the program's health with the document in use.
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
	// crashed means that the program exited with a status other than 0. Only Exit sets it.
	crashed
)

// isFailure reports whether the condition makes the agent reject the document.
func (c Condition) isFailure() bool { return rejectReasons[c] != "" }

// rejectReasons has the reason that is reported for each failing condition.
var rejectReasons = [...]client.RejectReason{
	ActionFails: client.ReasonAction,
	ProbeFails:  client.ReasonProbe,
	crashed:     client.ReasonCrash,
}

// Tracker derives the agent's verdict, such as accepted or rejected, from the events of one run. A copy of a
// Tracker is independent of the original.
//
// The agent calls Offer when a document arrives from the store, and Refuse or Use each time it tries to apply one.
// A saved copy gets only Use. After Use, Observe and Exit record how the program fares with the document.
type Tracker struct {
	setup Setup
	// newest is the last document from the store.
	newest Document
	// rejection says why newest isn't in use, or is empty.
	rejection client.RejectReason
	// delivered is the document that the program has, once hasDelivered is set. condition is the program's
	// health with it.
	delivered    Document
	hasDelivered bool
	condition    Condition
	// stayedHealthy is set once the program has worked with delivered for client.RescueHold. Only that clears an
	// earlier failure on it, as a program may crash soon after its start. worksSince is when the healthy period
	// began.
	stayedHealthy bool
	worksSince    time.Time
	// stableETag is the ETag of the last document from the store that wasn't a candidate.
	stableETag string
	// workedOnStable is set if the program has worked on that document, and hasn't failed on it since.
	workedOnStable bool
	// failures holds the failures that have happened, in the last run or this one. The method SavedState adds
	// those that the next run must assume if this one is killed now.
	failures SavedState
	// leaving is set once the agent shuts down or its pod drains. exitedCleanly is set, along with leaving, if
	// the program ended by itself with status 0.
	leaving, exitedCleanly bool
	// exitStatus is the program's exit status, if condition is crashed.
	exitStatus int
}

// Start returns the Tracker for a new run, given the state that the previous run saved.
func Start(saved SavedState, s Setup) Tracker {
	// A run normally avoids a candidate with which the last run crashed, and falls back on the stable release.
	// That is no help if the stable release has failed too, so then it runs whichever the channel serves.
	if saved.FailedETag != "" {
		saved.CandidateETag = ""
	}
	return Tracker{setup: s, failures: saved}
}

// AwaitsRescue reports whether a starting agent should wait for a rollout's candidate, because d is the stable
// document on which the program has failed. Starting with d would probably fail again, and the candidate would
// then have to wait out the restart backoff.
func (t *Tracker) AwaitsRescue(d Document) bool {
	return !t.hasDelivered && !d.Candidate && d.ETag == t.failures.FailedETag
}

// Offer records the store's newest document. It returns false for a candidate with which the last run crashed.
// The agent then uses its copy.
func (t *Tracker) Offer(d Document) (usable bool) {
	if d != t.newest {
		t.newest = d
		t.rejection = ""
	}
	if d.Candidate && d.ETag == t.failures.CandidateETag {
		t.rejection = client.ReasonCrash
		return false
	}
	// The store no longer offers a candidate that crashed, so forget it.
	t.failures.CandidateETag = ""
	// What is known about the previous stable document doesn't apply to a new one.
	if !d.Candidate && d.ETag != t.stableETag {
		t.stableETag = d.ETag
		t.workedOnStable = false
		if d.ETag != t.failures.FailedETag {
			t.failures.FailedETag = ""
		}
	}
	return true
}

// Refuse records that a document failed its validation or --check.
func (t *Tracker) Refuse(etag string) {
	if etag != t.newest.ETag {
		return
	}
	t.rejection = client.ReasonCheck
	if !t.newest.Candidate {
		t.failOnStable()
	}
}

// Use records that a document takes effect. Write SavedState to disk before the program gets the document.
func (t *Tracker) Use(d Document) {
	if d.ETag != t.delivered.ETag {
		t.condition = Starting
		t.resetHealthyPeriod()
	}
	t.delivered = d
	t.hasDelivered = true
	if d == t.newest {
		t.rejection = ""
	}
}

// Observe records the program's condition. Call it after each event, and at NextObservation.
func (t *Tracker) Observe(c Condition, now time.Time) {
	if t.leaving { // A program that drains may fail its probe.
		return
	}
	if t.condition == crashed { // A crash is final for this document.
		return
	}
	t.condition = c
	if c == Works {
		t.extendHealthyPeriod(now)
	} else {
		t.worksSince = time.Time{}
	}

	// Remember how the program fares on the stable document. Verdicts keep reporting that during a candidate.
	if !t.onStable() {
		return
	}
	switch {
	case c.isFailure():
		t.failOnStable()
	case c == Works:
		t.workedOnStable = true
		if t.stayedHealthy {
			t.failures.FailedETag = ""
		}
	}
}

// extendHealthyPeriod records that the program works now, and sets stayedHealthy once it has worked long enough.
func (t *Tracker) extendHealthyPeriod(now time.Time) {
	if t.worksSince.IsZero() {
		t.worksSince = now
	}
	if now.Sub(t.worksSince) >= client.RescueHold {
		t.stayedHealthy = true
	}
}

func (t *Tracker) resetHealthyPeriod() {
	t.stayedHealthy = false
	t.worksSince = time.Time{}
}

// NextObservation returns when Observe must be called even if the condition hasn't changed, or the zero time.
func (t *Tracker) NextObservation() time.Time {
	if t.stayedHealthy || t.leaving || t.worksSince.IsZero() {
		return time.Time{}
	}
	return t.worksSince.Add(client.RescueHold)
}

// Exit records that the program ended by itself with the document in use.
func (t *Tracker) Exit(code int) {
	switch {
	case t.leaving: // An exit during a shutdown or drain says nothing about the document.
	case code == 0:
		t.leaving = true
		t.exitedCleanly = true
	default:
		t.exitStatus = code
		t.Observe(crashed, time.Time{})
	}
}

// Leave records that the agent is shutting down, or that its pod drains.
func (t *Tracker) Leave() { t.leaving = true }

// onStable reports whether the program has the newest stable document.
func (t *Tracker) onStable() bool {
	return t.hasDelivered && !t.delivered.Candidate && t.delivered.ETag == t.stableETag
}

// failOnStable records that the stable document was refused, or that the program failed with it. Only a channel
// has rescues, so only there is the failure remembered.
func (t *Tracker) failOnStable() {
	t.workedOnStable = false
	t.resetHealthyPeriod()
	if !t.setup.Channel {
		return
	}
	// stableETag is empty if the agent runs on its saved copy. Keep the last run's ETag then, if there is one.
	if t.stableETag != "" {
		t.failures.FailedETag = t.stableETag
	} else if t.failures.FailedETag == "" {
		t.failures.FailedETag = unknownETag
	}
}

// SavedState returns the state that the next run needs if this run ends now. An agent that is killed along with
// its program can't record the failure. So the state presumes a failure until there is evidence against one.
func (t *Tracker) SavedState() SavedState {
	saved := t.failures
	if t.presumesCandidateCrashed() {
		saved.CandidateETag = t.delivered.ETag
	}
	if saved.FailedETag == "" && t.presumesStableFailed() {
		saved.FailedETag = cmp.Or(t.stableETag, unknownETag)
	}
	return saved
}

// presumesCandidateCrashed reports whether the next run must assume that the program crashed with a candidate.
func (t *Tracker) presumesCandidateCrashed() bool {
	cleanShutdown := t.leaving && !t.condition.isFailure()
	return t.delivered.Candidate && !cleanShutdown
}

// presumesStableFailed reports whether the next run must assume that the program failed on the stable document.
func (t *Tracker) presumesStableFailed() bool {
	// Only a channel has rescues, and only an agent that runs the program dies with it.
	if !t.setup.Channel || !t.setup.Supervises {
		return false
	}
	stoppedAfterWorking := t.leaving && t.workedOnStable
	succeeded := t.stayedHealthy || t.exitedCleanly || stoppedAfterWorking
	return t.onStable() && !succeeded
}

// Verdict returns the verdict on the newest document.
func (t *Tracker) Verdict() client.Verdict { return t.VerdictOn(t.newest.ETag) }

// VerdictOn returns the verdict to send in a request for the document with this ETag. etag is empty in the first
// request.
func (t *Tracker) VerdictOn(etag string) client.Verdict {
	v := client.Verdict{ETag: etag, Facts: t.facts()}
	isFirstRequest := etag == ""
	switch {
	case t.leaving:
		v.State = client.ReaderLeaving
	case isFirstRequest && t.failures.CandidateETag != "":
		// The last run crashed with a candidate. The state applying would tell the leader only that the reader has
		// restarted. So send no state now, and the rejection with its reason once the candidate is offered.
		v.State = ""
	case isFirstRequest || etag != t.newest.ETag: // The document hasn't reached Offer yet.
		v.State = client.ReaderApplying
	case t.rejection != "": // The agent has kept the document from the program.
		v.State = client.ReaderRejected
		v.Reason = t.rejection
	case etag != t.delivered.ETag: // The program doesn't have the document yet.
		v.State = client.ReaderApplying
	case t.condition.isFailure():
		v.State = client.ReaderRejected
		v.Reason = rejectReasons[t.condition]
		if t.condition == crashed {
			v.Facts.ExitStatus = t.exitStatus
		}
	case t.condition == Works:
		v.State = client.ReaderAccepted
	default: // The program is starting.
		v.State = client.ReaderApplying
	}
	return v
}

// facts returns the details that accompany every verdict, whichever document it concerns.
func (t *Tracker) facts() client.ReaderFacts {
	facts := client.ReaderFacts{Kind: client.KindAgent, Unverified: t.setup.Unverified, Exited: t.exitedCleanly}
	if t.failures.FailedETag != "" {
		facts.Stable = client.StableFailed
	} else if t.workedOnStable && t.setup.Channel {
		facts.Stable = client.StableWorked
	}
	return facts
}
