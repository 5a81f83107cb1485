package rollout_test

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const oneLeft = "; a canary left before its bake ended, and is replaced unless it returns within the channel's silence"

const keepLeaving = "; readers keep leaving before their bake ends: see their logs, and if they are only recycled, let them run longer or set a shorter bake"

// recycle replaces the readers of a document with readers of other names, each time after half a bake. It checks
// that no status advises promoting meanwhile.
func (s *scenario) recycle(document string, times int) {
	s.t.Helper()
	for range times {
		for _, p := range slices.Clone(s.pods) {
			if p.document == document && !p.quiet {
				s.leave(p)
				s.addOne(document)
			}
		}
		for range bake / 2 / time.Second {
			s.run(time.Second)
			if strings.Contains(s.status(), "promote") {
				s.t.Fatalf("the status is %q, want no advice to promote", s.status())
			}
		}
	}
}

// joinLastBake adds a reader in the middle of the last bake, and lets it report once.
func (s *scenario) joinLastBake(does reaction) *pod {
	s.add("web", 2)
	s.untilBake(2)
	s.run(bake / 2)
	worker := s.addOne("web")
	onCandidate(does, worker)
	s.tick()
	return worker
}

func TestRulesOfTurnover(t *testing.T) { checkRules(t, turnoverRules) }

const newWorkerDied = "withdrawn: inconclusive: reader web-2 was silent for 1m15s after it got the candidate; see whether it or its machine died"

var turnoverRules = []rule{
	{"the status says that the step's canaries keep leaving", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(1)
		s.recycle("web", 4)
	}, "step 1: a reader that works" + keepLeaving},
	{"the status says that a group's canaries keep leaving", func(s *scenario) {
		s.add("web", 2)
		s.add("api", 2)
		s.untilSecondHalf()
		s.tick()
		s.recycle("api", 4)
	}, "step 1: a reader of api that works" + keepLeaving},
	{"the status says that the readers of a percentage keep leaving", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(2)
		s.recycle("web", 5)
	}, "step 2: the bake to end" + keepLeaving},
	{"the gap before the only worker's successor gets no advice to promote", func(s *scenario) {
		worker := s.addOne("web")
		s.untilBake(1)
		s.leave(worker)
		s.run(5 * time.Second)
	}, "step 1: a reader that works" + oneLeft},
	{"one restart of all readers gets no hint", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(2)
		s.recycle("web", 1)
	}, "step 2: the bake to end"},
	{"a shorter bake lets recycled readers pass", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(1)
		s.recycle("web", 4)
		s.channel.Policy.Bake = bake / 6
		s.recycle("web", 4)
	}, everyStepPassed},
	{"a new reader that dies during the last bake withdraws the change", func(s *scenario) {
		s.joinLastBake(works).quiet = true
		s.run(bake)
		s.expect("step 2: web-2 to report after the bake")
		s.run(silence)
		s.expect("step 2: web-2 to return, after it fell silent on the candidate")
		s.finish()
	}, newWorkerDied},
	{"a new reader that dies while it applies withdraws the change", func(s *scenario) {
		s.joinLastBake(freezes)
		s.finish()
	}, newWorkerDied},
	{"a new reader that leaves doesn't prolong the bake", func(s *scenario) {
		s.leave(s.joinLastBake(works))
		s.run(bake/2 + time.Second)
	}, everyStepPassed},
	{"a new reader that still applies doesn't prolong the bake", func(s *scenario) {
		s.joinLastBake(hangs)
		s.run(bake/2 + time.Second)
	}, everyStepPassed},
}
