package cluster

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// maxNodes bounds the nodes of a run, spare ones included.
const maxNodes = 7

// Options are the parameters of a run, drawn from its seed. They vary widely between seeds, because faults mask
// each other: a bug that one setting never exposes may show at once under another.
type Options struct {
	Seed uint64
	// Voters is the number of initial members.
	Voters int
	// Spares is the number of further nodes, which start with empty disks.
	Spares int
	// Duration is the length of the safety phase, in which faults are injected.
	Duration time.Duration

	// Tick is the length of a tick, the unit of the three fields below.
	Tick             time.Duration
	ElectionTicksMin int
	ElectionTicksMax int
	HeartbeatTicks   int

	// Limits of the core and the loop; see raft.Config and replica.LoopOptions.
	MaxAppendBytes      int
	MaxInflightAppends  int
	MaxInflightBytes    int
	MaxUncommittedBytes int
	MaxWriteBytes       int
	MaxApplyBytes       int
	CacheBytes          int
	StallTicks          int
	PauseTicks          int
	SnapshotEntries     int
	MaxProposals        int
	MaxReads            int

	// Delay is the longest ordinary delay of a message.
	Delay time.Duration
	// TailDelay is the longest extra delay, which a message gets with probability TailChance.
	TailDelay  time.Duration
	TailChance float64
	// DiskDelay is the longest ordinary duration of a disk write.
	DiskDelay time.Duration
	// SnapshotsOvertake lets snapshots overtake a pending write, as in a real replica, which saves them in another
	// goroutine and file. Slow and stalled disks then don't delay snapshots, and some writes of a new term are slow.
	SnapshotsOvertake bool
	// ApplyDelay is the longest ordinary duration of an apply step.
	ApplyDelay time.Duration
	// Drop, Repeat and Shorten are the probabilities that a message is lost, is duplicated, or loses its last
	// entries.
	Drop    float64
	Repeat  float64
	Shorten float64
	// InOrder makes each link deliver its messages in order.
	InOrder bool
	// Bandwidth is how many bytes a link carries in an election timeout during the safety phase, or 0 for no limit.
	Bandwidth int
	// QueueBytes is how much may wait for such a link.
	QueueBytes int
	// FailStream is the probability that a snapshot transfer fails.
	FailStream float64
	// BatchChance is the probability that a node collects more events before it runs their effects.
	BatchChance float64
	// BusyProposals is as in replica.LoopOptions. The few clients of a run never reach its default.
	BusyProposals int
	// Skew is how much faster or slower than others a node's clock may go.
	Skew float64

	// Faults holds the relative weight of each kind of fault.
	Faults [numFaultKinds]int
	// FaultEvery is the mean time between random faults, or 0 for no faults.
	FaultEvery time.Duration
	// Scenario is a pattern of correlated faults, in addition to the random ones.
	Scenario scenario
	// HashEvery is the number of log entries between comparisons of the members' state hashes, or 0 for no comparisons.
	HashEvery raft.Index
	// ChangeEvery is the mean time between requests to change the membership or the leader, or 0 for no requests.
	ChangeEvery time.Duration
	// UncheckedNodes is how many nodes, from the first on, don't check for forked histories, as in 0.5.0.
	UncheckedNodes int
	// RestoreDisks ends the run by restoring all disks from copies of different moments (restore.go).
	RestoreDisks bool
	// SlowSync, unless 0, ends the run with a phase in which every disk write takes this long (slow_disks.go).
	SlowSync time.Duration
	// NarrowBandwidth, unless 0, ends the run with a phase of large values at this Bandwidth (narrow_links.go).
	NarrowBandwidth int

	Clients int
	Keys    int
	// Think is a client's mean delay between operations.
	Think time.Duration
	// RequestTimeout is how long a client waits for a response.
	RequestTimeout time.Duration
	// Reads, Transactions, Deletes and Swaps are the probabilities of these kinds of operation, tried in this
	// order. The remaining operations are puts.
	Reads        float64
	Transactions float64
	Deletes      float64
	Swaps        float64
	// Keyed is the probability that a write has an idempotency key.
	Keyed float64
	// AccessChanges is the probability that an operation changes an access document, which holds permissions. If
	// it is 0, the store stays at feature level 1, and the next five fields are 0 too.
	AccessChanges float64
	// Releases is the probability that an operation makes or deletes a release (an immutable copy of keys), or
	// changes a channel (a pointer to a release).
	Releases float64
	// Floors is the chance to raise the oldest readable revision, by a purge or by filling the history from
	// another namespace (floor.go). It needs Releases.
	Floors float64
	// LargeValues is the probability that a value is large enough to be compressed in the log. Runs with Floors
	// have too small a history for such values, and so have no large values.
	LargeValues float64
	// RaiseAt is the revision from which clients raise the store to feature.RetentionLevel, or 0 if they never do.
	// They then set HistoryVersions (archive.go). It needs Releases.
	RaiseAt         uint64
	HistoryVersions int64
	// ValueBytes bounds the values.
	ValueBytes int
	// Watchers is the number of watchers.
	Watchers int
	// WatchEvery is the mean time between a watcher's polls.
	WatchEvery time.Duration
	// HistoryRevisions is how many revisions the store keeps, 0 for its default.
	HistoryRevisions uint64
}

