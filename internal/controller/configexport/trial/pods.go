package trial

import (
	"cmp"
	"fmt"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// holdTime is how long something must last before it counts: a pod's readiness after an exit,
	// a workload's failure on the stable content, and the trial of a rescue or a revert.
	holdTime = 10 * time.Second
	// unreadyLimit is how long a pod that has been ready may be unready.
	unreadyLimit = 30 * time.Second
	// recoveryTime covers the kubelet's first two back-offs.
	recoveryTime = 15 * time.Second
	// createTime is how long a pod may wait for its volumes and containers before it counts as blocked.
	createTime = 30 * time.Second
	// unknownCode is the code of an exit that only a restart count shows.
	unknownCode = -1
)

// Pod is a pod that is neither terminating nor disrupted.
type Pod struct {
	Name, UID string
	// Current is set if the pod has its workload's current template.
	Current bool
	// Started is when the pod got its node, or the last start of one of its containers.
	// The end of an init container counts as a start.
	Started time.Time
	// InitTime is the longest run of an init container that has completed.
	InitTime time.Duration
	// Running is set if a container runs.
	Running bool
	// Creating is set if the pod waits only for the kubelet to create a container.
	Creating bool
	// Since is when Ready last changed, or else when the pod got its node.
	Ready bool
	Since time.Time
	// WasReady is set for an unready pod that has been ready since Started.
	WasReady bool
	// Exits has the last exit of each container that has exited.
	Exits []Exit
	// Unready names the containers that run, but aren't ready.
	Unready []string
	// UnreadyStarted is when the first of them started.
	UnreadyStarted time.Time
	// LacksKey describes a container that can't start without a key.
	LacksKey string
	// KeySourceKind and KeySourceName identify the object that lacks the key, if the kubelet names it.
	KeySourceKind, KeySourceName string
	// Ended says why the pod has stopped for good, such as its own storage limit.
	Ended   string
	Blocked Obstacle
}

// Exit is the last exit of a container.
type Exit struct {
	Container         string
	Code              int32
	Reason            string
	Started, Finished time.Time
	// Count is how often the container has exited.
	Count int32
	// Down is set until it runs again.
	Down bool
	// Restarted is when it began to run again.
	Restarted time.Time
}

// Obstacle says why Kubernetes can't run a pod with any content. The zero value is none.
type Obstacle struct {
	Lacks Resource
	Text  string
}

// Resource is a kind of room that a pod needs. It is empty for other obstacles, such as a missing image.
type Resource string

// The kinds of room.
const (
	Node   Resource = "node"
	Quota  Resource = "quota"
	Volume Resource = "volume"
)

func (o Obstacle) exists() bool { return o.Text != "" }

// state is what a pod says about its content.
type state int

const (
	starting state = iota
	blocked
	works
	fails
)

// fault is evidence against a content. The zero value is none.
type fault struct {
	reason store.RejectReason
	text   string
}

func (f fault) exists() bool { return f.text != "" }

// standard is what a pod is measured against.
type standard struct {
	now     time.Time
	timeout time.Duration
	habits  habits
	// notBefore is the earliest start of the timeout, such as the end of an obstacle.
	notBefore time.Time
}

// state gives a pod its state. The fault says why it fails, or from which exit it is starting again.
func (p *Pod) state(s standard) (state, fault) {
	crash := s.habits.lastCrash(p)
	unreadyFor := s.now.Sub(p.Since)
	startingFor := s.now.Sub(latest(p.Started, s.notBefore))
	switch {
	case p.isBlocked(s.now):
		return blocked, fault{}
	case p.Ended != "":
		return fails, p.fault(store.ReasonCrash, p.Ended)
	case crash != nil && crash.Down:
		return fails, p.exitFault(crash)
	case p.Ready && crash != nil && s.now.Sub(latest(crash.Finished, crash.Restarted)) < holdTime:
		return starting, p.exitFault(crash) // Without a probe, a crash loop is ready after each back-off.
	case p.Ready && !p.hasJustStumbled(s.now):
		return works, fault{}
	case p.LacksKey != "":
		return fails, p.fault(store.ReasonCrash, p.LacksKey)
	case p.Creating && crash == nil:
		return starting, fault{} // It counts as blocked soon, so even a short timeout must not fail it.
	case s.habits.interrupt(p) && (p.isDown() || startingFor < unreadyLimit):
		return works, fault{}
	case p.WasReady && !p.isDown() && min(unreadyFor, startingFor) >= unreadyLimit:
		return fails, p.fault(store.ReasonProbe, fmt.Sprintf("was ready, and then unready for %v", unreadyLimit))
	case !p.WasReady && startingFor >= s.timeout:
		return fails, p.fault(store.ReasonProbe, fmt.Sprintf("didn't become ready within %v", s.timeout))
	case crash != nil && !p.WasReady:
		return starting, p.exitFault(crash)
	}
	return starting, fault{}
}

