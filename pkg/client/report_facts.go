package client

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// RescueHold is how long a program must work before its reader forgets a failure on the
	// stable release, and before other failing readers follow it to a candidate.
	RescueHold = 30 * time.Second
	// MaxReaderPods limits ReaderFacts.Pods.
	MaxReaderPods = 20
	// RevertBake is the longest bake of a revert's steps and trial. Only its last bake is whole.
	RevertBake = 10 * time.Second

	factsHeader  = "Conclave-Reader-Facts"
	adviceHeader = "Conclave-Channel"
)

// ReaderKind says what sends a reader's reports.
type ReaderKind string

// The kinds of readers.
const (
	KindAgent   ReaderKind = "agent"
	KindProgram ReaderKind = "program"
	KindExport  ReaderKind = "export"
)

// StableVerdict says how a reader did on the channel's stable release.
type StableVerdict string

const (
	// StableWorked lets a new leader blame the candidate for the reader's failure at once.
	StableWorked StableVerdict = "worked"
	// StableFailed asks for the candidate. Keep sending it while the reader runs the candidate.
	StableFailed StableVerdict = "failed"
)

// ReaderWait says why a reader has no verdict yet. No timeout runs meanwhile.
type ReaderWait string

const (
	// WaitProgress means that an update of several pods makes progress.
	WaitProgress ReaderWait = "progress"
	// WaitRoom means that no pod can try the document now.
	WaitRoom ReaderWait = "room"
	// WaitPods means that some pods of an export are starting or blocked. It delays the end of
	// a bake, while the other waits restart the bake. It needs RetryLevel.
	WaitPods ReaderWait = "pods"
)

// ReaderUpdate says that an export has given the candidate to its workloads.
type ReaderUpdate string

const (
	// UpdateShared makes a ConfigChannel's newer keys wait for the rollout's end.
	UpdateShared ReaderUpdate = "shared"
	// UpdateBlocked means that the update can't go on, so newer keys don't wait for it.
	UpdateBlocked ReaderUpdate = "blocked"
)

// ReaderFacts help a rollout to interpret a verdict. Send them with every request of a
// reader. Members of 0.3.0 ignore them.
type ReaderFacts struct {
	// Kind is required with any other fact.
	Kind   ReaderKind
	Stable StableVerdict
	// Exited means that the program ended with status 0 by itself. It needs ReaderLeaving.
	Exited bool
	// ExitStatus goes with ReasonCrash. Nodes after 0.4.0 show a status from 1 to 255.
	ExitStatus int
	// Unverified means that nothing shows that the program has read the document.
	Unverified bool
	// NoTrial marks an export that can't try a candidate on extra pods. It gets the
	// candidate in the last step.
	NoTrial bool
	// Trial means that an export's verdict covers only its trial pods.
	Trial bool
	// Waiting needs ReaderApplying.
	Waiting ReaderWait
	// Pods names an export's pods that run the document. JoinPods builds it.
	Pods string

	// The other facts are for exports, and need RetryLevel; see AtLevel.

	// Cause says what a rejection of the candidate shows. It needs ReaderRejected.
	Cause WithdrawalCause
	// Group is a reader's name. A rollout selects all exports of one group together.
	Group string
	// NoReplicas means that the workloads are scaled to zero. It needs ReaderLeaving.
	NoReplicas bool
	// Deleted means that the export no longer exists. It needs ReaderLeaving.
	Deleted bool
	Update  ReaderUpdate
}

// AtLevel returns the facts that all members of a store at a feature level accept.
func (f ReaderFacts) AtLevel(level int) ReaderFacts {
	if level >= RetryLevel {
		return f
	}
	f.Cause = ""
	f.Group = ""
	f.NoReplicas = false
	f.Deleted = false
	f.Update = ""
	if f.Waiting == WaitPods {
		f.Waiting = WaitProgress
	}
	return f
}

// JoinPods returns the first MaxReaderPods names in sorted order, for ReaderFacts.Pods.
func JoinPods(names []string) string {
	return strings.Join(slices.Sorted(slices.Values(names))[:min(len(names), MaxReaderPods)], ",")
}

// String returns the value of the header Conclave-Reader-Facts.
func (f ReaderFacts) String() string {
	var parts []string
	add := func(set bool, part string) {
		if set {
			parts = append(parts, part)
		}
	}
	add(f.Kind != "", "kind="+string(f.Kind))
	add(f.Stable != "", "stable="+string(f.Stable))
	add(f.Exited, "exit=0")
	add(f.ExitStatus != 0, "x-status="+strconv.Itoa(f.ExitStatus)) // Members of 0.4.0 refuse a new fact without x-.
	add(f.Unverified, "acceptance=unverified")
	add(f.NoTrial, "trial=none")
	add(f.Trial, "scope=trial")
	add(f.Waiting != "", "waiting="+string(f.Waiting))
	add(f.Pods != "", "pods="+f.Pods)
	add(f.Cause != "", "cause="+string(f.Cause))
	add(f.Group != "", "group="+f.Group)
	add(f.NoReplicas, "replicas=0")
	add(f.Deleted, "export=deleted")
	add(f.Update != "", "update="+string(f.Update))
	return strings.Join(parts, "; ")
}

// ChannelAdvice is what a channel tells a reader that sends ReaderFacts. It is zero from a
// member of 0.3.0. It can change while the document's ETag stays.
type ChannelAdvice struct {
	// Level is the store's feature level.
	Level int
	// Rollout is the ID of the running rollout, or 0.
	Rollout uint64
	// Last means that the document is the candidate, and the rollout is in its last step.
	Last bool
	// Rescue means that the document is the candidate, and the reader fails on the stable release.
	Rescue bool
	// Revert means that the document is the candidate, which has the values of the previous
	// release. A trial then lasts at most RevertBake.
	Revert bool
	// NeedsTrial means that the document is the candidate of a retry, and has failed in a trial
	// before. An export must wait until it has room for another.
	NeedsTrial bool
	// Uncounted means that the caller is not among the channel's reporters.
	Uncounted bool
	// These come from the channel's policy.
	Bake, Timeout, Silence time.Duration
	TolerancePercent       int
}

// parseAdvice skips unknown parts, which later versions may add.
func parseAdvice(header string) (a ChannelAdvice) {
	for part := range strings.SplitSeq(header, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		number, _ := strconv.Atoi(value)
		millis := time.Duration(number) * time.Millisecond
		switch key {
		case "level":
			a.Level = number
		case "rollout":
			a.Rollout, _ = strconv.ParseUint(value, 10, 64)
		case "last":
			a.Last = true
		case "rescue":
			a.Rescue = true
		case "revert":
			a.Revert = true
		case "needs-trial":
			a.NeedsTrial = true
		case "uncounted":
			a.Uncounted = true
		case "bake-ms":
			a.Bake = millis
		case "timeout-ms":
			a.Timeout = millis
		case "silence-ms":
			a.Silence = millis
		case "tolerance":
			a.TolerancePercent = number
		}
	}
	return a
}
