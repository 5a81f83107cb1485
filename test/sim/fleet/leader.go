package fleet

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// This file simulates the store's leader. The members (the store's nodes) forward their readers' reports to it,
// such as "this pod fails on v2". Each second, the leader adds the reports to its table, and lets the real
// rollout.Decide advance or end the rollout. Times of type int are seconds.

// runLeader simulates one second of the leader. The return of a lost quorum causes an election.
func (w *world) runLeader() {
	if w.now < w.storeDownUntil {
		return
	}
	if w.now == w.storeDownUntil && w.now > 0 {
		w.elect()
	}
	w.deliver()
	if w.now%10 == 0 {
		w.table.Forget(w.time())
	}
	if w.rolloutIsRunning() {
		w.decide()
	}
}

// decide runs the leader's real rollout decision, and stores the channel's next state if there is one.
func (w *world) decide() {
	c := w.channel
	in := rollout.Input{
		Channel: c, Readers: w.table.Channel("pay", "live"),
		Effects: map[*readertable.Request]rollout.Effect{},
		Reverts: c.Previous == c.Rollout.Release, Passes: w.passes, Now: w.time(),
	}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = rollout.Unchanged
		if w.changedLayers[request.Layers] {
			in.Effects[request] = rollout.Changed
		}
	}
	d := rollout.Decide(in, w.timers)
	if d.Progress.Waiting != w.progress.Waiting {
		w.log("waiting for %s", d.Progress.Waiting)
	}
	w.timers = d.Timers
	w.progress = d.Progress
	if d.Next != nil {
		w.writeChannel(d.Next, "")
		w.checkEnd()
	}
}

// delivery is a report on its way to the leader.
type delivery struct {
	report         readertable.Report
	createdAt, due int
	// member is the member that forwards a delayed report. It is 0 for other reports.
	member uint32
}

// send queues a report. While reports come late, each goes through any of three members.
func (w *world) send(r readertable.Report) {
	w.sent++
	d := delivery{report: r, createdAt: w.now, due: w.now}
	d.report.Number = w.sent
	if w.now < w.reportsLateUntil {
		d.due = w.now + w.random.IntN(4)
		d.member = 1 + w.random.Uint32N(3)
	}
	w.queue = append(w.queue, d)
}

// deliver gives the leader the reports that are due. Each member's reports stay in order, but may overtake
// another member's. A member repeats a report whose acknowledgement was lost, perhaps to the next leader.
func (w *world) deliver() {
	// blocked is indexed by delivery.member. A report that isn't due blocks the same member's later reports.
	var blocked [4]bool
	var repeats []delivery
	waiting := w.queue[:0]
	for _, d := range w.queue {
		blocked[d.member] = blocked[d.member] || d.due > w.now
		if blocked[d.member] {
			waiting = append(waiting, d)
			continue
		}
		if isStartBeforeShutdown(&d.report, waiting) {
			// To the leader, this looks as if the candidate had killed the old pod.
			w.excuseFinalWithdrawal(vanishedReader)
		}
		wasDelayed := d.member != 0
		now := w.time()
		if wasDelayed { // Add nanoseconds, because real clocks order the reports within one second.
			now = now.Add(time.Duration(d.report.Number))
		}
		d.report.Age = time.Duration(w.now-d.createdAt) * time.Second
		w.table.Add(&readertable.Batch{From: d.member, Reports: []readertable.Report{d.report}}, now)
		if wasDelayed && w.now < w.reportsLateUntil && w.chance(30) {
			d.due = w.now + w.between(1, 3)
			repeats = append(repeats, d)
		}
	}
	w.queue = append(waiting, repeats...)
}

// isStartBeforeShutdown reports whether a new pod's first report overtakes the report that its predecessor, which
// had the same name and the rollout's candidate, shuts down.
func isStartBeforeShutdown(report *readertable.Report, overtaken []delivery) bool {
	if !report.Started {
		return false
	}
	return slices.ContainsFunc(overtaken, func(earlier delivery) bool {
		leavesWithCandidate := earlier.report.State == readertable.Leaving && earlier.report.Rollout != 0
		return earlier.report.Name == report.Name && leavesWithCandidate
	})
}
