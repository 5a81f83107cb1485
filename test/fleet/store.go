package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file simulates the store around the real packages rollout and readertable. A member (a store node)
// answers each reader's long poll with a release, and forwards the reader's report to the leader. The leader
// collects the reports, and advances the rollout by writing the channel's record. Times of type int are seconds.

// store simulates the Conclave cluster: a channel's replicated record, the members and the leader. world embeds it,
// along with operator, from which w.gitVersion and w.status (the ConfigChannel's status) come.
type store struct {
	channel, backup *config.Channel
	// level is the feature level, and revision counts the store's writes.
	level, revision uint64
	clusterID       string
	// storeDownUntil is when a lost quorum returns, and reportsLateUntil when reports stop being late.
	storeDownUntil, reportsLateUntil int
	// electedAt is the time of the last election, which discarded the leader's in-memory state.
	electedAt int
	restored  bool
	// changedLayers says whether the commits change the document with these layers.
	changedLayers map[string]bool
	// queue holds the reports on their way to the leader. sent counts all reports.
	queue []delivery
	sent  uint64

	// The remaining fields are the leader's in-memory state.
	table    *readertable.Table
	timers   rollout.Timers
	passes   map[string]rollout.Pass
	progress rollout.Progress
}

// delivery is a report on its way to the leader.
type delivery struct {
	report         readertable.Report
	createdAt, due int
	// member is the member that forwards a delayed report. It is 0 for other reports.
	member uint32
}

func (w *world) setUpStore(policy config.ChannelPolicy) {
	w.channel = &config.Channel{Name: "live", Policy: policy}
	w.clusterID = "1"
	// A rollout's ID is a revision, and goes into the hash that selects readers. So vary it between seeds.
	w.revision = w.random.Uint64N(1 << 20)
	w.changedLayers = map[string]bool{}
	w.gitVersion = oldVersion
	w.start(operatorName, false)
	w.elect()
}

func (w *world) rolloutIsRunning() bool { return w.channel.Rollout.State == config.RolloutRunning }

func (w *world) stable() version { return versionNamed(w.channel.Stable.Name) }

// levelOfLayout is the feature level that each layout of the command SetChannel needs. The layout is the version
// of the encoding, in the command's second byte.
var levelOfLayout = map[byte]uint64{2: config.FleetLevel, 3: config.RetryLevel}

// writeRequested writes a change that a person or the operator requested, as the API does. It skips an unchanged
// record, and omits the fields that the feature level can't store. by names the starter of a new rollout.
func (w *world) writeRequested(next *config.Channel, by string) {
	if next != w.channel {
		w.writeChannel(rollout.AtLevel(next, w.level), by)
	}
}

// writeChannel stores the channel's next record, and fills in the fields that the real state machine sets.
func (w *world) writeChannel(next *config.Channel, by string) {
	command, err := (&config.SetChannel{Namespace: "pay", Name: "live", Channel: next}).Encode()
	if err != nil || w.level < levelOfLayout[command[1]] {
		w.fail("the store refuses the record %+v at level %d: %v", next, w.level, err)
	}
	w.revision++
	next.Revision = w.revision
	if next.Stable != w.channel.Stable {
		next.StableSince = w.revision
	}
	r := &next.Rollout
	// A new rollout has no ID yet. Its ID is the revision of this write.
	if r.Start == 0 {
		r.Start = w.revision
		r.StartMillis = uint64(w.time().UnixMilli())
		r.Starter = by
		w.passes = map[string]rollout.Pass{}
		w.progress = rollout.Progress{}
		w.recordStart(r)
	}
	if r.State != config.RolloutRunning && r.EndMillis == 0 {
		r.EndMillis = uint64(w.time().UnixMilli())
		w.recordEnd(r)
	}
	w.channel = next
	w.log("record: %v %s step %d first %q cut %x %q held %q %+v %+v",
		r.State, r.Release.Name, r.Step, r.First, r.Cut, r.Reason, next.Held, next.Attempt, next.Fleet)
}

