package plan

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// explorer knows all states found so far, each with the one before it.
type explorer struct {
	t      *testing.T
	limits limits
	from   map[model]model
	// steps are the operator's in each state.
	steps map[model]Step
	// ends are the states from which a fair world is known to settle.
	ends map[model]bool
}

func (e *explorer) next(m model) Step {
	step, ok := e.steps[m]
	if !ok {
		step = m.next()
		e.steps[m] = step
	}
	return step
}

// trace lists the states up to one.
func (e *explorer) trace(m model) string {
	var lines []string
	for range 60 {
		lines = append([]string{fmt.Sprintf("%+v -> %T%+v", m, e.next(m), e.next(m))}, lines...)
		before, ok := e.from[m]
		if !ok || before == m {
			break
		}
		m = before
	}
	return strings.Join(lines, "\n")
}

// explore finds all states, and fails the test on the first wrong step.
func (e *explorer) explore(first ...model) {
	var queue []model
	reach := func(before, after model) {
		if _, known := e.from[after]; !known {
			e.from[after] = before
			queue = append(queue, after)
		}
	}
	for _, m := range first {
		reach(m, m)
	}
	for len(queue) > 0 {
		m := queue[0]
		queue = queue[1:]
		step := e.next(m)
		if wrong := m.violation(step); wrong != "" {
			e.t.Fatalf("the operator %s:\n%s", wrong, e.trace(m))
		}
		for _, after := range m.steps(step) {
			reach(m, after)
		}
		for _, after := range m.reactions() {
			reach(m, after)
		}
		if write, ok := step.(WriteOperation); ok && e.limits.stale {
			reach(m, m.delay(write.Operation))
		}
		for _, after := range m.optionalEvents(e.limits) {
			reach(m, after)
		}
	}
}

// fair returns the next state under a fair schedule: required events happen, the operator's steps take effect,
// and a user resolves a stall.
func (e *explorer) fair(m model) (model, bool) {
	if after := m.reactions(); len(after) > 0 {
		return after[0], true
	}
	if after := m.steps(e.next(m)); len(after) > 0 {
		return after[0], true
	}
	if m.settled() {
		return m, false
	}
	return m.help()
}

// settles follows a fair world from a state to its end.
func (e *explorer) settles(m model) {
	path := map[model]bool{}
	for at := m; !e.ends[at]; {
		if path[at] {
			e.t.Fatalf("the operator goes round in circles:\n%s", e.trace(at))
		}
		path[at] = true
		next, more := e.fair(at)
		if !more && !at.settled() {
			e.t.Fatalf("the operator stops before everything is as the spec asks:\n%s\nfrom\n%s", e.trace(at), e.trace(m))
		}
		if !more {
			break
		}
		if _, known := e.from[next]; !known {
			e.from[next] = at
		}
		at = next
	}
	for at := range path {
		e.ends[at] = true
	}
}

// TestEveryReachableStateSettlesAndNoStepIsWrong is the proof of the planning of
// the membership, and of rollouts beside it, within the model's limits.
func TestEveryReachableStateSettlesAndNoStepIsWrong(t *testing.T) {
	tier.Long(t)
	all := []limits{
		{sizes: []uint8{1, 3, 5}}, {sizes: []uint8{1, 3}, losses: 1, down: true}, {
			sizes: []uint8{1, 3}, down: true, silent: true,
		},
		{sizes: []uint8{1, 3}, losses: 1, foreign: true}, {sizes: []uint8{1, 3}, stale: true},
		{sizes: []uint8{1, 3}, slow: true},
		{sizes: []uint8{1, 3}, losses: 1, down: true, broken: true},
		{sizes: []uint8{1, 3}, rolls: true}, {sizes: []uint8{1, 3}, stale: true, rolls: true}, {
			sizes: []uint8{3}, losses: 1, down: true, rolls: true,
		},
		{sizes: []uint8{1, 3}, stuck: true},
	}
	if tier.Full() {
		all = []limits{
			{sizes: []uint8{1, 3, 5, 7}}, {sizes: []uint8{1, 3, 5}, down: true},
			{sizes: []uint8{3, 5}, losses: 1}, {sizes: []uint8{1, 3}, losses: 2, down: true},
			{sizes: []uint8{1, 3}, losses: 1, down: true, silent: true}, {sizes: []uint8{1, 3, 5}, losses: 1, foreign: true},
			{sizes: []uint8{1, 3}, losses: 1, down: true, silent: true, foreign: true}, {sizes: []uint8{1, 3, 5}, stale: true},
			{sizes: []uint8{1, 3, 5}, slow: true}, {sizes: []uint8{1, 3}, losses: 1, down: true, broken: true}, {
				sizes: []uint8{1, 3}, losses: 1, down: true, stale: true,
			},
			{sizes: []uint8{3, 5}, rolls: true}, {sizes: []uint8{1, 3}, down: true, rolls: true}, {
				sizes: []uint8{1, 3}, slow: true, rolls: true,
			},
			{sizes: []uint8{3}, down: true, silent: true, rolls: true}, {
				sizes: []uint8{3}, losses: 1, down: true, broken: true, rolls: true,
			},
			{sizes: []uint8{1, 3}, stale: true, rolls: true}, {sizes: []uint8{1, 3}, losses: 1, deleted: true, rolls: true},
			{sizes: []uint8{1, 3}, losses: 1, rolls: true, stuck: true}, {sizes: []uint8{3, 5}, stuck: true},
		}
	}
	for _, l := range all {
		name := fmt.Sprintf("sizes %d, %d volumes lost, a member away: %v, for long: %v, for good: %v, claims of others: %v, slow: %v, stale: %v, rollouts: %v, claims deleted: %v, stuck: %v",
			l.sizes, l.losses, l.down, l.silent, l.broken, l.foreign, l.slow, l.stale, l.rolls, l.deleted, l.stuck)
		t.Run(name, func(t *testing.T) {
			e := &explorer{t: t, limits: l, from: map[model]model{}, steps: map[model]Step{}, ends: map[model]bool{}}
			var first []model
			for _, size := range l.sizes {
				m := model{want: size, recorded: size, leader: 1, seen: true, rolls: l.rolls, stuck: l.stuck}
				for i := range size {
					m.places[i] = ordinalState{claim: 1, stamped: true, pod: true, voter: 1}
				}
				first = append(first, m.canonical())
			}
			e.explore(first...)
			found := make([]model, 0, len(e.from))
			for m := range e.from {
				found = append(found, m)
			}
			for _, m := range found {
				e.settles(m)
			}
			t.Logf("%d states", len(found))
			if l.rolls {
				e.rolled()
			}
		})
	}
}

// rolled fails the test unless pods were replaced and leaders handed over to that end.
func (e *explorer) rolled() {
	restarts, handovers := 0, 0
	for m, step := range e.steps {
		switch step.(type) {
		case RestartPod:
			restarts++
		case TransferLeadership:
			if m.journal.kind == v1.OperationRollOut {
				handovers++
			}
		}
	}
	if restarts == 0 || handovers == 0 {
		e.t.Error("no pod is replaced, or no leader hands over before")
	}
	e.t.Logf("pods are replaced in %d of them, and leaders hand over in %d", restarts, handovers)
}
