package rollout_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRulesOfBlame(t *testing.T) { checkRules(t, blameRules) }

var blameRules = []rule{
	{"a change that is bad for all reaches one reader", func(s *scenario) {
		onCandidate(rejects, s.add("web", 5)...)
		s.finish()
		s.expectReached("web-0")
	}, "withdrawn: reader web-0 rejected the candidate (check)"},
	{"a change that is bad for one document reaches one of its readers", func(s *scenario) {
		s.add("web", 2)
		onCandidate(rejects, s.add("api", 5)...)
		s.finish()
		s.expectReached("api-0 web-0")
	}, "withdrawn: reader api-0 rejected the candidate (check)"},
	{"a reader counts if it restarts without a report of its end", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		s.run(10 * time.Second)
		s.start(first)
		s.tick()
	}, "withdrawn: reader web-0 restarted with the candidate"},
	{"a reader counts if it is silent for 75 s", func(s *scenario) {
		onCandidate(freezes, s.add("web", 2)...)
		s.untilStep(1)
		s.run(time.Second + silence)
		s.expect("step 1: web-0 to accept the candidate")
		s.tick()
	}, "withdrawn: inconclusive: reader web-0 was silent for 1m15s after it got the candidate; see whether it or its machine died"},
	{"a reader counts if it doesn't accept within 5 minutes", func(s *scenario) {
		onCandidate(hangs, s.add("web", 2)...)
		s.untilStep(1)
		s.run(time.Second + timeout)
		s.expect("step 1: web-0 to accept the candidate")
		s.tick()
	}, "withdrawn: reader web-0 timed out: it didn't accept the candidate within 5m0s"},
	{"a rejection counts although the reader has left since", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		onCandidate(rejects, first)
		s.report(first)
		s.leave(first)
		s.tick()
	}, "withdrawn: reader web-0 rejected the candidate (check)"},
	{"a silent reader that never got the candidate doesn't count", func(s *scenario) {
		dead := s.add("web", 3)[2]
		s.untilBake(1)
		s.run(bake - 5*time.Second)
		dead.quiet = true
		s.finish()
	}, everyStepPassed},
	{"a failure is inconclusive if the document's readers fail on the stable release too", func(s *scenario) {
		first := s.add("web", 2)[0]
		unhealthy := s.addOne("web")
		onStable(rejects, unhealthy)
		onCandidate(rejects, first, unhealthy)
		s.finish()
	}, "withdrawn: inconclusive: reader web-0 rejected the candidate (check), while readers of its document fail on the stable release too"},
}

func TestRulesOfTolerance(t *testing.T) { checkRules(t, toleranceRules) }

var toleranceRules = []rule{
	{"1 % of 99 readers is none", func(s *scenario) {
		s.steps(100)
		onCandidate(rejects, s.add("web", 99)[7])
		s.finish()
	}, "withdrawn: reader web-7 rejected the candidate (check)"},
	{"1 % of 100 readers is one", func(s *scenario) {
		s.steps(100)
		onCandidate(rejects, s.add("web", 100)[7])
		s.finish()
	}, everyStepPassed + "; the policy tolerated the failure of 1 of 100 readers, such as web-7"},
	{"one more than the tolerance withdraws", func(s *scenario) {
		s.steps(100)
		onCandidate(rejects, s.add("web", 100)[7:9]...)
		s.finish()
	}, "withdrawn: reader web-7 rejected the candidate (check); 2 readers failed, and the policy tolerates 1"},
	{"the tolerance never excuses a whole document", func(s *scenario) {
		s.steps(100)
		s.add("web", 100)
		onCandidate(rejects, s.addOne("cron"))
		s.finish()
	}, "withdrawn: reader cron-0 rejected the candidate (check); no reader of cron accepts the candidate"},
	{"the bake doesn't wait for readers that the tolerance covers", func(s *scenario) {
		s.steps(100)
		onCandidate(hangs, s.add("web", 100)[7])
		s.untilStep(1)
		s.run(time.Second + bake)
	}, everyStepPassed},
}

func TestRulesOfChecks(t *testing.T) { checkRules(t, checkingRules) }

var checkingRules = []rule{
	{"a failed check withdraws", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(1)
		s.channel = rollout.Fail(s.channel, "check errors failed", config.CauseEvidence)
	}, "withdrawn: check errors failed"},
	{"a check that nobody runs withdraws after the silence", func(s *scenario) {
		s.requireCheck(nil)
		s.add("web", 2)
		s.untilStep(1)
		s.run(silence)
		s.expect("step 1: check errors to pass after the bake")
		s.tick()
	}, "withdrawn: inconclusive: check errors didn't pass for 1m15s; make sure that something runs it"},
	{"a check isn't missed before a reader has accepted", func(s *scenario) {
		s.requireCheck(nil)
		onCandidate(hangs, s.addOne("web"))
		s.untilStep(1)
		s.run(2 * silence)
	}, "step 1: web-0 to accept the candidate"},
	{"a check without a result withdraws after the bake and the timeout", func(s *scenario) {
		s.requireCheck(s.withoutResult)
		s.add("web", 2)
		s.untilBake(1)
		s.run(bake + timeout)
		s.expect("step 1: check errors to pass after the bake")
		s.tick()
	}, "withdrawn: inconclusive: timed out after 5m0s waiting for check errors to pass after the bake"},
}

func TestRulesOfSuspects(t *testing.T) { checkRules(t, suspectRules) }

