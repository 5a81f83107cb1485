package cluster

import (
	"math/rand/v2"
	"time"
)

// scenario is a pattern of correlated faults. Each scenario exposes a class of bugs that independent faults
// would take too long to find.
type scenario int

const (
	scenarioNone scenario = iota
	// scenarioChurn crashes, pauses or isolates leaders right after their election.
	scenarioChurn
	// scenarioFigure8: leaders reach one follower, crash and come back, so that
	// logs end differently everywhere (the paper's figure 8).
	scenarioFigure8
	// scenarioDeposed isolates leaders while clients still send them requests.
	scenarioDeposed
	// scenarioFrozen pauses leaders, which then resume with a backlog of old events.
	scenarioFrozen
	// scenarioLonely has only one or two voters, which crash and restart.
	scenarioLonely
	// scenarioReshape disconnects or crashes a leader that has begun a membership change.
	scenarioReshape
	// scenarioSlowLeader: leaders' disks are slower than all others, and they
	// crash.
	scenarioSlowLeader
	// scenarioLaggard: followers are cut off until only a snapshot brings them
	// back.
	scenarioLaggard
	// scenarioLate delivers some messages long after they were sent.
	scenarioLate
	// scenarioEcho delivers delayed replies to a leader while the others elect its successor.
	scenarioEcho
	// scenarioRivals causes split votes in term after term.
	scenarioRivals
	// scenarioAudience: leaders are cut off together with all learners.
	scenarioAudience
	// scenarioNewcomer adds members late, and requests their promotion before they have caught up with a long
	// log.
	scenarioNewcomer
	numScenarios
)

var scenarioNames = [numScenarios]string{
	"none", "churn", "figure-8", "deposed", "frozen", "lonely", "reshape", "slow-leader", "laggard", "late",
	"echo", "rivals", "audience", "newcomer",
}

// scenarioHooks defines a scenario. configure overrides the run's random options, so that the scenario's
// situation is likely to arise. The other hooks inject faults, and may be nil.
type scenarioHooks struct {
	configure          func(o *Options, r *rand.Rand)
	onElected          func(sr *scenarioRunner, leader *node)
	onFirstCommit      func(sr *scenarioRunner, leader *node)
	onMembershipChange func(sr *scenarioRunner, leader *node)
}

func (s scenario) hooks() scenarioHooks {
	return [numScenarios]scenarioHooks{
		scenarioChurn: {
			configure:     configureChurn,
			onElected:     (*scenarioRunner).failNewLeader,
			onFirstCommit: (*scenarioRunner).crashAfterCommit,
		},
		scenarioFigure8: {
			configure:     configureFigure8,
			onElected:     (*scenarioRunner).crashAfterPartialReplication,
			onFirstCommit: (*scenarioRunner).crashAfterCommit,
		},
		scenarioDeposed:    {configure: configureDeposed, onElected: (*scenarioRunner).isolateLater},
		scenarioFrozen:     {configure: configureDeposed, onElected: (*scenarioRunner).freezeLater},
		scenarioLonely:     {configure: configureLonely},
		scenarioReshape:    {configure: configureReshape, onMembershipChange: (*scenarioRunner).interrupt},
		scenarioSlowLeader: {configure: configureSlowLeader, onElected: (*scenarioRunner).slowThenCrash},
		scenarioLaggard:    {configure: configureLaggard, onElected: (*scenarioRunner).isolateFollower},
		scenarioLate:       {configure: configureLate},
		scenarioEcho:       {configure: configureEcho, onElected: (*scenarioRunner).delayRepliesThenCut},
		scenarioRivals:     {configure: configureRivals, onElected: (*scenarioRunner).failNewLeader},
		scenarioNewcomer:   {configure: configureNewMember},
		scenarioAudience:   {configure: configureAudience, onElected: (*scenarioRunner).isolateWithLearners},
	}[s]
}

// String is the scenario's name.
func (s scenario) String() string { return scenarioNames[s] }

// scenarioRunner calls the hooks of a run's scenario, from begin until the faults end. w is nil before begin.
type scenarioRunner struct {
	w     *world
	hooks scenarioHooks
}

func (sr *scenarioRunner) begin(w *world) {
	sr.w = w
	sr.hooks = w.options.Scenario.hooks()
}

func (sr *scenarioRunner) isActive() bool { return sr.w != nil && !sr.w.faultsEnded }

