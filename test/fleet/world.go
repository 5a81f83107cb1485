package fleet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// All times of the simulator are whole seconds since the start of the run.
const (
	// commitAt is when the change under test is committed to git. The fleet has settled by then.
	commitAt = 130
	// never is later than the end of any run.
	never = 1 << 30
	// settlingTime is long enough for every back-off and update to end.
	settlingTime = 10 * 60
	// extraRunTime is how long a run may continue after the last event, in addition to its rollout's steps.
	extraRunTime = 1500
)

// world is the state of one simulated run.
type world struct {
	scenario
	store
	operator
	apps []*app

	random *rand.Rand
	trace  io.Writer
	now    int
	// events has the scheduled events of each second.
	events map[int][]func()
	// lastEventAt is the time of the last scheduled event.
	lastEventAt int
	// databaseDownUntil is the end of a failure of the database that all programs need.
	databaseDownUntil int

	// attempts has an entry for each rollout, in the order of their starts.
	attempts []*attempt
	// seemedFailing is set once a pod has become unhealthy or vanished. The leader may then give the candidate
	// early to a replacement that doesn't need it.
	seemedFailing bool
	// luckyBaseline is set if a workload's copy without Conclave did better only by the timing of its restarts.
	luckyBaseline bool
	// failure is the first broken promise.
	failure string
}

// Run simulates the rollout of one configuration change, with all choices drawn from seed, and checks Conclave's
// promises (see the package comment). It writes the events to trace, which may be nil.
func Run(seed uint64, pods Pods, trace io.Writer) Report {
	// 7 and 8 select two independent random streams of the seed.
	w := &world{random: rand.New(rand.NewPCG(seed, 7)), trace: trace, events: map[int][]func(){}}
	w.setUp(rand.New(rand.NewPCG(seed, 8)), pods)
	w.simulate()
	outcome := w.outcome()
	// A retry may wait for replicas or capacity. Supply both, and check that the change then arrives.
	if w.anyApp((*app).blocksRetry) {
		w.checkRemedy()
		w.at(w.now, "replicas and room return", w.allowRetry)
		w.simulate()
	}
	w.checkArrival()
	w.checkEndlessWait()
	return Report{Failure: w.failure, Outcome: outcome, LuckyBaseline: w.luckyBaseline}
}

func (w *world) simulate() {
	for !w.isOver() {
		w.tick()
		w.now++
	}
}

// tick simulates one second.
func (w *world) tick() {
	for _, event := range w.events[w.now] {
		event()
	}
	w.runOperator()
	for _, a := range w.apps {
		a.tick()
	}
	w.runLeader()
	w.checkBlast()
}

// isOver reports whether nothing will change any more, or the run has taken too long.
func (w *world) isOver() bool {
	if w.now <= max(w.lastEventAt, commitAt+30) {
		return false
	}
	policy := &w.channel.Policy
	longestRollout := (len(w.channel.Steps()) + 2) * seconds(policy.Bake+policy.Timeout)
	// Rollouts beyond maxAttempts don't extend the deadline, so that endless retries can't keep the run going.
	lastStart := w.attempts[min(len(w.attempts), maxAttempts)-1].startedAt
	deadline := max(w.lastEventAt, lastStart) + longestRollout
	// A rollout that lacks the capacity to ever finish needs no extra time.
	if !w.rolloutIsRunning() || !w.apps[0].lacksCapacityToUpdate() {
		deadline += extraRunTime
	}
	return w.hasConverged() || w.now >= deadline
}

// hasConverged reports whether the rollout has ended, no retry can follow, and the exports' workloads are
// healthy or have had settlingTime.
func (w *world) hasConverged() bool {
	if !w.gitRolloutHasEnded() || w.status.Rollout.NextRetryTime != nil {
		return false
	}
	quietFor := w.now - max(w.lastAttempt().endedAt, w.lastEventAt)
	withdrawn := w.channel.Rollout.State == config.RolloutWithdrawn
	switch {
	case quietFor > settlingTime:
		return true
	case withdrawn && (quietFor <= reactionTime || !w.isBad(w.gitVersion)):
		return false // A retry may still come.
	}
	return !w.anyApp(func(a *app) bool { return a.kind == export && !a.protected.isHealthyOn(w.stable()) })
}

// gitRolloutHasEnded reports whether the last rollout had git's keys, and has ended.
func (w *world) gitRolloutHasEnded() bool {
	name := w.gitVersion.String()
	return !w.rolloutIsRunning() && w.status.Digest == name &&
		w.channel.Rollout.Release.Name == name && w.channel.Held == ""
}

// at schedules an event. The trace shows its name.
func (w *world) at(second int, name string, event func()) {
	w.lastEventAt = max(w.lastEventAt, second)
	w.events[second] = append(w.events[second], func() {
		w.log("event: %s", name)
		event()
	})
}

func (w *world) log(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%5d %s\n", w.now, fmt.Sprintf(format, args...))
	}
}

// fail records a broken promise. The run continues, so that it has an outcome.
func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf(format, args...)
		w.log("FAILURE %s", w.failure)
	}
}

func (w *world) time() time.Time { return timeAt(w.now) }

func timeAt(second int) time.Time { return time.Unix(1e9+int64(second), 0) }

func seconds(d time.Duration) int { return int(d / time.Second) }

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

func (w *world) between(low, high int) int { return low + w.random.IntN(high-low+1) }

func oneOf[T any](w *world, list ...T) T { return list[w.random.IntN(len(list))] }