// Draw returns the options of a seed.
func Draw(seed uint64) Options {
	r := rand.New(rand.NewPCG(seed, 0x0ddba11))
	o := Options{Seed: seed, Voters: pick(r, 1, 2, 3, 3, 3, 4, 5, 5, 5), Spares: pick(r, 0, 0, 1, 2)}
	o.drawTimes(r)
	o.drawLimits(r)
	o.drawNetwork(r)
	o.drawFaults(r)
	o.drawClients(r)
	if o.Scenario != scenarioNone {
		o.Scenario.hooks().configure(&o, r)
	}
	o.drawHashChecks()
	if seed%4 == 0 {
		o.AccessChanges = pick(r, 0.02, 0.15)
		o.Releases = pick(r, 0, 0.03, 0.15)
	}
	o.drawFloors()
	o.drawRaise()
	o.drawForkChecks()
	o.drawSlowDisks()
	o.drawBandwidth()
	o.SnapshotsOvertake = rand.New(rand.NewPCG(seed, 0x5a13)).IntN(2) == 0
	o.BusyProposals = pick(rand.New(rand.NewPCG(seed, 0xba7c)), 0, 0, 1, 2)
	if o.AccessChanges > 0 && o.Floors == 0 {
		o.LargeValues = pick(r, 0.1, 0.3)
	}
	return o
}

// pick chooses one of several values. Callers repeat a value to make it more likely.
func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (o *Options) drawTimes(r *rand.Rand) {
	o.Tick = pick[time.Duration](r, 10, 20, 50) * time.Millisecond
	o.ElectionTicksMin = 4 + r.IntN(9)
	o.ElectionTicksMax = o.ElectionTicksMin + 1 + r.IntN(o.ElectionTicksMin)
	o.HeartbeatTicks = 1 + r.IntN(o.ElectionTicksMin/2)
	o.Duration = time.Duration(1500+r.IntN(1500)) * o.Tick
}

// Timeout returns the longest election timeout. Most other durations of a run are derived from it.
func (o *Options) Timeout() time.Duration { return time.Duration(o.ElectionTicksMax) * o.Tick }