// onElected is called for every new leader. The node's messages and writes are still being processed then, so a
// hook that stops the node must schedule that with sr.later.
func (sr *scenarioRunner) onElected(n *node) {
	if sr.isActive() && sr.hooks.onElected != nil {
		sr.hooks.onElected(sr, n)
	}
}

// onFirstCommit is called at a leader's first commit, before any other node learns of it.
func (sr *scenarioRunner) onFirstCommit(n *node) {
	if sr.isActive() && sr.hooks.onFirstCommit != nil {
		sr.hooks.onFirstCommit(sr, n)
	}
}

// onMembershipChange is called after a node has received a request to change the membership.
func (sr *scenarioRunner) onMembershipChange(n *node) {
	if sr.isActive() && sr.hooks.onMembershipChange != nil {
		sr.hooks.onMembershipChange(sr, n)
	}
}

// later calls do after d, unless the node has exited or is paused by then, or the faults have ended.
func (sr *scenarioRunner) later(n *node, d time.Duration, do func()) {
	incarnation := n.incarnation
	sr.w.after(d, func() {
		if n.incarnation == incarnation && !n.paused && !sr.w.faultsEnded {
			do()
		}
	})
}

// timeout returns the longest election timeout.
func (sr *scenarioRunner) timeout() time.Duration { return sr.w.options.Timeout() }

func configureChurn(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 4, 5, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.Faults[faultCrash] = max(o.Faults[faultCrash], 1)
	o.FaultEvery = o.Timeout() * 8
	o.Reads = 0.3
}

// failNewLeader usually crashes, pauses or isolates a new leader after a few messages.
func (sr *scenarioRunner) failNewLeader(n *node) {
	w := sr.w
	if w.chance(0.2) {
		return
	}
	messageDelays := time.Duration(1 + w.random.IntN(8))
	maxDelay := messageDelays*w.options.Delay + w.options.DiskDelay
	sr.later(n, w.randomUpTo(maxDelay), func() {
		kind := pick(w.random, faultCrash, faultCrash, faultPause, faultIsolate)
		w.injectFault(kind, n, w.randomAround(sr.timeout()*2))
	})
}

// configureFigure8 makes leaders send one entry at a time, and turns off the random faults.
func configureFigure8(o *Options, r *rand.Rand) {
	o.Voters = 5
	o.Spares = 0
	o.ChangeEvery = 0
	o.MaxAppendBytes = 1
	o.MaxInflightAppends = 1
	o.Clients = max(o.Clients, 4)
	o.RequestTimeout = o.Timeout() * 4
	o.Drop = 0
	o.TailChance = 0
	o.Reads = 0.1
	o.SnapshotEntries = 10_000
	o.Faults = [numFaultKinds]int{}
	o.FaultEvery = 0
	o.BatchChance = 0
}

// crashAfterPartialReplication crashes a new leader, and restarts it soon. Four times in five, the leader
// reaches at most two followers and crashes within a few round trips, so only some logs get its entries.
// Otherwise it keeps all its links, and crashes within three election timeouts.
func (sr *scenarioRunner) crashAfterPartialReplication(n *node) {
	w := sr.w
	maxDelay := sr.timeout() * 3
	if w.chance(0.8) {
		reachable := [maxNodes]bool{}
		for range w.random.IntN(3) {
			reachable[w.random.IntN(len(w.nodes))] = true
		}
		for _, other := range w.nodes {
			if other != n && !reachable[other.slot] {
				w.cutLink(n, other, sr.timeout()*2)
			}
		}
		maxDelay = (w.options.Delay*2 + w.options.DiskDelay) * time.Duration(1+w.random.IntN(6))
	}
	sr.later(n, w.randomUpTo(maxDelay), func() { sr.crashAndDropMessages(n) })
}

// crashAndDropMessages crashes a leader briefly, and drops the messages that it has just sent.
func (sr *scenarioRunner) crashAndDropMessages(n *node) {
	w := sr.w
	for _, other := range w.nodes {
		// Cut the link for one message delay, which drops the messages in flight. Unlike cutLink, this also
		// shortens a longer cut, so that the node reaches all peers after its restart.
		w.link(n, other).cutUntil = w.now + w.options.Delay
	}
	w.injectFault(faultCrash, n, w.randomAround(sr.timeout()))
}

