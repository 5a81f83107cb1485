package sim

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
	scenarioKinds
)

var scenarioNames = [scenarioKinds]string{
	"none", "churn", "figure-8", "deposed", "frozen", "lonely", "reshape", "slow-leader", "laggard", "late",
	"echo", "rivals", "audience", "newcomer",
}

// scenarioHooks defines a scenario. configure adjusts the options. The other hooks inject faults, and may be
// nil.
type scenarioHooks struct {
	configure          func(o *Options, r *rand.Rand)
	onElected          func(p *scenarioRunner, leader *node)
	onFirstCommit      func(p *scenarioRunner, leader *node)
	onMembershipChange func(p *scenarioRunner, leader *node)
}

func (s scenario) hooks() scenarioHooks {
	return [scenarioKinds]scenarioHooks{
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
		scenarioNewcomer:   {configure: configureNewcomer},
		scenarioAudience:   {configure: configureAudience, onElected: (*scenarioRunner).isolateWithLearners},
	}[s]
}

// String is the scenario's name.
func (s scenario) String() string { return scenarioNames[s] }

// scenarioRunner calls the hooks of a run's scenario during the safety phase.
type scenarioRunner struct {
	w     *world
	hooks scenarioHooks
}

func (p *scenarioRunner) begin(w *world) { p.w, p.hooks = w, w.options.Scenario.hooks() }

// onElected is called for every new leader, in the middle of its first step. A hook that stops the node must
// schedule that for later.
func (p *scenarioRunner) onElected(n *node) {
	if p.w != nil && !p.w.healed && p.hooks.onElected != nil {
		p.hooks.onElected(p, n)
	}
}

// onFirstCommit is called at a leader's first commit, before any other node learns of it.
func (p *scenarioRunner) onFirstCommit(n *node) {
	if p.w != nil && !p.w.healed && p.hooks.onFirstCommit != nil {
		p.hooks.onFirstCommit(p, n)
	}
}

// onMembershipChange is called after a node has received a request to change the membership.
func (p *scenarioRunner) onMembershipChange(n *node) {
	if p.w != nil && !p.w.healed && p.hooks.onMembershipChange != nil {
		p.hooks.onMembershipChange(p, n)
	}
}

// later calls do after d, unless the node has exited or is paused by then, or the safety phase has ended.
func (p *scenarioRunner) later(n *node, d time.Duration, do func()) {
	incarnation := n.incarnation
	p.w.after(d, func() {
		if n.incarnation == incarnation && !n.paused && !p.w.healed {
			do()
		}
	})
}

// timeout returns the longest election timeout.
func (p *scenarioRunner) timeout() time.Duration { return p.w.options.Timeout() }

func configureChurn(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 4, 5, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.Faults[faultCrash] = max(o.Faults[faultCrash], 1)
	o.FaultEvery = o.Timeout() * 8
	o.Reads = 0.3
}

// failNewLeader usually crashes, pauses or isolates a new leader after a few messages.
func (p *scenarioRunner) failNewLeader(n *node) {
	w := p.w
	if w.chance(0.2) {
		return
	}
	p.later(n, w.upTo(w.options.Delay*time.Duration(1+w.random.IntN(8))+w.options.DiskDelay), func() {
		kind := pick(w.random, faultCrash, faultCrash, faultPause, faultIsolate)
		w.injectFault(kind, n, w.about(p.timeout()*2))
	})
}

func configureFigure8(o *Options, r *rand.Rand) {
	o.Voters, o.Spares, o.ChangeEvery = 5, 0, 0
	o.MaxAppendBytes, o.MaxInflightAppends = 1, 1
	o.Clients, o.RequestTimeout = max(o.Clients, 4), o.Timeout()*4
	o.Drop, o.TailChance, o.Reads = 0, 0, 0.1
	o.SnapshotEntries = 10_000
	o.Faults, o.FaultEvery = [faultKinds]int{}, 0
	o.BatchChance = 0
}