// start starts a rollout of the version in git. With skipSteps, all readers get that version at once.
func (w *world) start(by string, skipSteps bool) {
	release := config.ReleaseRef{Name: w.gitVersion.String(), CreateRevision: 1}
	w.writeRequested(rollout.Start(w.channel, release, skipSteps), by)
}

func (w *world) startByHand() { w.start("admin", true) }

func (w *world) withdrawByHand() {
	if w.rolloutIsRunning() && w.storeServes() {
		w.excuseWithdrawal(person, true)
		w.writeRequested(rollout.Withdraw(w.channel, "it was withdrawn on request", config.CausePerson), "admin")
	}
}

// elect simulates an election, which discards the leader's in-memory state.
func (w *world) elect() {
	// The table holds the readers' reports. No run reaches its limit of 1 GiB.
	w.table = readertable.NewTable(1<<30, w.time())
	w.timers = rollout.Timers{}
	w.passes = map[string]rollout.Pass{}
	w.electedAt = w.now
}

// restore replaces the cluster with its backup, under a new cluster ID.
func (w *world) restore() {
	if w.backup == nil {
		return
	}
	// After a restore, readers must not go back to values older than the last stable release. The operator can
	// ensure that only for a release that it has seen, so take the release from its status.
	w.lostStable = versionNamed(w.status.Rollout.Stable)
	w.channel = w.backup
	w.backup = nil
	w.clusterID += "1"
	w.queue = nil
	w.restored = true
	w.changedAt = w.time()
	w.elect()
}

// storeServes reports whether the store responds to readers. It needs a quorum. A restore may bring back outdated
// values, so readers also wait until the operator has caught up with the new cluster ID, and while the operator has
// put the channel on hold (Held has the reason).
func (w *world) storeServes() bool {
	return w.now >= w.storeDownUntil && w.channel.Held == "" && w.status.CaughtUpClusterID == w.clusterID
}

// document returns the response to a reader of s for a choice of release. It also fails the run if a restore
// takes the reader back to the old version after the new one had become stable.
func (w *world) document(s *source, choice rollout.Choice) client.Document {
	p, r := &w.channel.Policy, &w.channel.Rollout
	chosen := s.versionIn(versionNamed(choice.Release))
	d := client.Document{ETag: chosen.String(), Release: choice.Release}
	// choice.Rollout is 0 for the stable release. A document that the rollout doesn't change isn't a candidate
	// either.
	d.Candidate = choice.Rollout != 0 && chosen != s.versionIn(w.stable())
	d.Channel = client.ChannelAdvice{
		Level: int(w.level), Last: d.Candidate && choice.Last, Rescue: d.Candidate && choice.Rescue,
		Revert: d.Candidate && choice.Revert, NeedsTrial: d.Candidate && choice.NeedsTrial,
		Bake: p.Bake, Timeout: p.Timeout, Silence: p.Silence, TolerancePercent: int(p.TolerancePercent),
	}
	if r.State == config.RolloutRunning {
		d.Channel.Rollout = r.Start
	}
	if w.restored && w.lostStable == newVersion && s.changed && chosen == oldVersion {
		w.fail("no harm: after the restore, %s got values older than the lost stable release", s.request.Name())
	}
	return d
}

// poll is a reader's open long poll.
type poll struct {
	report readertable.Report
	choice rollout.Choice
	// revision is the channel's revision when the choice was last computed.
	revision uint64
	// ends is the time of the reader's next request.
	ends    int
	verdict client.Verdict
}