// addSuspects adds new readers in the bake of the step 100 %. They reject the candidate at once.
func (s *scenario) addSuspects(n int) []*pod {
	s.steps(100)
	s.add("web", 2)
	s.untilBake(1)
	suspects := s.add("web", n)
	onCandidate(rejects, suspects...)
	s.tick()
	return suspects
}

const awaitsSuspect = "step 1: web-2 to show whether it works on the stable release, after it failed on the candidate"

var suspectRules = []rule{
	{"a new reader that fails gets the stable release, and counts once it has worked there for 30 s", func(s *scenario) {
		s.addSuspects(1)
		s.expectCandidateReaders("web-0 web-1")
		s.run(30 * time.Second)
		s.expect(awaitsSuspect)
		s.tick()
	}, "withdrawn: reader web-2 rejected the candidate (check), and works on the stable release"},
	{"it doesn't count if it fails on the stable release too", func(s *scenario) {
		onStable(rejects, s.addSuspects(1)...)
		s.finish()
	}, everyStepPassed},
	{"it holds the bake up until it times out on the stable release", func(s *scenario) {
		onStable(hangs, s.addSuspects(1)...)
		s.run(timeout)
		s.expect(awaitsSuspect)
		s.run(2 * time.Second)
	}, everyStepPassed},
	{"it doesn't count if it leaves", func(s *scenario) {
		onStable(leaves, s.addSuspects(1)...)
		s.finish()
	}, everyStepPassed},
	{"it counts if it doesn't return from its back-off", func(s *scenario) {
		s.addSuspects(1)[0].quiet = true
		s.run(silence + 4*time.Minute)
		s.expect(awaitsSuspect)
		s.tick()
	}, "withdrawn: inconclusive: reader web-2 rejected the candidate (check), and wasn't seen on the stable release"},
	{"its absence doesn't count if another new reader fails on both releases", func(s *scenario) {
		suspects := s.addSuspects(2)
		suspects[0].quiet = true
		onStable(rejects, suspects[1])
		s.finish()
	}, everyStepPassed},
	{"a new leader remembers it", func(s *scenario) {
		suspect := s.addSuspects(1)[0]
		s.elect()
		suspect.quiet = true
		s.run(10 * time.Second)
		suspect.quiet = false
		s.finish()
	}, "withdrawn: reader web-2 failed on the candidate, and works on the stable release"},
	{"32 such readers get the stable release, and the others count with them", func(s *scenario) {
		s.addSuspects(40)
		s.equal("the readers with the candidate", len(s.candidateReaders()), 2+40-config.MaxSparedReaders)
		s.finish()
	}, "withdrawn: reader web-2 rejected the candidate (check), and works on the stable release; 32 readers failed, and the policy tolerates 0"},
}

func TestRulesOfExitsAndRestarts(t *testing.T) { checkRules(t, exitRules) }

var exitRules = []rule{
	{"a reader that exits with status 0 is replaced", func(s *scenario) {
		onCandidate(exits, s.add("web", 5)[0])
		s.untilBake(1)
		s.expectCandidateReaders("web-1")
		s.finish()
	}, everyStepPassed},
	{"an exit long after the acceptance isn't due to the candidate", func(s *scenario) {
		s.steps(100)
		jobs := s.add("web", 5)[:3]
		s.untilBake(1)
		s.run(20 * time.Second)
		for _, job := range jobs {
			job.facts.Exited = true
			s.leave(job)
		}
		s.finish()
	}, everyStepPassed},
	{"two exits in a document don't withdraw", func(s *scenario) {
		s.steps(100)
		onCandidate(exits, s.add("web", 5)[:2]...)
		s.finish()
	}, everyStepPassed},
	{"the third exit withdraws", func(s *scenario) {
		s.steps(100)
		onCandidate(exits, s.add("web", 5)[:3]...)
		s.finish()
	}, "withdrawn: readers of web repeatedly exited with status 0 right after they got the candidate; see their logs"},
	{"in step 1, the first exit counts twice, so the second withdraws", func(s *scenario) {
		onCandidate(exits, s.add("web", 5)...)
		s.finish()
		s.expectReached("web-0 web-1")
	}, "withdrawn: readers of web repeatedly exited with status 0 right after they got the candidate; see their logs"},
	{"agents that leave in good order never add up", func(s *scenario) {
		onCandidate(leaves, s.add("web", 5)[:4]...)
		s.finish()
	}, everyStepPassed},
	{"three readers without facts that leave in a row are inconclusive", func(s *scenario) {
		for _, script := range s.add("web", 5) {
			script.facts = readertable.Facts{}
			onCandidate(leaves, script)
		}
		s.finish()
	}, "withdrawn: inconclusive: 3 readers in a row left web after they got the candidate; see their logs"},
	{"a reader that returns under its name starts its bake again", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		s.run(bake / 2)
		s.restart(first)
		s.expectCandidateReaders("web-0")
		s.equal("the bake left", s.progress.BakeLeftMillis, (bake - time.Second).Milliseconds())
		s.finish()
	}, everyStepPassed},
	{"the third return in one step counts", func(s *scenario) {
		first := s.add("web", 2)[0]
		first.facts.Stable = "worked"
		s.untilBake(1)
		s.restart(first)
		s.restart(first)
		s.expect("step 1: the bake to end")
		s.restart(first)
	}, "withdrawn: reader web-0 restarted with the candidate"},
	{"returns in different steps don't add up", func(s *scenario) {
		first := s.add("web", 2)[0]
		for step := range uint64(2) {
			s.untilBake(step + 1)
			s.restart(first)
			s.restart(first)
		}
		s.finish()
	}, everyStepPassed},
}
