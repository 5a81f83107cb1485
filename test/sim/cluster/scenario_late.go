package cluster

import (
	"math/rand/v2"
	"time"
)

// The scenarios in this file produce replies that must not count towards a quorum, because they are late or come
// from learners.

// echoTimeoutRatio is the ratio of the longest to the shortest election timeout in scenarioEcho. A leader steps
// down only after the longest timeout without replies, but a follower may campaign after the shortest. A high
// ratio thus gives the followers time to elect a new leader while the old one still leads.
const echoTimeoutRatio = 4

// configureEcho sets up scenarioEcho, in which a deposed leader still receives old replies. If it wrongly takes
// them as proof that it leads, it serves a stale read. To expose that read, the clients use a single key and
// read often, on a fast network without random faults.
func configureEcho(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 3, 3, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.ElectionTicksMin = min(o.ElectionTicksMin, 8)
	o.ElectionTicksMax = o.ElectionTicksMin * echoTimeoutRatio
	o.HeartbeatTicks = min(o.HeartbeatTicks, o.ElectionTicksMin/2)
	o.Delay = o.Timeout() / 50
	o.DiskDelay = o.Timeout() / 50
	o.Drop = 0
	o.TailChance = 0
	o.InOrder = true
	o.Skew = 0
	o.Faults = [numFaultKinds]int{}
	o.FaultEvery = 0
	o.Clients = 6
	o.Reads = 0.6
	o.Keys = 1
	o.Think = min(o.Think, o.Timeout()/4)
	o.ApplyDelay = o.Timeout() / 1000
}

// delayRepliesThenCut delays all messages to a leader by three quarters of the time after which it would step
// down, and later cuts its outbound links. The followers elect a new leader while the old one still receives
// their replies.
func (sr *scenarioRunner) delayRepliesThenCut(n *node) {
	w := sr.w
	late := sr.timeout() * 3 / echoTimeoutRatio
	sr.later(n, w.randomAround(sr.timeout()), func() {
		w.trace.logf(traceFault, n, "scenario: hears everything late")
		for _, other := range w.nodes {
			l := w.link(other, n)
			l.extraDelay = late
			l.slowUntil = w.now + sr.timeout()*4
		}
		sr.later(n, late+w.randomUpTo(sr.timeout()), func() {
			w.trace.logf(traceFault, n, "scenario: is heard no more")
			w.count(FaultOneWay)
			for _, other := range w.nodes {
				w.cutLink(n, other, sr.timeout()*3)
			}
		})
	})
}

// configureRivals makes timeouts nearly equal and messages slow, so that votes split repeatedly and old votes
// arrive in new terms.
func configureRivals(o *Options, r *rand.Rand) {
	o.Voters = pick(r, 4, 5, 5)
	o.Spares = min(o.Spares, maxNodes-o.Voters)
	o.ElectionTicksMin = max(o.ElectionTicksMin, 6)
	o.ElectionTicksMax = o.ElectionTicksMin + 1 + r.IntN(2)
	o.HeartbeatTicks = min(o.HeartbeatTicks, o.ElectionTicksMin/2)
	o.Delay = o.Timeout() / pick[time.Duration](r, 2, 3)
	o.InOrder = false
	o.TailChance = pick(r, 0, 0.1)
	o.TailDelay = o.Timeout()
	o.DiskDelay = o.Timeout() / 20
	o.Drop = pick(r, 0, 0.1)
}

// configureAudience sets up scenarioAudience. It is like configureEcho, with spare nodes that soon become
// learners.
func configureAudience(o *Options, r *rand.Rand) {
	configureEcho(o, r)
	o.Voters = 3
	o.Spares = pick(r, 2, 3, 4)
	o.ChangeEvery = o.Timeout() / 2
	o.Duration *= 2
}

// isolateWithLearners partitions a leader and all learners from the other voters, which elect a new leader. The
// learners keep replying to the old leader, and may outnumber the voters.
func (sr *scenarioRunner) isolateWithLearners(n *node) {
	w := sr.w
	sr.later(n, w.randomAround(sr.timeout()*3), func() {
		active := n.loop.Membership().Membership
		w.trace.logf(traceFault, n, "scenario: alone with its learners")
		w.count(FaultSplit)
		for _, voter := range w.nodes {
			if voter == n || !active.IsVoter(voter.id) {
				continue
			}
			for _, other := range w.nodes {
				if other == n || !active.IsVoter(other.id) {
					w.cutLink(voter, other, sr.timeout()*3)
					w.cutLink(other, voter, sr.timeout()*3)
				}
			}
		}
	})
}