// serveRequest simulates a member that handles a reader's request. It chooses the release, sends the reader's
// verdict to the leader, and opens the poll p.
func (w *world) serveRequest(s *source, name string, p *poll, v client.Verdict) client.Document {
	f := v.Facts
	p.verdict = v
	p.report = readertable.Report{
		Name: name, Request: s.request, State: readertable.State(cmp.Or(v.State, client.ReaderApplying)),
		Reason: string(v.Reason),
		// A reader without a document has just started.
		Started: v.ETag == "" && v.State == client.ReaderApplying,
		Facts: readertable.Facts{
			Kind: string(f.Kind), Stable: string(f.Stable), Waiting: string(f.Waiting), Pods: f.Pods,
			Exited: f.Exited, Unverified: f.Unverified, NoTrial: f.NoTrial, Trial: f.Trial,
			Cause: string(f.Cause), Group: f.Group, Update: string(f.Update), NoReplicas: f.NoReplicas,
		},
	}
	p.choice = rollout.Choose(w.channel, &p.report)
	p.revision = w.channel.Revision
	p.ends = w.now + seconds(min(p.choice.MaxWait, readertable.MaxPoll)) - w.random.IntN(3)
	d := w.document(s, p.choice)
	// Annotate adds the choice to the report. If the ETags differ, it also discards the verdict, which is about
	// an outdated document.
	w.send(p.choice.Annotate(p.report, d.ETag == v.ETag, w.revision))
	return d
}

// changedDuringPoll reports whether the record has changed during an open poll.
func (w *world) changedDuringPoll(p *poll) bool {
	return p.revision != w.channel.Revision && w.now < p.ends
}

// wake chooses the release for an open poll again. If the choice has changed, it ends the poll and returns the
// response.
func (w *world) wake(s *source, p *poll) (d client.Document, ended bool) {
	choice := rollout.Choose(w.channel, &p.report)
	p.revision = w.channel.Revision
	if choice == p.choice {
		return d, false
	}
	d = w.document(s, choice)
	p.ends = 0
	// Tell the leader that the reader was sent the candidate, in case it dies before its next report.
	if choice.Rollout != 0 && d.ETag != p.verdict.ETag && p.report.State != readertable.Leaving {
		// false and 0 say that the reader doesn't have this document yet.
		sent := choice.Annotate(p.report, false, 0)
		sent.Sent = true
		w.send(sent)
	}
	return d, true
}

// send queues a report. While reports come late, each goes through any of three members.
func (w *world) send(r readertable.Report) {
	w.sent++
	d := delivery{report: r, createdAt: w.now, due: w.now}
	d.report.Number = w.sent
	if w.now < w.reportsLateUntil {
		d.due, d.member = w.now+w.random.IntN(4), 1+w.random.Uint32N(3)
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
		if d.report.Started && slices.ContainsFunc(waiting, func(earlier delivery) bool {
			return earlier.report.Name == d.report.Name && earlier.report.State == readertable.Leaving &&
				earlier.report.Rollout != 0
		}) {
			// The leader sees the new pod's start before the old pod's shutdown, which looks like a kill.
			w.excuseWithdrawal(vanishedReader, true)
		}
		now := w.time()
		if d.member != 0 { // Add nanoseconds, because real clocks order the reports within one second.
			now = now.Add(time.Duration(d.report.Number))
		}
		d.report.Age = time.Duration(w.now-d.createdAt) * time.Second
		w.table.Add(&readertable.Batch{From: d.member, Reports: []readertable.Report{d.report}}, now)
		if d.member != 0 && w.now < w.reportsLateUntil && w.chance(30) {
			d.due = w.now + w.between(1, 3)
			repeats = append(repeats, d)
		}
	}
	w.queue = append(waiting, repeats...)
}

// runLeader simulates one second of the leader. The return of a lost quorum causes an election.
func (w *world) runLeader() {
	if w.now < w.storeDownUntil {
		return
	} else if w.now == w.storeDownUntil && w.now > 0 {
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

// decide runs the leader's real rollout decision, and writes the record that it returns.
func (w *world) decide() {
	c := w.channel
	in := rollout.Input{
		Channel: c, Level: w.level, Readers: w.table.Channel("pay", "live"),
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
	w.timers, w.progress = d.Timers, d.Progress
	if d.Next != nil {
		w.writeChannel(d.Next, "")
		w.checkEnd()
	}
}
