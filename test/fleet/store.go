package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/node/readertable"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// store is the cluster: a channel's record, its members and its leader.
type store struct {
	channel, backup *config.Channel
	level, revision uint64
	clusterID       string
	// downUntil is when a lost quorum returns, and lateUntil when reports stop being late.
	downUntil, lateUntil int
	// queue holds the reports on their way to the leader. sent counts all reports.
	queue []delivery
	sent  uint64

	table    *readertable.Table
	timers   rollout.Timers
	passes   map[string]rollout.Pass
	progress rollout.Progress
}

type delivery struct {
	report    readertable.Report
	made, due int
	// member took a report that comes late, and is otherwise 0.
	member uint32
}

func release(version string) config.ReleaseRef {
	return config.ReleaseRef{Name: version, CreateRevision: 1}
}

func (w *world) setUpStore(policy config.ChannelPolicy) {
	w.channel, w.clusterID, w.revision = &config.Channel{Name: "live", Policy: policy}, "1", w.random.Uint64N(1<<20)
	w.keys = oldVersion
	w.start("configchannel:pay/live", false)
	w.elect()
}

// write does what Apply does to a record.
func (w *world) write(next *config.Channel, by string) {
	command, err := (&config.SetChannel{Namespace: "pay", Name: "live", Channel: next}).Encode()
	if err != nil || command[1] > 1 && w.level < config.FleetLevel {
		w.fail("the store refuses the record %+v at level %d: %v", next, w.level, err)
	}
	old, r := w.channel, &next.Rollout
	w.revision++
	next.Revision = w.revision
	if next.Stable != old.Stable {
		next.StableSince = w.revision
	}
	if r.Start == 0 {
		r.Start, r.StartMillis, r.Starter = w.revision, uint64(w.time().UnixMilli()), by
		w.passes, w.progress = map[string]rollout.Pass{}, rollout.Progress{}
		w.began()
	}
	w.channel = next
	w.log("record: %v %s step %d first %q cut %x %q held %q fleet %+v", r.State, r.Release.Name, r.Step, r.First, r.Cut, r.Reason, next.Held, next.Fleet)
}

func (w *world) start(by string, now bool) {
	w.write(rollout.Start(w.channel, release(w.keys), now), by)
}

// elect forgets all that only the leader knew.
func (w *world) elect() {
	w.table, w.timers, w.passes, w.shaken = readertable.NewTable(1<<30, w.time()), rollout.Timers{}, map[string]rollout.Pass{}, w.now
}

func (w *world) restore() {
	if w.backup == nil {
		return
	}
	w.lostStable = w.status.Rollout.Stable // The operator can protect only a release that it has seen.
	w.channel, w.backup, w.clusterID, w.queue, w.restored, w.changedAt = w.backup, nil, w.clusterID+"1", nil, true, w.time()
	w.elect()
}

// serves reports whether readers get an answer. Those of a restored store wait for the ConfigChannel.
func (w *world) serves() bool {
	return w.now >= w.downUntil && w.channel.Held == "" && w.status.CaughtUpClusterID == w.clusterID
}

// document returns what a choice gives an app.
func (w *world) document(a *app, choice rollout.Choice) client.Document {
	p, r := &w.channel.Policy, &w.channel.Rollout
	d := client.Document{ETag: a.versionIn(choice.Release), Release: choice.Release}
	d.Candidate = choice.Rollout != 0 && d.ETag != a.versionIn(w.channel.Stable.Name)
	d.Channel = client.ChannelAdvice{
		Level: int(w.level), Last: d.Candidate && choice.Last, Rescue: d.Candidate && choice.Rescue,
		Bake: p.Bake, Timeout: p.Timeout, Silence: p.Silence, TolerancePercent: int(p.TolerancePercent),
	}
	if r.State == config.RolloutRunning {
		d.Channel.Rollout = r.Start
	}
	if w.restored && w.lostStable == newVersion && a.changed && d.ETag == oldVersion {
		w.fail("no harm: after the restore, %s got values older than the lost stable release", a.name)
	}
	return d
}

// poll is a reader's open request.
type poll struct {
	report readertable.Report
	choice rollout.Choice
	// revision is that of the channel at the last look, and ends the time of the next request.
	revision uint64
	ends     int
	verdict  client.Verdict
}

