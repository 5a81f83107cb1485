package fleet

import (
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"
)

// This file models the stages that an export's pod may pass before it is available: an init container, a
// readiness gate, and minReadySeconds.

const gateName = "example.com/registered"

// Pods limits the seconds that a seed may choose for each stage, and for the whole start of a pod.
type Pods struct{ init, gate, minReady, start int }

var (
	// PlainPods have no init containers, readiness gates or minReadySeconds.
	PlainPods = Pods{}
	// QuickPods start fast enough for the promise Floor, by which a workload may lack working pods for at most
	// 90 s. Delivering a fix to a failing workload takes about 35 s, plus three pod starts in a row, which
	// leaves 18 s for each start.
	QuickPods = Pods{init: 8, gate: 8, minReady: 8, start: 18}
	// SlowPods take up to 43 s to get ready, and 30 s more to be available.
	SlowPods = Pods{init: 20, gate: 15, minReady: 30, start: 43}
)

// startStages has the stages of one app's pods. The zero value has no stages.
type startStages struct {
	// initSeconds is how long the init container runs, or 0 without an init container.
	initSeconds int
	// initChecks is set if the init container checks the configuration. A crash that the program would have at its
	// start then happens in the init container instead, even a crash that happens on every version.
	initChecks bool
	// forgetsInitRuns is set for a kubelet up to 1.35, which keeps only the restart count of a completed init container.
	forgetsInitRuns bool
	// gateSeconds is how long after the containers' first readiness the gate opens, or 0 without a gate.
	gateSeconds     int
	minReadySeconds int
}

// chooseStartStages gives each export its stages, and sometimes a lost node or a new build.
// It has its own random source, so that a seed's other choices are the same without it.
func (w *world) chooseStartStages(random *rand.Rand, longest Pods) {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	for _, a := range w.apps {
		if a.kind != export {
			continue
		}
		if oneIn(4) {
			a.initSeconds = 1 + random.IntN(longest.init)
			a.initChecks = oneIn(2)
			a.forgetsInitRuns = oneIn(2)
		}
		if oneIn(4) {
			// The init container, the program's startup and the gate together must fit into longest.start.
			a.gateSeconds = min(1+random.IntN(longest.gate), longest.start-a.initSeconds-a.startup)
		}
		if oneIn(4) {
			a.minReadySeconds = 1 + random.IntN(longest.minReady)
		}
		// The simulator pauses a lost node's containers, which would distort the run times of an exitPattern.
		mayLoseNode := a.gateSeconds > 0 && a.exitPattern == noExitPattern && w.change == good
		if mayLoseNode && oneIn(2) {
			w.at(commitAt+random.IntN(200), "the newest pod of "+a.name+" loses its node", a.loseNewestPodsNode)
		}
		if w.changeFailsWithinBake() && oneIn(10) {
			w.at(commitAt+200+random.IntN(400), "a new build of "+a.name, a.deployBuild)
		}
	}
}

func (p *pod) initializes() bool { return p.app.initSeconds > 0 && p.initializedAt == 0 }

// runInit simulates a second of the init container.
func (p *pod) runInit() {
	a, now := p.app, p.w.now
	if !p.init.up {
		if now >= p.init.startAt {
			p.start(&p.init)
			p.readContent()
		}
		return
	}
	f := p.faultOn(p.version)
	switch {
	case a.initChecks && a.exitPattern == crashesOnceAtStart && p.init.exits == 0:
		p.baselineExit(&p.init, 1)
	// The program would crash 0 s after its start, so the init container's check fails.
	case a.initChecks && f.at(0) == crashes:
		p.recordFailure(f.cause)
		p.exit(&p.init, 1)
	case now-p.init.started >= a.initSeconds:
		p.init.up = false
		p.initializedAt = now
		p.cleanSince = now // The program hasn't run yet.
		p.workload.revision++
	}
}

func (p *pod) initStatus() corev1.ContainerStatus {
	status := p.init.status("init", false)
	if p.initializes() {
		return status
	}
	status.Ready = true
	status.RestartCount = int32(p.init.exits)
	status.State = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		StartedAt: metaTimeAt(p.init.started), FinishedAt: metaTimeAt(p.initializedAt),
	}}
	if p.app.forgetsInitRuns {
		status.LastTerminationState = corev1.ContainerState{}
	}
	return status
}

// runGate simulates the controller of a load balancer. It opens the readiness gate once, and never closes it.
func (p *pod) runGate() {
	if p.gateOpensAt == 0 && p.containersAreReady() {
		p.gateOpensAt = p.w.now + p.app.gateSeconds
	}
}

func (p *pod) gateIsOpen() bool { return p.gateOpensAt > 0 && p.w.now >= p.gateOpensAt }

func (p *pod) containersAreReady() bool { return p.main.up && p.passesProbe && !p.lacksHelper() }

func (p *pod) isAvailable() bool { return p.ready && p.w.now-p.readyChanged >= p.app.minReadySeconds }

// available counts the pods of a set that have been ready for minReadySeconds.
func (l *workload) available(set *replicaSet) int {
	if l.app.minReadySeconds == 0 {
		return set.ready
	}
	return l.count(func(p *pod) bool { return p.set == set && p.isAvailable() })
}
