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
	// commitAt is when the change is committed. The fleet has settled by then.
	commitAt = 130
	// never is later than the end of any run.
	never = 1 << 30
	// settlingTime lets every back-off and update end.
	settlingTime = 10 * 60
	// patience is how long after the last event a run may take, beyond its rollouts' steps.
	patience = 1500
)

// world is one run.
type world struct {
	scenario
	store
	operator
	apps []*app

	random *rand.Rand
	trace  io.Writer
	now    int
	// events holds what happens in each second. calmAt is the time of the last one.
	events map[int][]func()
	calmAt int
	// outageUntil is the end of a failure of the database that all programs need.
	outageUntil int

	// attempts has an entry for each rollout, in the order of their starts.
	attempts []*attempt
	// seemedFailing is set once a pod has fallen sick or vanished. Its successor may be rescued without need.
	seemedFailing bool
	// luckyTwin is set if the run needed limit 6.
	luckyTwin bool
	// failure is the first broken promise.
	failure string
}

// Run simulates one seed. trace may be nil.
func Run(seed uint64, pods Pods, trace io.Writer) Report {
	w := &world{random: rand.New(rand.NewPCG(seed, 7)), trace: trace, events: map[int][]func(){}}
	w.setUp(rand.New(rand.NewPCG(seed, 8)), pods)
	w.play()
	outcome := w.outcome()
	if w.anyApp((*app).putsRetryOff) {
		w.checkWayOn()
		w.at(w.now, "replicas and room return", w.allowRetry)
		w.play()
	}
	w.checkArrival()
	w.checkEndlessWait()
	return Report{Failure: w.failure, Outcome: outcome, LuckyTwin: w.luckyTwin}
}

func (w *world) play() {
	for !w.isOver() {
		w.tick()
		w.now++
	}
}

// tick plays one second.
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
	if w.now <= max(w.calmAt, commitAt+30) {
		return false
	}
	policy := &w.channel.Policy
	longestRollout := (len(w.channel.Steps()) + 2) * seconds(policy.Bake+policy.Timeout)
	lastStart := w.attempts[min(len(w.attempts), maxAttempts)-1].startedAt
	deadline := max(w.calmAt, lastStart) + longestRollout
	if !w.running() || !w.apps[0].hasNoRoomToUpdate() {
		deadline += patience
	}
	return w.isAtRest() || w.now >= deadline
}

func (w *world) isAtRest() bool {
	if !w.keysAreSettled() || w.status.Rollout.NextRetryTime != nil {
		return false
	}
	quietFor := w.now - max(w.attempt().endedAt, w.calmAt)
	withdrawn := w.channel.Rollout.State == config.RolloutWithdrawn
	switch {
	case quietFor > settlingTime:
		return true
	case withdrawn && (quietFor <= reactionTime || !w.isBad(w.keys)):
		return false // A retry may still come.
	}
	return !w.anyApp(func(a *app) bool { return a.kind == export && !a.real.isHealthyOn(w.stable()) })
}

// keysAreSettled reports whether the last rollout had git's keys, and has ended.
func (w *world) keysAreSettled() bool {
	name := w.keys.String()
	return !w.running() && w.status.Digest == name && w.channel.Rollout.Release.Name == name && w.channel.Held == ""
}

// at plans an event.
func (w *world) at(second int, name string, event func()) {
	w.calmAt = max(w.calmAt, second)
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

// fail records a broken promise. The run goes on, so that it has an outcome.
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