func (p *Pod) isBlocked(now time.Time) bool {
	isUsualWait := (p.Creating || p.Blocked.Lacks == Volume) && now.Sub(p.Started) < createTime
	return p.Blocked.exists() && !isUsualWait
}

// isDown reports whether a container has exited, and doesn't run again yet.
func (p *Pod) isDown() bool {
	for _, e := range p.Exits {
		if e.Down {
			return true
		}
	}
	return false
}

// lastingCrash returns an exit with an error after which a container has been down for recoveryTime, or nil.
// A restart after such a back-off ends it only once the pod is ready.
func (p *Pod) lastingCrash(now time.Time) *Exit {
	for i := range p.Exits {
		e := &p.Exits[i]
		downFor := cmp.Or(e.Restarted, now).Sub(e.Finished)
		recovered := !e.Down && (p.Ready || p.WasReady)
		if !recovered && e.Code != 0 && downFor >= recoveryTime {
			return e
		}
	}
	return nil
}

// hasRun reports whether one of the pod's containers has started.
func (p *Pod) hasRun() bool { return p.Ready || p.Running || len(p.Unready) > 0 || len(p.Exits) > 0 }

// startDuration returns the longest stage of a ready pod's start: an init container, or the wait for readiness.
func (p *Pod) startDuration() time.Duration { return max(p.InitTime, p.Since.Sub(p.Started)) }

// hasJustStumbled reports whether a short run has ended, and the next hasn't lasted yet. Even
// if that is a habit, the pod may be in a crash loop.
func (p *Pod) hasJustStumbled(now time.Time) bool {
	last := p.lastExit()
	return last != nil && last.runTime() < holdTime && now.Sub(p.Started) < holdTime
}

// lastExit returns nil if no container has exited.
func (p *Pod) lastExit() (last *Exit) {
	for i := range p.Exits {
		if last == nil || p.Exits[i].Finished.After(last.Finished) {
			last = &p.Exits[i]
		}
	}
	return last
}

// readySince also notices a restart that was too quick to make the pod unready.
func (p *Pod) readySince() time.Time { return latest(p.Since, p.Started) }

// isSteady reports whether the pod has been ready for holdTime.
func (p *Pod) isSteady(now time.Time) bool { return p.Ready && now.Sub(p.readySince()) >= holdTime }

// wasReadyUntil reports whether an exit ended a run of at least holdTime, and the pod's readiness with it.
func (p *Pod) wasReadyUntil(e *Exit) bool {
	turnedUnreadyLate := !p.Ready && p.Since.Sub(e.Started) >= holdTime
	return turnedUnreadyLate && e.runTime() >= holdTime && e.Finished.Sub(p.Since).Abs() < unreadyLimit
}

// hasLostReadiness reports whether an unready pod was ready in this run or the one before.
func (p *Pod) hasLostReadiness() bool {
	last := p.lastExit()
	return p.WasReady || last != nil && p.wasReadyUntil(last)
}

func (p *Pod) fault(reason store.RejectReason, text string) fault {
	return fault{reason, "pod " + p.Name + " " + text}
}

// exitFault leaves out the termination message, which may quote a sensitive value.
func (p *Pod) exitFault(e *Exit) fault {
	if e.Code == unknownCode {
		return p.fault(store.ReasonCrash, fmt.Sprintf("failed: container %s was restarted", e.Container))
	}
	return p.fault(store.ReasonCrash, fmt.Sprintf("failed: container %s exited with code %d (%s)", e.Container, e.Code, e.Reason))
}

// obstacle returns Blocked with the pod's name in its text.
func (p *Pod) obstacle() Obstacle {
	return Obstacle{p.Blocked.Lacks, "pod " + p.Name + " " + p.Blocked.Text}
}

func (e *Exit) runTime() time.Duration { return e.Finished.Sub(e.Started) }

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
