package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// livenessTimeouts is how long a cluster may take to recover after all faults end, in maximum election timeouts.
// catchUpTime is allowed in addition.
//
// One timeout passes until no member believes in an old leader, and another until every candidate with an old
// term has had a reply. That leaves 14 election rounds of at most two timeouts each. A round fails if two
// members campaign at almost the same time. At worst, with seven members and only two timeout lengths, about
// half of the rounds fail, so all 14 fail about once in 10,000 runs. A failed pre-vote costs only the rest of a
// timeout, so recovery usually takes three or four timeouts.
const livenessTimeouts = 30

// heal starts the liveness phase, in which the cluster must recover. It ends all faults, shortens the delays and
// starts all nodes.
func (w *world) heal() {
	w.faultsEnded = true
	w.links = [maxNodes][maxNodes]link{}
	w.bandwidth = 0
	o := &w.options
	beat := time.Duration(o.HeartbeatTicks) * o.Tick
	o.Delay = min(o.Delay, beat/4)
	o.DiskDelay = min(o.DiskDelay, beat/4)
	o.ApplyDelay = min(o.ApplyDelay, beat/50)
	w.trace.logf(traceHealed, nil, "everything heals")
	for _, n := range w.nodes {
		n.tamperPending = false
		n.diskSlow = 0
		n.applySlow = 0
		n.stalledUntil = w.now
		n.setSpace(raft.SpacePlenty)
		n.setClock()
		if n.loop == nil {
			n.start()
		}
		n.resume()
	}
}

// catchUpTime returns the time allowed for replicating missing entries. At worst, each entry needs its own
// message, write, reply and apply step, and needs them again after a late snapshot.
func (w *world) catchUpTime() time.Duration {
	o := &w.options
	entries := time.Duration(len(w.oracle.entries))
	return 2 * entries * (2*o.Delay + 2*o.DiskDelay + o.ApplyDelay)
}

// requireProgress runs the healed cluster until every member has served a write and reads, and all members have
// converged. It fails the run if that takes too long.
func (w *world) requireProgress() {
	deadline := w.now + (livenessTimeouts+w.options.repairTimeouts())*w.options.Timeout() + w.catchUpTime()
	probes := map[raft.MemberID]*probe{}
	for {
		if w.now >= deadline {
			w.fail("the healed cluster has not come to rest within %d election timeouts and %v:\n%s",
				livenessTimeouts, w.catchUpTime(), w.describeNodes(probes))
		}
		w.runUntil(w.now + w.options.Timeout()/2)
		leader := w.leader()
		if leader == nil {
			continue
		}
		w.advanceLogForRepair(leader)
		probesDone := true
		for _, member := range leader.loop.Membership().Membership.Members {
			p := probes[member.ID]
			if p == nil {
				p = &probe{client: newClient(w), node: w.node(member.ID)}
				w.clients = append(w.clients, p.client)
				probes[member.ID] = p
			}
			done := p.step()
			probesDone = probesDone && done
		}
		if probesDone && w.settled(leader) {
			return
		}
	}
}

// settled reports whether the cluster has converged: no membership change is in progress, no node is corrupt or
// parked (quarantined), and every member has applied the leader's whole log.
func (w *world) settled(leader *node) bool {
	s := leader.loop.Status()
	if w.anyTampered() || w.anyParked() {
		return false
	}
	if s.Membership.IsJoint() || leader.loop.Membership().Index > s.Committed || s.Committed != s.Last {
		return false
	}
	for _, member := range s.Membership.Members {
		n := w.node(member.ID)
		if n == nil || raft.Index(n.machine.View().Index) != s.Last {
			return false
		}
	}
	return true
}

// probe sends a member one write and then a read of every key. It retries each until it succeeds.
type probe struct {
	client   *client
	node     *node
	wrote    bool
	keysRead int
	// seen is how many of the client's operations step has examined.
	seen int
}

// step reports whether all requests have succeeded. If not, it sends the next one, unless a request is in
// flight.
func (p *probe) step() bool {
	c := p.client
	w := c.w
	if p.node == nil {
		w.fail("a member of the healed cluster is gone for good")
	}
	// If an operation has ended since the last call, record whether it succeeded.
	if c.current == nil && p.seen < len(c.operations) {
		p.seen = len(c.operations)
		last := c.operations[p.seen-1].record
		answered := last.Outcome == history.Done || last.Outcome == history.Absent
		switch {
		case answered && last.Kind == history.Put:
			p.wrote = true
		case answered:
			p.keysRead++
		}
	}
	switch {
	case p.wrote && p.keysRead == w.options.Keys:
		return true
	case c.current != nil:
	case !p.wrote:
		w.sequence++
		c.startOperation(p.node, &request{
			Operation: history.Operation{
				Worker: c.number,
				Kind:   history.Put,
				Key:    "probe",
				Value:  fmt.Sprintf("p%d", w.sequence),
			},
		})
	default:
		c.startOperation(p.node, &request{
			Operation: history.Operation{Worker: c.number, Kind: history.Get, Key: fmt.Sprintf("k%d", p.keysRead+1)},
		})
	}
	return false
}

// describeNodes formats every node's Raft status for a failure message.
func (w *world) describeNodes(probes map[raft.MemberID]*probe) string {
	var text strings.Builder
	for _, n := range w.nodes {
		if n.loop == nil {
			fmt.Fprintf(&text, "%v is down\n", n)
			continue
		}
		s := n.loop.Status()
		fmt.Fprintf(&text, "%v: %v of term %d, leader %s, log %d to %d, durable %d, committed %d, applied %d, %s", n,
			s.Role, s.Term, memberText(s.Leader), s.Base, s.Last, s.Durable,
			s.Committed, s.Applied, membershipText(&s.Membership))
		if p := probes[n.id]; p != nil {
			fmt.Fprintf(&text, "; took a write: %t, reads: %d", p.wrote, p.keysRead)
		}
		for _, f := range s.Followers {
			fmt.Fprintf(&text, "\n    %s: %s, match %d, next %d, heard %d ticks ago",
				memberText(f.ID), f.State, f.Match, f.Next, f.ContactTicks)
		}
		text.WriteString("\n")
	}
	return text.String()
}