// drawLimits starts with generous limits, and shrinks some of them so far that a short run reaches them.
func (o *Options) drawLimits(r *rand.Rand) {
	o.MaxAppendBytes = 1 << 20
	o.MaxWriteBytes = 4 << 20
	o.MaxApplyBytes = 4 << 20
	o.MaxInflightAppends = 256
	o.MaxInflightBytes = 16 << 20
	o.MaxUncommittedBytes = 64 << 20
	o.CacheBytes = 16 << 20
	o.SnapshotEntries = 10_000
	if r.IntN(2) == 0 {
		o.MaxAppendBytes = pick(r, 1, 300, 1000)
		o.MaxInflightAppends = pick(r, 1, 2, 8)
	}
	if r.IntN(2) == 0 {
		o.MaxWriteBytes = pick(r, 1, 400, 1000)
		o.MaxApplyBytes = pick(r, 1, 400, 1000)
		o.MaxInflightBytes = pick(r, 1, 500, 2000)
	}
	if r.IntN(4) == 0 {
		o.MaxUncommittedBytes = pick(r, 1, 600, 5000)
	}
	if r.IntN(2) == 0 {
		o.CacheBytes = pick(r, 1, 400, 3000)
	}
	// A limit of 0 selects the loop's default.
	o.MaxProposals = pick(r, 0, 0, 0, 1, 3)
	o.MaxReads = pick(r, 0, 0, 0, 1, 3)
	if r.IntN(2) == 0 {
		o.StallTicks = 1 + r.IntN(2*o.ElectionTicksMax)
		o.PauseTicks = 10 + r.IntN(200)
	}
	if r.IntN(3) > 0 {
		o.SnapshotEntries = pick(r, 3, 10, 30, 100)
	}
}

func (o *Options) drawNetwork(r *rand.Rand) {
	timeout := o.Timeout()
	o.Delay = timeout / pick[time.Duration](r, 6, 20, 100)
	o.TailChance = pick(r, 0, 0, 0.01, 0.05)
	o.TailDelay = timeout * pick[time.Duration](r, 1, 3)
	o.DiskDelay = timeout / pick[time.Duration](r, 3, 15, 100)
	o.ApplyDelay = timeout / pick[time.Duration](r, 5, 50, 1000)
	o.Drop = pick(r, 0, 0, 0.01, 0.1, 0.3)
	o.Repeat = pick(r, 0, 0.01, 0.1)
	o.Shorten = pick(r, 0, 0, 0.02, 0.3)
	o.InOrder = r.IntN(3) == 0
	o.FailStream = pick(r, 0, 0.1, 0.5)
	o.BatchChance = pick(r, 0, 0, 0.2, 0.6)
	o.Skew = pick(r, 0, 0.02, 0.3)
}

// drawFaults enables about half of the kinds of fault, and may add admin requests and a scenario. It leaves out
// faultTamper, the last kind, which only drawHashChecks enables.
func (o *Options) drawFaults(r *rand.Rand) {
	for kind := range o.Faults[:faultTamper] {
		if r.IntN(2) == 0 {
			o.Faults[kind] = 1 + r.IntN(4)
			o.FaultEvery = o.Timeout() * pick[time.Duration](r, 1, 2, 4, 8)
		}
	}
	if r.IntN(2) == 0 {
		o.ChangeEvery = o.Timeout() * pick[time.Duration](r, 1, 3, 8)
		o.Spares = max(o.Spares, 1)
	}
	if r.IntN(4) > 0 {
		o.Scenario = scenario(r.IntN(int(numScenarios)))
	}
}

func (o *Options) drawClients(r *rand.Rand) {
	o.Clients = 1 + r.IntN(6)
	o.Keys = 1 + r.IntN(4)
	operations := 150 + r.IntN(350)
	o.Think = o.Duration * time.Duration(o.Clients) / time.Duration(operations)
	o.RequestTimeout = o.Timeout() * pick[time.Duration](r, 2, 5, 15)
	o.Reads = pick(r, 0.2, 0.5, 0.8)
	o.Swaps = pick(r, 0, 0.2, 0.4)
	o.Deletes = pick(r, 0, 0.05, 0.2)
	o.ValueBytes = pick(r, 8, 40, 300)
	o.Transactions = pick(r, 0, 0.1, 0.4)
	o.Keyed = pick(r, 0, 0.3, 0.8)
	o.HistoryRevisions = pick[uint64](r, 0, 0, 3, 20)
	o.Watchers = 1 + r.IntN(3)
	o.WatchEvery = o.Duration / time.Duration(50+r.IntN(200))
}

