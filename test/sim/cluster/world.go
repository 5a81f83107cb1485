package cluster

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Report is the result of a run.
type Report struct {
	Seed uint64
	// Failure describes the violation and the last events before it. It is empty if the run passed.
	Failure string
	// Virtual is the run's duration in virtual time.
	Virtual time.Duration
	// Recovery is how long the cluster took to converge after the faults ended, in maximum election timeouts.
	// Its resolution is 0.5.
	Recovery float64
	// Hash is a hash of all events of the run.
	Hash   uint64
	Counts Counts
}

// Run simulates one seed. If trace isn't nil, Run writes every event to it as text.
func Run(seed uint64, trace io.Writer) (report Report) {
	w := newWorld(Draw(seed), trace)
	var recovery float64
	defer func() {
		report = Report{Seed: seed, Virtual: w.now, Recovery: recovery, Hash: w.trace.hash, Counts: w.counts}
		if cause := recover(); cause != nil {
			report.Failure = w.describeFailure(cause)
		}
	}()
	w.runSafetyAndLiveness()
	recovery = float64(w.now-w.options.Duration) / float64(w.options.Timeout())
	if w.options.RestoreDisks {
		w.restoreDisks()
	}
	if w.options.SlowSync > 0 {
		w.slowAllDisks()
	}
	if w.options.NarrowBandwidth > 0 {
		w.narrowAllLinks()
	}
	w.drainWatchers()
	w.checkHistory()
	return report
}

// runSafetyAndLiveness runs the two phases that every seed has. The safety phase injects faults while clients
// run. The liveness phase ends all faults, and requires the cluster to recover.
func (w *world) runSafetyAndLiveness() {
	w.start()
	w.runUntil(w.options.Duration)
	w.heal()
	w.requireProgress()
}

// violation is the panic value for a broken invariant.
type violation string

// fail aborts the run with a violation. It panics, and Run recovers.
func (w *world) fail(format string, args ...any) {
	panic(violation(fmt.Sprintf(format, args...)))
}

// describeFailure formats a recovered panic, the options and the last events.
func (w *world) describeFailure(cause any) string {
	var text strings.Builder
	if broken, ok := cause.(violation); ok {
		fmt.Fprintf(&text, "%v: %s\n", w.now, string(broken))
	} else {
		fmt.Fprintf(&text, "%v: panic: %v\n%s\n", w.now, cause, debug.Stack())
	}
	fmt.Fprintf(&text, "\n%s\n\nthe last events:\n%s", w.options.String(), w.trace.last())
	return text.String()
}

// world holds the whole state of one run.
type world struct {
	options Options
	random  *rand.Rand
	// now is the virtual time since the start.
	now   time.Duration
	queue queue
	nodes []*node
	// links is indexed by the slots of the sender and the receiver.
	links [maxNodes][maxNodes]link
	// bandwidth is how many bytes a link now carries in an election timeout, or 0 for no limit.
	bandwidth int
	// crossings holds the commands that links have carried in the phase of narrow links. Otherwise it is nil.
	// The value is the ID of a forwarded proposal's attempt.
	crossings map[crossing]raft.RequestID
	// oracle checks the invariants at every step.
	oracle  oracle
	clients []*client
	// repairClient keeps the log growing until a corrupt state is repaired. It is nil until it is needed.
	repairClient *client
	watchers     []*watcher
	scenario     scenarioRunner
	counts       Counts
	trace        trace
	// sequence makes request IDs and values unique.
	sequence uint64
	// boots counts the process starts of all nodes.
	boots uint64
	// faultsEnded is set when the liveness phase begins.
	faultsEnded bool
}

func newWorld(o Options, trace io.Writer) *world {
	w := &world{options: o, bandwidth: o.Bandwidth, random: rand.New(rand.NewPCG(o.Seed, 0x5eed))}
	w.trace.world = w
	w.trace.writer = trace
	w.oracle.init(w)
	for slot := range o.Voters + o.Spares {
		w.nodes = append(w.nodes, newNode(w, slot))
	}
	return w
}

// start bootstraps the cluster by writing the same first configuration to every voter. It then starts the nodes,
// clients, watchers and faults.
func (w *world) start() {
	var members []raft.Member
	for _, n := range w.nodes[:w.options.Voters] {
		members = append(members, n.member())
	}
	first := raft.NewMembership(members...)
	entry := raft.Entry{Index: 1, Kind: raft.EntryMembership, Membership: &first}
	w.oracle.begin(&entry)
	for slot, n := range w.nodes {
		if slot < w.options.Voters {
			n.format(&raft.Write{Entries: []raft.Entry{entry}})
		}
		n.start()
	}
	for range w.options.Clients {
		c := newClient(w)
		w.clients = append(w.clients, c)
		c.scheduleNext()
	}
	for range w.options.Watchers {
		t := newWatcher(w)
		w.watchers = append(w.watchers, t)
		t.scheduleNext()
	}
	w.scheduleFault()
	w.scheduleAdminRequest()
	w.scenario.begin(w)
}

// runUntil runs all events up to end, and advances the clock to end.
func (w *world) runUntil(end time.Duration) {
	for len(w.queue.events) > 0 && w.queue.events[0].at <= end {
		w.step()
	}
	w.now = end
}

// step runs the next event. It drops an event for an exited process, and defers one for a paused process.
func (w *world) step() {
	e := w.queue.pop()
	w.now = e.at
	n := e.node
	switch {
	case e.message != nil:
		w.deliver(e.message)
	case n == nil:
		e.run()
	case n.incarnation != e.incarnation:
	case n.paused:
		n.deferred = append(n.deferred, e.run)
	default:
		e.run()
	}
}

// after runs a function later.
func (w *world) after(d time.Duration, run func()) { w.queue.push(event{at: w.now + d, run: run}) }

// chance returns true with probability p.
func (w *world) chance(p float64) bool { return p > 0 && w.random.Float64() < p }

// randomUpTo returns a random time up to a limit, but never 0.
func (w *world) randomUpTo(limit time.Duration) time.Duration {
	return 1 + time.Duration(w.random.Int64N(int64(max(limit, 1))))
}

// randomAround returns an exponentially distributed duration with the given average.
func (w *world) randomAround(average time.Duration) time.Duration {
	return 1 + time.Duration(w.random.ExpFloat64()*float64(average))
}

// node returns the node that currently has a member ID, or nil.
func (w *world) node(id raft.MemberID) *node {
	slot := int(id % idsPerGeneration)
	if slot == 0 || slot > len(w.nodes) || w.nodes[slot-1].id != id {
		return nil
	}
	return w.nodes[slot-1]
}

// leader returns the running node that leads in the highest term, or nil.
func (w *world) leader() *node {
	var leader *node
	var highest raft.Term
	for _, n := range w.nodes {
		if n.loop == nil || n.loop.Leader() != n.id {
			continue
		}
		if term := n.loop.Status().Term; term > highest {
			leader = n
			highest = term
		}
	}
	return leader
}

// randomRunningNode returns a random node that is not down, or nil.
func (w *world) randomRunningNode() *node {
	first := w.random.IntN(len(w.nodes))
	for i := range w.nodes {
		if n := w.nodes[(first+i)%len(w.nodes)]; n.loop != nil {
			return n
		}
	}
	return nil
}
