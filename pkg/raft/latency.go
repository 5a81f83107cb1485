package raft

// A leader measures each follower's disk by the time from appending an entry to the follower's acknowledgement.
// That time covers a sync and a round trip, as each of an election's two steps does. It needs no help from the
// follower, so it works with members of every version.

// quickAcksPerTimeout is how many acknowledgements in a row must fit into the minimum election timeout for a
// follower to count as quick. An election needs the time of two.
const quickAcksPerTimeout = 3

// appendTime records when a leader appended an entry. The zero value stands for no entry.
type appendTime struct {
	index Index
	tick  uint64
}

// ackTimer measures how long a follower takes to acknowledge an entry. It times one entry at a time.
type ackTimer struct {
	// awaited is the entry that is being timed. It is zero only if the follower has acknowledged the newest entry.
	awaited appendTime
	// lastTicks is the result for the previous entry.
	lastTicks int
}

// startAckTimers times the entry that the leader has just appended, for each follower whose timer is free.
func (r *Raft) startAckTimers() {
	r.lastAppend = appendTime{index: r.log.last, tick: r.ticks}
	for i := range r.followers {
		if timer := &r.followers[i].ackTimer; timer.awaited.index == 0 {
			timer.awaited = r.lastAppend
		}
	}
}

// updateAckTimer ends the measurement if the follower has acknowledged the awaited entry. It continues with the
// newest entry, so that the end of a burst is measured too.
func (r *Raft) updateAckTimer(p *progress) {
	timer := &p.ackTimer
	if timer.awaited.index == 0 || p.match < timer.awaited.index {
		return
	}
	timer.lastTicks = int(r.ticks - timer.awaited.tick)
	timer.awaited = appendTime{}
	if p.match < r.lastAppend.index {
		timer.awaited = r.lastAppend
	}
}

// ackTicks returns a follower's last measured time, or the age of its awaited entry if that age is greater.
func (r *Raft) ackTicks(p *progress) int {
	timer := &p.ackTimer
	if timer.awaited.index == 0 {
		return timer.lastTicks
	}
	return max(timer.lastTicks, int(r.ticks-timer.awaited.tick))
}

// outpacesLeader reports whether a follower has synced an entry for which the leader's disk is still waiting, in
// a time far below the election timeout.
//
// A leader with a stalled disk transfers its leadership to such a follower. A quick last measurement alone isn't
// enough. If the leader's disk stalls while it saves only the commit index, the followers have nothing to acknowledge.
// Their measurements may then be older than a slowdown of all disks, and the successor may be equally slow.
func (r *Raft) outpacesLeader(p *progress) bool {
	isAhead := p.match > r.log.durable
	isQuick := quickAcksPerTimeout*r.ackTicks(p) <= r.config.ElectionTicksMin
	return isAhead && isQuick
}