// core returns the part of the Raft configuration that all nodes share.
func (o *Options) core() raft.Config {
	return raft.Config{
		ElectionTicksMin: o.ElectionTicksMin, ElectionTicksMax: o.ElectionTicksMax, HeartbeatTicks: o.HeartbeatTicks,
		MaxAppendBytes: o.MaxAppendBytes, MaxInflightAppends: o.MaxInflightAppends, MaxInflightBytes: o.MaxInflightBytes,
		MaxUncommittedBytes: o.MaxUncommittedBytes, MaxWriteBytes: o.MaxWriteBytes, MaxApplyBytes: o.MaxApplyBytes,
		CacheBytes: o.CacheBytes,
		StallTicks: o.StallTicks, StallPauseTicks: o.PauseTicks, FullPauseTicks: o.PauseTicks,
	}
}

// String formats the options as a few lines.
func (o *Options) String() string {
	text := fmt.Sprintf("%d voters, %d spares, scenario %v, safety phase %v\n", o.Voters, o.Spares, o.Scenario, o.Duration)
	text += fmt.Sprintf("tick %v, election %d to %d ticks, heartbeat %d, skew %v\n",
		o.Tick, o.ElectionTicksMin, o.ElectionTicksMax, o.HeartbeatTicks, o.Skew)
	text += fmt.Sprintf("append %d B, in flight %d and %d B, uncommitted %d B, write %d B, apply %d B, cache %d B, snapshot after %d entries, stalled after %d ticks, pause %d, at most %d proposals and %d reads\n",
		o.MaxAppendBytes, o.MaxInflightAppends, o.MaxInflightBytes, o.MaxUncommittedBytes,
		o.MaxWriteBytes, o.MaxApplyBytes, o.CacheBytes, o.SnapshotEntries,
		o.StallTicks, o.PauseTicks, o.MaxProposals, o.MaxReads)
	text += fmt.Sprintf("delay %v, tail %v with %v, disk %v, apply %v, drop %v, repeat %v, shorten %v, in order %t, failing streams %v, gather %v\n",
		o.Delay, o.TailDelay, o.TailChance, o.DiskDelay, o.ApplyDelay, o.Drop, o.Repeat,
		o.Shorten, o.InOrder, o.FailStream, o.BatchChance)
	text += fmt.Sprintf("bandwidth %d B, queue %d B, narrow phase %d B\n", o.Bandwidth, o.QueueBytes, o.NarrowBandwidth)
	text += fmt.Sprintf("snapshots overtake writes %t, busy from %d proposals\n", o.SnapshotsOvertake, o.BusyProposals)
	text += fmt.Sprintf("a fault every %v:", o.FaultEvery)
	for kind, weight := range o.Faults {
		if weight > 0 {
			text += fmt.Sprintf(" %v", faultKind(kind))
		}
	}
	text += fmt.Sprintf("; states compared every %d; access changes %v; releases %v; floors %v; large values %v",
		o.HashEvery, o.AccessChanges, o.Releases, o.Floors, o.LargeValues)
	text += fmt.Sprintf("; raise at %d with %d versions", o.RaiseAt, o.HistoryVersions)
	text += fmt.Sprintf("; %d nodes without history checks; restore %t; slow syncs %v",
		o.UncheckedNodes, o.RestoreDisks, o.SlowSync)
	return text + fmt.Sprintf("; a change every %v\n%d clients, %d keys, think %v, request timeout %v, reads %v, transactions %v, deletes %v, swaps %v, keyed %v, values up to %d B, history of %d, %d watchers every %v",
		o.ChangeEvery, o.Clients, o.Keys, o.Think, o.RequestTimeout, o.Reads, o.Transactions, o.Deletes,
		o.Swaps, o.Keyed, o.ValueBytes, o.HistoryRevisions, o.Watchers, o.WatchEvery)
}