// crashAfterPartialReplication crashes a new leader within three timeouts, and restarts it soon. Usually the
// leader can first send only a few messages, to at most two followers.
func (p *scenarioRunner) crashAfterPartialReplication(n *node) {
	w := p.w
	maxDelay := p.timeout() * 3
	if w.chance(0.8) {
		keep := [maxNodes]bool{}
		for range w.random.IntN(3) {
			keep[w.random.IntN(len(w.nodes))] = true
		}
		for _, other := range w.nodes {
			if other != n && !keep[other.slot] {
				w.cutLink(n, other, p.timeout()*2)
			}
		}
		maxDelay = (w.options.Delay*2 + w.options.DiskDelay) * time.Duration(1+w.random.IntN(6))
	}
	p.later(n, w.upTo(maxDelay), func() { p.crashAndDropMessages(n) })
}

// crashAndDropMessages crashes a leader briefly, and drops the messages that it has just sent.
func (p *scenarioRunner) crashAndDropMessages(n *node) {
	w := p.w
	for _, other := range w.nodes {
		// Overwrite any longer cut, so that the node reaches all peers after its restart.
		w.link(n, other).cutUntil = w.now + w.options.Delay
	}
	w.injectFault(faultCrash, n, w.about(p.timeout()))
}

// crashAfterCommit usually crashes a leader that has just committed, and drops its messages in flight, so that
// no other node learns of the commit.
func (p *scenarioRunner) crashAfterCommit(n *node) {
	w := p.w
	if w.chance(0.3) {
		return
	}
	w.isolate(n, w.options.Delay*2)
	p.later(n, 1, func() { p.crashAndDropMessages(n) })
}

func configureDeposed(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.Reads = 0.6
	o.Clients = max(o.Clients, 4)
}

func (p *scenarioRunner) isolateLater(n *node) {
	p.later(n, p.w.about(p.timeout()), func() { p.w.injectFault(faultIsolate, n, p.w.about(p.timeout()*3)) })
}

func (p *scenarioRunner) freezeLater(n *node) {
	p.later(n, p.w.about(p.timeout()), func() { p.w.injectFault(faultPause, n, p.timeout()+p.w.about(p.timeout())) })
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
func (p *scenarioRunner) interrupt(n *node) {
	w := p.w
	if w.chance(0.5) {
		return
	}
	p.later(n, w.upTo(w.options.Delay*2+w.options.DiskDelay), func() {
		w.injectFault(pick(w.random, faultIsolate, faultOneWay, faultSplit, faultCrash), n, w.about(p.timeout()*3))
	})
}

func configureSlowLeader(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.DiskDelay = min(o.DiskDelay, o.Timeout()/15)
}

func (p *scenarioRunner) slowThenCrash(n *node) {
	p.w.injectFault(faultSlowDisk, n, p.timeout()*4)
	p.later(n, p.w.about(p.timeout()*2), func() { p.w.injectFault(faultCrash, n, p.w.about(p.timeout())) })
}

func configureLaggard(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.SnapshotEntries = pick(r, 3, 8)
	o.CacheBytes = 1
	o.Reads = 0.2
}

// isolateFollower picks a random node and, unless it is the leader n, isolates it for a long time.
func (p *scenarioRunner) isolateFollower(n *node) {
	w := p.w
	other := w.nodes[w.random.IntN(len(w.nodes))]
	if other == n {
		return
	}
	w.trace.logf(traceFault, other, "scenario: left behind")
	w.count(FaultIsolate)
	w.isolate(other, w.about(p.timeout()*10))
}

func configureLate(o *Options, r *rand.Rand) {
	o.TailChance, o.TailDelay = pick(r, 0.05, 0.2), o.Timeout()*6
	o.InOrder = false
	o.Repeat = 0.1
	o.ChangeEvery = o.Timeout() * 2
	o.Spares = max(1, min(o.Spares, maxNodes-o.Voters))
}

func configureNewcomer(o *Options, r *rand.Rand) {
	o.Voters, o.Spares = pick(r, 2, 3), 2
	o.ChangeEvery = o.Timeout()
	o.Clients, o.Reads = 6, 0.05
	o.Think = o.Duration * time.Duration(o.Clients) / 900
	o.Delay, o.DiskDelay = o.Timeout()/20, o.Timeout()/50
	o.Drop, o.TailChance, o.Skew = 0, 0, 0
	o.MaxAppendBytes, o.MaxInflightAppends = 1, 2
	o.SnapshotEntries = pick(r, 400, 10_000)
	o.FaultEvery = max(o.FaultEvery, o.Timeout()*8)
}
