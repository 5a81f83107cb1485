package fleet

import (
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file simulates the store's replicated state. That is a single record, a config.Channel, which names the
// stable release and describes the running or last rollout. The operator, a person or the store's leader replaces
// the record to start, advance or end a rollout. Times of type int are seconds.

// store simulates the Conclave cluster: a channel's replicated record, the members and the leader. world embeds it,
// along with operator, from which w.gitVersion and w.status (the ConfigChannel's status) come.
type store struct {
	channel, backup *config.Channel
	// revision counts the store's writes.
	revision  uint64
	clusterID string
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

func (w *world) setUpStore(policy config.ChannelPolicy) {
	w.channel = &config.Channel{Name: "live", Policy: policy}
	w.clusterID = "1"
	// A rollout's ID is a revision, and goes into the hash that selects readers. So vary it between seeds.
	w.revision = w.random.Uint64N(1 << 20)
	w.changedLayers = map[string]bool{}
	w.gitVersion = oldVersion
	w.start(operatorName, client.StartOptions{})
	w.elect()
}

func (w *world) rolloutIsRunning() bool { return w.channel.Rollout.State == config.RolloutRunning }

func (w *world) stable() version { return versionNamed(w.channel.Stable.Name) }

// writeRequested writes a change that a person or the operator requested, as the API does. It skips an unchanged
// record. by names the starter of a new rollout.
func (w *world) writeRequested(next *config.Channel, by string) {
	if next != w.channel {
		w.writeChannel(next, by)
	}
}

// writeChannel stores the channel's next record, and fills in the fields that the real state machine sets.
func (w *world) writeChannel(next *config.Channel, by string) {
	_, err := (&config.SetChannel{Namespace: "pay", Name: "live", Channel: next}).Encode()
	if err != nil {
		w.fail("the store refuses the record %+v: %v", next, err)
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

// start starts a rollout of the version in git. It uses only the options Now and Revert.
func (w *world) start(by string, options client.StartOptions) {
	release := config.ReleaseRef{Name: w.gitVersion.String(), CreateRevision: 1}
	next := rollout.Start(w.channel, release, options.Now)
	if options.Revert && next != w.channel {
		next = rollout.MarkRevert(next)
	}
	w.writeRequested(next, by)
}

func (w *world) startByHand() { w.start("admin", client.StartOptions{Now: true}) }

func (w *world) withdrawByHand() {
	if w.rolloutIsRunning() && w.storeServes() {
		w.excuseFinalWithdrawal(person)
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
	hasQuorum := w.now >= w.storeDownUntil
	operatorCaughtUp := w.status.CaughtUpClusterID == w.clusterID
	return hasQuorum && operatorCaughtUp && w.channel.Held == ""
}
