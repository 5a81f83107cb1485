package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// longHabit is the run time from which the full reconcile that ends each idle period notices a habit's end in time.
const longHabit = 30 * time.Minute

// HabitMayExpire reports whether a recorded habit stops recurring if its pods just keep running.
// An idle export would miss that, and excuse the next candidate's crash loop.
func HabitMayExpire(memory *v1.ExportRolloutStatus) bool {
	return slices.ContainsFunc(memory.Habits, func(habit v1.ExportHabit) bool {
		return habit.Recurs && habit.RunSeconds < int64(longHabit.Seconds())
	})
}

// IsSettled reports whether time alone can't change the state of a workload's pods, or show a new habit.
func (w *Workload) IsSettled(now time.Time) bool {
	mayChange := func(p *Pod) bool {
		recovers := len(p.Exits) > 0 && (p.isDown() || now.Sub(p.readySince()) < 2*holdTime)
		return !p.Ready || p.Blocked.exists() || recovers
	}
	return !w.has(mayChange)
}
