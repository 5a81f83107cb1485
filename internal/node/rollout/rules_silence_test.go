package rollout_test

import (
	"testing"
	"time"
)

func TestRulesOfSilence(t *testing.T) {
	checkRules(t, silenceRules)
	checkRules(t, awaitedRules)
}

func TestRulesOfRestarts(t *testing.T) { checkRules(t, restartRules) }

const awaitsShop = "a reader of shop that works; if it has none any more, promote the rollout"

func (s *scenario) startedByOperator() { s.channel.Rollout.Starter = "configchannel:pay/live" }

func (s *scenario) expectBakeLeft(d time.Duration) {
	s.t.Helper()
	s.equal("the rest of the bake", time.Duration(s.progress.BakeLeftMillis)*time.Millisecond, d)
}

var silenceRules = []rule{
	{"an export's silence holds the rollout, and the bake starts again", func(s *scenario) {
		export := s.addExport("shop")
		s.untilBake(1)
		export.quiet = true
		s.run(timeout + silence)
		s.expect("step 1: shop-0 to report again; see whether the operator runs")
		s.start(export)
		s.apply(s.decide())
		s.expectCandidateReaders("shop-0")
		s.tick()
		s.expectBakeLeft(bake - time.Second)
		s.finish()
	}, everyStepPassed},
	{"an export that falls silent in a step holds the rollout, although its neighbor reports", func(s *scenario) {
		s.addExport("web")
		export := s.addExport("shop")
		s.untilStep(1)
		export.quiet = true
		s.run(9 * time.Minute)
	}, "step 1: shop-0 to report again; see whether the operator runs"},
	{"a slow pass of the operator doesn't restart the bake", func(s *scenario) {
		export := s.addExport("shop")
		s.untilBake(1)
		export.quiet = true
		s.run(29 * time.Second)
		s.start(export)
		s.tick()
		s.expectBakeLeft(bake - 30*time.Second)
	}, "step 1: the bake to end"},
	{"the silence of the operator's check holds the rollout, and the bake starts again", func(s *scenario) {
		s.startedByOperator()
		s.add("web", 2)
		s.requireCheck(nil)
		s.finish()
		s.expect("step 1: check errors to pass; see whether the operator and its Prometheus run")
		s.check = s.passing
		s.tick()
		s.expectBakeLeft(bake - time.Second)
		s.finish()
	}, everyStepPassed},
	{"the operator keeps the deadline of its own check", func(s *scenario) {
		s.startedByOperator()
		s.add("web", 2)
		s.requireCheck(s.withoutResult)
		s.finish()
	}, "step 1: check errors to pass after the bake"},
}

var awaitedRules = []rule{
	{"a silent export still holds the rollout when the table has forgotten it", func(s *scenario) {
		s.add("web", 2)
		export := s.addExport("shop")
		s.untilStep(2)
		export.quiet = true
		s.finish()
	}, "step 2: " + awaitsShop},
	{"a new leader never drops a document whose reader died on the candidate", func(s *scenario) {
		s.add("web", 2)
		onCandidate(freezes, s.addOne("shop"))
		s.untilStep(2)
		s.elect()
		s.pods[2].quiet = true
		s.finish()
	}, "step 2: " + awaitsShop},
	{"but one whose reader left in good order", func(s *scenario) {
		s.add("web", 2)
		shop := s.addOne("shop")
		s.untilBake(2)
		s.leave(shop)
		s.tick()
		s.elect()
		s.finish()
	}, everyStepPassed + "; dropped after 10m0s without a working reader: shop"},
	{"a group's last reader may also leave right between two elections", func(s *scenario) {
		s.add("web", 2)
		shop := s.addOne("shop")
		s.untilBake(2)
		s.elect()
		s.leave(shop)
		s.tick()
		s.elect()
		s.finish()
	}, everyStepPassed + "; dropped after 10m0s without a working reader: shop"},
	{"a new leader still awaits a canary if another reader of its group reports first", func(s *scenario) {
		s.add("web", 2)
		shop := s.add("shop", 2)
		onCandidate(freezes, shop[0])
		s.untilSecondHalf()
		s.tick()
		s.expectReached("shop-0 web-0")
		s.elect()
		s.tick()
		shop[1].quiet = true
		s.elect()
		s.finish()
	}, "step 1: " + awaitsShop},
	{"the order of the first reports to a new leader doesn't change the record", func(s *scenario) {
		canary := s.add("web", 2)[0]
		s.untilBake(1)
		s.expectCandidateReaders(canary.name)
		before := *s.channel
		s.elect()
		canary.quiet = true
		s.run(refill - time.Second)
		s.equal("the record", *s.channel, before)
		canary.quiet = false
		s.finish()
	}, everyStepPassed},
}

var restartRules = []rule{
	{"a script that dies while it applies the candidate, and returns, counts against it", func(s *scenario) {
		script := s.addOne("web")
		script.facts.Kind = ""
		onCandidate(freezes, script)
		s.untilStep(1)
		s.run(3 * time.Second)
		s.start(script)
		s.tick()
	}, "withdrawn: reader web-0 restarted with the candidate"},
	{"so does a program that a new leader sees only starting", func(s *scenario) {
		program := s.addOne("web")
		program.facts.Kind = "program"
		s.untilStep(1)
		s.elect()
		for range 4 {
			s.start(program)
			program.quiet = true
			s.run(10 * time.Second)
		}
		s.start(program)
		s.finish()
	}, "withdrawn: reader web-0 restarted with the candidate, and works on the stable release"},
	{"a death on the candidate and one on the stable release are no crash loop there", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(2)
		newcomer := s.addOne("web")
		for range 2 {
			s.run(5 * time.Second)
			s.start(newcomer)
		}
		s.finish()
	}, "withdrawn: reader web-2 restarted with the candidate, and works on the stable release"},
	{"a rescue reader that falls silent gives way at once", func(s *scenario) {
		pods := s.add("web", 2)
		onStable(rejects, pods...)
		onCandidate(freezes, pods[0])
		s.run(silence + 5*time.Second)
		s.expectCandidateReaders("web-1")
	}, "step 1: the bake to end"},
	{"a liveness loop counts although each back-off outlasts the silence", func(s *scenario) {
		pod := s.addOne("web")
		for range 3 {
			s.until("the candidate", func() bool { return s.getsCandidate(pod) })
			s.run(10 * time.Second)
			s.leave(pod)
			s.run(2 * silence)
			s.start(pod)
		}
		s.run(bake)
	}, "withdrawn: reader web-0 restarted with the candidate"},
}
