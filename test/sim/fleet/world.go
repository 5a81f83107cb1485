package fleet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// A run commits one configuration change to git. The operator then starts a rollout, which gives the new version to
// more pods in each step. The rollout either completes, which makes that version the stable one, or is withdrawn,
// after which the operator may retry it. An app of the kind export gets its configuration through a ConfigMap that
// a ConfigExport writes.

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
	// scenario has the seed's choices, such as whether the change is good or bad.
	scenario
	// store is the Conclave cluster. Its field channel has the stable version and the running or last rollout.
	store
	// operator has the version in git, and the ConfigChannel resource with its status.
	operator
	// apps has at least one app. Only apps[0] can be short of capacity, or depend on a password.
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
	// hadMisleadingPod is set once a pod has become unhealthy or vanished. To the store's leader, that can look like a
	// failure on the stable version, so it may give the new version early to a pod that doesn't need it.
	hadMisleadingPod bool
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
	// A retry can't test the change in an app that has no replicas, or no capacity for an extra pod. It may wait
	// then, if a status tells a person what to do. Act as that person, and run on: the change must now arrive.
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
	w.checkBadChangeIsContained()
}

// isOver reports whether the simulation can stop, because the fleet has converged or a deadline has passed. The
// deadline is needed because some rollouts never end, such as a rollout that waits for a person.
func (w *world) isOver() bool {
	// Run all scheduled events. Also give the operator 30 s to start the commit's rollout: it first waits until the
	// keys have stopped changing.
	if w.now <= max(w.lastEventAt, commitAt+30) {
		return false
	}
	// In each step, pods may take Timeout to start working, and must then work for Bake. Two extra steps are a
	// margin, since the first step can run twice.
	policy := &w.channel.Policy
	longestRollout := (len(w.channel.Steps()) + 2) * seconds(policy.Bake+policy.Timeout)
	// Each new rollout moves the deadline. Only the first maxAttempts do so, or endless retries would keep the run
	// going forever.
	lastStart := w.attempts[min(len(w.attempts), maxAttempts)-1].startedAt
	deadline := max(w.lastEventAt, lastStart) + longestRollout
	// Crash back-offs and the pauses between retries take extra time. Omit it only if a running rollout has no
	// capacity to replace the pods, because waiting wouldn't help.
	if !w.rolloutIsRunning() || !w.apps[0].lacksCapacityToUpdate() {
		deadline += extraRunTime
	}
	return w.hasConverged() || w.now >= deadline
}

// hasConverged reports whether the run has reached its final state: no rollout is running or expected, and the pods
// have had time to follow the last one.
func (w *world) hasConverged() bool {
	// A rollout is running or has yet to start, or the operator has scheduled a retry.
	if !w.gitRolloutHasEnded() || w.status.Rollout.NextRetryTime != nil {
		return false
	}
	quietFor := w.now - max(w.lastAttempt().endedAt, w.lastEventAt)
	withdrawn := w.channel.Rollout.State == config.RolloutWithdrawn
	switch {
	// Every back-off and update has had time to end, so pods that are still unhealthy will stay so.
	case quietFor > settlingTime:
		return true
	// The operator may yet decide to retry. It needs up to reactionTime to notice any withdrawal. A good change can
	// also be retried much later, as when pods begin to fail without it, so it gets all of settlingTime.
	case withdrawn && (quietFor <= reactionTime || !w.isBad(w.gitVersion)):
		return false
	}
	// An export's pods change their version only by restarting, which can outlast the rollout. Stop early only if
	// all of them already work on the stable version.
	return !w.anyApp(func(a *app) bool { return a.kind == export && !a.protectedWorkload.isHealthyOn(w.stable()) })
}

// gitRolloutHasEnded reports whether the version that is now in git has had its rollout, with any result.
func (w *world) gitRolloutHasEnded() bool {
	if w.rolloutIsRunning() {
		return false
	}
	if w.channel.Held != "" {
		// The channel refuses all readers, as after a restore from an old backup. It takes another rollout to end
		// such a hold.
		return false
	}
	name := w.gitVersion.String()
	operatorHasSeenIt := w.status.Digest == name
	wasRolledOutLast := w.channel.Rollout.Release.Name == name
	return operatorHasSeenIt && wasRolledOutLast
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

// timeAt converts a second of the run to a time. The run starts at an arbitrary date.
func timeAt(second int) time.Time { return time.Unix(1e9+int64(second), 0) }

func seconds(d time.Duration) int { return int(d / time.Second) }

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

// between returns a random number from low to high, inclusive.
func (w *world) between(low, high int) int { return low + w.random.IntN(high-low+1) }

func oneOf[T any](w *world, list ...T) T { return list[w.random.IntN(len(list))] }
