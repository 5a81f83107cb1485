package rollout_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// These are the leader's rules for exports. Package trial has those of the operator.
func TestRulesOfExports(t *testing.T) { checkRules(t, exportRules) }

var exportRules = []rule{
	{"every export gets the candidate for its trial in the second half of step 1", func(s *scenario) {
		s.add("web", 2)
		s.addExport("shop")
		s.untilSecondHalf()
		s.expectCandidateReaders("web-0 shop-0")
		s.finish()
	}, everyStepPassed},
	{"the last bake begins when the update has replaced the trial", func(s *scenario) {
		export := s.addExport("shop")
		export.facts.Trial = true
		s.untilBake(1)
		_, choice := s.ask(export)
		s.equal("the export may update in step 1", choice.Last, false)
		s.untilStep(2)
		_, choice = s.ask(export)
		s.equal("the export may update in step 2", choice.Last, true)
		s.run(2 * bake)
		s.expect("step 2: shop-0 to accept the candidate")
		export.facts.Trial = false
		s.run(bake)
		s.expect("step 2: the bake to end")
		s.tick()
	}, everyStepPassed},
	{"checks get the names of an export's pods", func(s *scenario) {
		s.addExport("shop").facts.Pods = "shop-trial-b,shop-trial-a"
		s.untilBake(1)
		s.equal("the names", s.progress.Readers, "[shop-trial-a shop-trial-b]")
	}, "step 1: the bake to end"},
	{"the tolerance never excuses an export's rejection", func(s *scenario) {
		s.steps(100)
		s.add("web", 100)
		onCandidate(rejects, s.addExport("web"))
		s.finish()
	}, "withdrawn: reader web-100 rejected the candidate (check)"},
	{"the tolerance never lets the bake start without an export", func(s *scenario) {
		s.steps(100)
		s.add("web", 100)
		onCandidate(hangs, s.addExport("web"))
		s.untilStep(1)
		s.run(2 * bake)
	}, "step 1: web-100 to accept the candidate"},
	{"a trial without room never times out", func(s *scenario) {
		export := s.addExport("shop")
		export.facts.Waiting = "room"
		onCandidate(hangs, export)
		s.finish()
	}, "step 1: shop-0 to get a pod that can try the candidate"},
	{"an export without a trial gets the candidate only in the last step", func(s *scenario) {
		s.addExport("shop").facts.NoTrial = true
		s.add("web", 2)
		s.untilStep(2)
		s.expectReached("web-0")
		s.expectCandidateReaders("shop-0 web-0 web-1")
		s.finish()
	}, everyStepPassed},
	{"if no reader allows a trial, the rollout begins with the last step", func(s *scenario) {
		s.steps(config.StepOne, 50, 100)
		s.addExport("shop").facts.NoTrial = true
		s.run(refill + time.Second)
	}, "step 3: the bake to end"},
	{"if the only other reader leaves, the last step begins after 10 minutes", func(s *scenario) {
		s.addExport("shop").facts.NoTrial = true
		agent := s.addOne("shop")
		s.untilBake(1)
		s.leave(agent)
		s.run(9 * time.Minute)
		s.expect("step 1: a reader that works; if there is none, promote or withdraw the rollout")
		s.run(time.Minute + time.Second)
	}, "step 2: the bake to end"},
	{"so it does if that reader fails on both releases", func(s *scenario) {
		s.addExport("shop").facts.NoTrial = true
		onCandidate(rejects, s.addFailing("web", 1)...)
		s.run(9 * time.Minute)
		s.expectReached("web-0")
		s.untilStep(2)
		s.finish()
	}, everyStepPassed + "; dropped after 10m0s without a working reader: web"},
	{"an export that stops allowing a trial takes the rollout to the last step at once", func(s *scenario) {
		s.steps(config.StepOne, 50, 100)
		export := s.addExport("shop")
		onCandidate(hangs, export)
		s.untilStep(1)
		export.facts.NoTrial = true
		s.run(3 * time.Second)
		s.expectCandidateReaders("shop-0")
	}, "step 3: shop-0 to accept the candidate"},
	{"no early step waits for a document whose exports have stopped allowing a trial", func(s *scenario) {
		s.add("web", 2)
		first, second := s.addExport("shop"), s.addExport("shop")
		s.untilSecondHalf()
		first.facts.NoTrial, second.facts.NoTrial = true, true
		s.finish()
	}, everyStepPassed},
	{"a paused export gives no verdict, and other readers complete the rollout", func(s *scenario) {
		s.add("web", 2)
		export := s.addExport("web")
		s.untilBake(2)
		s.leave(export)
		s.finish()
	}, everyStepPassed},
	{"an export may leave its document while the leader compares the releases", func(s *scenario) {
		s.add("web", 1)
		export := s.addExport("shop")
		s.tick()
		s.leave(export)
		export.document, export.quiet = "web", false
		s.comparing = true
		s.tick()
		s.equal("the recorded documents", len(s.channel.Fleet.Documents), 1)
		s.comparing = false
		s.finish()
	}, everyStepPassed},
	{"no rollout waits for the document that an export has left for another", func(s *scenario) {
		export := s.addExport("shop")
		s.tick()
		s.leave(export)
		export.document, export.quiet = "store", false
		s.finish()
	}, everyStepPassed},
}