// crashAfterCommit usually crashes a leader that has just committed, and drops its messages in flight, so that
// no other node learns of the commit.
func (sr *scenarioRunner) crashAfterCommit(n *node) {
	w := sr.w
	if w.chance(0.3) {
		return
	}
	w.isolate(n, w.options.Delay*2)
	// The node is in the middle of a step, so crash it 1 ns later.
	sr.later(n, 1, func() { sr.crashAndDropMessages(n) })
}

func configureDeposed(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.Reads = 0.6
	o.Clients = max(o.Clients, 4)
}

func (sr *scenarioRunner) isolateLater(n *node) {
	sr.later(n, sr.w.randomAround(sr.timeout()), func() {
		sr.w.injectFault(faultIsolate, n, sr.w.randomAround(sr.timeout()*3))
	})
}

func (sr *scenarioRunner) freezeLater(n *node) {
	sr.later(n, sr.w.randomAround(sr.timeout()), func() {
		sr.w.injectFault(faultPause, n, sr.timeout()+sr.w.randomAround(sr.timeout()))
	})
}

func configureLonely(o *Options, r *rand.Rand) {
	o.Voters = 1 + r.IntN(2)
	o.Faults[faultCrash] = 4
	o.FaultEvery = o.Timeout() * pick[time.Duration](r, 2, 4)
}

func configureReshape(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 2, 3, 4)
	o.Spares = 2
	o.ChangeEvery = o.Timeout()
	o.FaultEvery = max(o.FaultEvery, o.Timeout()*4)
	o.Faults[faultIsolate] = 1
}

// interrupt disconnects or crashes, half of the time, a leader that has just begun a membership change.
func (sr *scenarioRunner) interrupt(n *node) {
	w := sr.w
	if w.chance(0.5) {
		return
	}
	sr.later(n, w.randomUpTo(w.options.Delay*2+w.options.DiskDelay), func() {
		w.injectFault(pick(w.random, faultIsolate, faultOneWay, faultSplit, faultCrash), n, w.randomAround(sr.timeout()*3))
	})
}

func configureSlowLeader(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.DiskDelay = min(o.DiskDelay, o.Timeout()/15)
}

func (sr *scenarioRunner) slowThenCrash(n *node) {
	sr.w.injectFault(faultSlowDisk, n, sr.timeout()*4)
	sr.later(n, sr.w.randomAround(sr.timeout()*2), func() {
		sr.w.injectFault(faultCrash, n, sr.w.randomAround(sr.timeout()))
	})
}

// configureLaggard makes nodes take a snapshot every few entries, so that the leader soon compacts the entries
// that an isolated follower lacks.
func configureLaggard(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.SnapshotEntries = pick(r, 3, 8)
	o.CacheBytes = 1
	o.Reads = 0.2
}

// isolateFollower picks a random node and, unless it is the leader n, isolates it for a long time.
func (sr *scenarioRunner) isolateFollower(n *node) {
	w := sr.w
	other := w.nodes[w.random.IntN(len(w.nodes))]
	if other == n {
		return
	}
	w.trace.logf(traceFault, other, "scenario: left behind")
	w.count(FaultIsolate)
	w.isolate(other, w.randomAround(sr.timeout()*10))
}

func configureLate(o *Options, r *rand.Rand) {
	o.TailChance = pick(r, 0.05, 0.2)
	o.TailDelay = o.Timeout() * 6
	o.InOrder = false
	o.Repeat = 0.1
	o.ChangeEvery = o.Timeout() * 2
	o.Spares = max(1, min(o.Spares, maxNodes-o.Voters))
}

// configureNewMember makes the log long and replication slow, so that a new member takes long to catch up.
func configureNewMember(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 2, 3)
	o.Spares = 2
	o.ChangeEvery = o.Timeout()
	o.Clients = 6
	o.Reads = 0.05
	o.Think = o.Duration * time.Duration(o.Clients) / 900
	o.Delay = o.Timeout() / 20
	o.DiskDelay = o.Timeout() / 50
	o.Drop = 0
	o.TailChance = 0
	o.Skew = 0
	o.MaxAppendBytes = 1
	o.MaxInflightAppends = 2
	o.SnapshotEntries = pick(r, 400, 10_000)
	o.FaultEvery = max(o.FaultEvery, o.Timeout()*8)
}