// ask is a member's answer to a request with a verdict.
func (w *world) ask(a *app, name string, p *poll, v client.Verdict) client.Document {
	f := v.Facts
	p.verdict, p.report = v, readertable.Report{
		Name: name, Request: a.request, State: readertable.State(cmp.Or(v.State, client.ReaderApplying)), Reason: string(v.Reason),
		Started: v.ETag == "" && v.State == client.ReaderApplying,
		Facts: readertable.Facts{
			Kind: string(f.Kind), Stable: string(f.Stable), Waiting: string(f.Waiting), Pods: f.Pods,
			Exited: f.Exited, Unverified: f.Unverified, NoTrial: f.NoTrial, Trial: f.Trial,
		},
	}
	p.choice, p.revision = rollout.Choose(w.channel, &p.report), w.channel.Revision
	p.ends = w.now + seconds(min(p.choice.MaxWait, readertable.MaxPoll)) - w.random.IntN(3)
	d := w.document(a, p.choice)
	w.send(p.choice.Stamp(p.report, d.ETag == v.ETag, w.revision))
	return d
}

// wake ends a poll whose choice has changed.
func (w *world) wake(a *app, p *poll) (d client.Document, ended bool) {
	if p.revision == w.channel.Revision || p.ends <= w.now {
		return d, false
	}
	choice := rollout.Choose(w.channel, &p.report)
	p.revision = w.channel.Revision
	if choice == p.choice {
		return d, false
	}
	d, p.ends = w.document(a, choice), 0
	if choice.Rollout != 0 && d.ETag != p.verdict.ETag && p.report.State != readertable.Leaving {
		sent := choice.Stamp(p.report, false, 0)
		sent.Sent = true
		w.send(sent)
	}
	return d, true
}

// send queues a report. While reports come late, each goes through any of three members.
func (w *world) send(r readertable.Report) {
	w.sent++
	d := delivery{report: r, made: w.now, due: w.now}
	d.report.Number = w.sent
	if w.now < w.lateUntil {
		d.due, d.member = w.now+w.random.IntN(4), 1+w.random.Uint32N(3)
	}
	w.queue = append(w.queue, d)
}

// deliver gives the leader the reports that are due. A member keeps its own order, but overtakes
// the others. It repeats a report whose acknowledgement was lost, perhaps to the next leader.
func (w *world) deliver() {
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
			return earlier.report.Name == d.report.Name && earlier.report.State == readertable.Leaving && earlier.report.Rollout != 0
		}) {
			w.excuse = "a reader vanished" // The leader hears of its successor first, as after a kill.
		}
		now := w.time()
		if d.member != 0 { // Real clocks tell the reports of one second apart.
			now = now.Add(time.Duration(d.report.Number))
		}
		d.report.Age = time.Duration(w.now-d.made) * time.Second
		w.table.Add(&readertable.Batch{From: d.member, Reports: []readertable.Report{d.report}}, now)
		if d.member != 0 && w.now < w.lateUntil && w.chance(30) {
			d.due = w.now + w.between(1, 3)
			repeats = append(repeats, d)
		}
	}
	w.queue = append(waiting, repeats...)
}

func (w *world) runLeader() {
	if w.now < w.downUntil {
		return
	} else if w.now == w.downUntil && w.now > 0 {
		w.elect()
	}
	w.deliver()
	if w.now%10 == 0 {
		w.table.Forget(w.time())
	}
	if w.channel.Rollout.State == config.RolloutRunning {
		w.decide()
	}
}

func (w *world) decide() {
	c := w.channel
	in := rollout.Input{
		Channel: c, Level: w.level, Readers: w.table.Channel("pay", "live"), Effects: map[*readertable.Request]rollout.Effect{},
		Reverts: c.Previous == c.Rollout.Release, Passes: w.passes, Now: w.time(),
	}
	for _, request := range in.Readers.Requests() {
		in.Effects[request] = rollout.Unchanged
		if w.apps[slices.IndexFunc(w.apps, func(a *app) bool { return a.request.Layers == request.Layers })].changed {
			in.Effects[request] = rollout.Changed
		}
	}
	d := rollout.Decide(in, w.timers)
	if d.Progress.Waiting != w.progress.Waiting {
		w.log("waiting for %s", d.Progress.Waiting)
	}
	w.timers, w.progress = d.Timers, d.Progress
	if d.Next != nil {
		w.write(d.Next, "")
		w.checkEnd()
	}
}
