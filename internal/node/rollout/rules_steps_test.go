package rollout_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRulesOfTheStart(t *testing.T) { checkRules(t, startRules) }

var startRules = []rule{
	{"only readers whose documents differ take part", func(s *scenario) {
		s.effects["batch"] = rollout.Unchanged
		onStable(hangs, s.add("batch", 2)...)
		s.add("web", 2)
		s.untilStep(2)
		s.equal("the step's readers", s.channel.Rollout.Expected, 2)
		s.finish()
	}, everyStepPassed},
	{"a change to no reader's document needs no step", func(s *scenario) {
		s.effects["web"] = rollout.Unchanged
		s.add("web", 2)
		s.run(refill)
	}, "completed: it changes no reader's document"},
	{"a candidate that doesn't render is withdrawn before any reader gets it", func(s *scenario) {
		s.effects["batch"] = rollout.Broken
		s.add("web", 2)
		s.add("batch", 1)
		s.finish()
		s.expectReached("nobody")
	}, "withdrawn: the candidate doesn't render for reader batch-0, or breaks a schema once merged; " +
		"to see why, run conclave render with --release v2 and that reader's options"},
	{"nothing begins before the releases are compared", func(s *scenario) {
		s.effects["batch"] = rollout.Uncompared
		s.comparing = true
		s.add("web", 2)
		s.add("batch", 1)
		s.run(2 * refill)
		s.equal("the recorded documents", len(s.channel.Fleet.Documents), 0)
	}, "step 0: the leader to compare the releases"},
	{"nothing begins before an approval", func(s *scenario) {
		s.channel.Policy.Approvers = []string{"alice"}
		s.add("web", 2)
		s.finish()
		s.expect("step 0: approval")
		s.expectReached("nobody")
		s.channel = rollout.Approve(s.channel, "alice")
		s.finish()
	}, everyStepPassed},
	{"with no reader at all, the rollout waits", func(s *scenario) {
		s.finish()
	}, "step 0: a reader that reports"},
	{"the rollout waits for its only reader if that is silent", func(s *scenario) {
		onStable(freezes, s.addOne("web"))
		s.comparing = true
		s.run(2 * silence)
		s.comparing = false
		s.tick()
	}, "step 0: a silent reader whose document would change"},
	{"the rollout waits for its only reader if that has left", func(s *scenario) {
		onStable(leaves, s.addOne("web"))
		s.run(refill)
	}, "step 0: a reader whose document would change; web-0 has left"},
	{"a new leader waits 10 minutes for a document that the last one saw", func(s *scenario) {
		s.effects["batch"] = rollout.Unchanged
		s.add("batch", 1)
		onStable(freezes, s.addOne("web"))
		s.tick()
		s.elect()
		s.run(10 * time.Minute)
		s.expect("step 0: a reader of web")
		s.tick()
	}, "completed: it changes no remaining reader's document; dropped after 10m0s without a working reader: web"},
}

func TestRulesOfSteps(t *testing.T) { checkRules(t, stepRules) }

var stepRules = []rule{
	{"step 1 tries one reader, and then one of each other document that has two or more", func(s *scenario) {
		s.add("web", 3)
		s.add("api", 2)
		s.add("cron", 1)
		s.untilBake(1)
		s.expectCandidateReaders("web-0")
		s.untilSecondHalf()
		s.expectCandidateReaders("web-0 api-0")
		s.run(bake)
		s.expect("step 1: the bake to end")
		s.tick()
		s.expectCandidateReaders("web-0 web-1 web-2 api-0 api-1 cron-0")
		s.finish()
	}, everyStepPassed},
	{"step 1 tries a working reader", func(s *scenario) {
		onStable(hangs, s.addOne("web"))
		s.add("web", 2)
		s.untilBake(1)
		s.expectCandidateReaders("web-1")
	}, "step 1: the bake to end"},
	{"step 1 prefers an agent to an export", func(s *scenario) {
		s.addExport("shop")
		s.add("web", 1)
		s.untilBake(1)
		s.expectCandidateReaders("web-0")
	}, "step 1: the bake to end"},
	{"if 1 is the only step, it tries every document", func(s *scenario) {
		s.steps(config.StepOne)
		s.add("web", 2)
		s.add("cron", 1)
		s.finish()
		s.expectReached("cron-0 web-0")
	}, everyStepPassed},
	{"a percentage rounds up, and keeps the readers of earlier steps", func(s *scenario) {
		s.steps(config.StepOne, 10, 50, 100)
		s.add("web", 25)
		for i, want := range []int{1, 3, 13, 25} {
			s.untilStep(uint64(i + 1))
			s.equal("the readers with the candidate", len(s.candidateReaders()), want)
			s.equal("the readers that ever had it", len(s.reached), []int{0, 1, 3, 13}[i])
		}
		s.finish()
	}, everyStepPassed},
	{"a percentage picks readers by the hash of their names", func(s *scenario) {
		s.steps(50, 100)
		pods := s.add("web", 10)
		s.untilBake(1)
		r := &s.channel.Rollout
		for _, p := range pods {
			s.equal(p.name+" has the candidate", s.getsCandidate(p), r.Hash(p.name) < r.Cut)
		}
		s.equal("the readers with the candidate", len(s.candidateReaders()), 5)
	}, "step 1: the bake to end"},
	{"after the last bake, the candidate becomes the stable release", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(2)
		s.run(bake - time.Second)
		s.equal("the stable release in the bake", s.channel.Stable.Name, "v1")
		s.tick()
		s.equal("the stable release after it", s.channel.Stable.Name, "v2")
	}, everyStepPassed},
	{"documents beyond the 64 most common aren't tried first", func(s *scenario) {
		for i := range 66 {
			s.add(fmt.Sprintf("app%02d", i), 2)
		}
		s.untilSecondHalf()
		s.equal("the readers with the candidate", len(s.candidateReaders()), 64)
		s.finish()
	}, everyStepPassed + "; 2 documents beyond the 64 most common were not tried first"},
}

func TestRulesOfTheBake(t *testing.T) { checkRules(t, bakeRules) }

var bakeRules = []rule{
	{"a bake starts when the step's readers have accepted", func(s *scenario) {
		s.steps(100)
		slow := s.add("web", 3)[1:]
		onCandidate(hangs, slow...)
		s.untilStep(1)
		s.run(2 * bake)
		s.expect("step 1: web-1 to accept the candidate, and for 1 more")
		s.equal("accepted and pending", []int{s.progress.Accepted, s.progress.Pending}, []int{1, 2})
		onCandidate(works, slow...)
		s.tick()
		s.equal("the bake left", s.progress.BakeLeftMillis, bake.Milliseconds())
	}, "step 1: the bake to end"},
	{"a bake ends with a new report from each reader, for which the leader asks once", func(s *scenario) {
		s.steps(100)
		late := s.add("web", 2)[1]
		s.untilBake(1)
		s.run(bake - time.Second)
		late.quiet = true
		s.run(10 * time.Second)
		s.expect("step 1: web-1 to report after the bake")
		s.equal("the leader's requests for reports", s.channel.Fleet.Round, 1)
		late.quiet = false
		s.tick()
	}, everyStepPassed},
	{"a bake ends with a new pass from each check", func(s *scenario) {
		s.steps(100)
		s.requireCheck(s.passing)
		s.add("web", 2)
		s.untilBake(1)
		s.run(bake - time.Second)
		s.equal("the client sees a wait for a check", s.awaitsCheck(), false)
		s.check = nil
		s.run(10 * time.Second)
		s.expect("step 1: check errors to pass after the bake")
		s.equal("the client sees a wait for a check", s.awaitsCheck(), true)
		s.check = s.passing
		s.tick()
	}, everyStepPassed},
	{"the tolerance doesn't replace the report of a whole document", func(s *scenario) {
		s.steps(100)
		s.add("web", 100)
		late := s.addOne("cron")
		s.untilBake(1)
		s.run(bake - time.Second)
		late.quiet = true
		s.run(10 * time.Second)
	}, "step 1: a reader to report after the bake"},
	{"a reader that joins during the bake doesn't hold it up", func(s *scenario) {
		s.steps(100)
		s.add("web", 2)
		s.untilBake(1)
		onCandidate(hangs, s.addOne("web"))
		s.run(bake)
	}, everyStepPassed},
	{"checks get the first 100 names of the readers that have accepted", func(s *scenario) {
		s.steps(100)
		var names []string
		for _, p := range s.add("web", 130) {
			names = append(names, p.name)
		}
		slices.Sort(names)
		s.untilBake(1)
		s.equal("the names", s.progress.Readers, names[:100])
	}, "step 1: the bake to end"},
	{"the result says if no program read the change", func(s *scenario) {
		s.addOne("web").facts.Unverified = true
		s.finish()
	}, everyStepPassed + "; no reader could tell whether its program read the change (--on-change nothing)"},
}

func (s *scenario) awaitsCheck() bool {
	return (*client.RolloutProgress)(&s.progress).AwaitsCheck()
}

func TestRulesOfLeaving(t *testing.T) { checkRules(t, leavingRules) }

var leavingRules = []rule{
	{"a reader that leaves is replaced after the silence", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		s.leave(first)
		s.run(silence)
		s.expect("step 1: a reader that works" + oneLeft)
		s.expectCandidateReaders("nobody")
		s.run(2 * time.Second)
		s.expect("step 1: another reader to try the candidate")
		s.expectCandidateReaders("web-1")
		s.finish()
	}, everyStepPassed},
	{"a reader that drains is replaced without that wait", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		onCandidate(drains, first)
		onStable(drains, first)
		s.run(10 * time.Second)
		s.expectCandidateReaders("web-1")
	}, "step 1: the bake to end"},
	{"the reader of a document is replaced too", func(s *scenario) {
		s.add("web", 2)
		canary := s.add("api", 2)[0]
		s.untilSecondHalf()
		s.run(20 * time.Second)
		s.leave(canary)
		s.run(silence + 3*time.Second)
		s.expectCandidateReaders("web-0 api-1")
	}, "step 1: the bake to end"},
	{"the step takes no second reader from a document whose own may return", func(s *scenario) {
		first := s.addOne("web")
		s.untilBake(1)
		canary := s.add("api", 2)[0]
		s.untilSecondHalf()
		s.leave(first)
		s.run(20 * time.Second)
		s.leave(canary)
		s.run(silence - 5*time.Second)
		s.expectCandidateReaders("nobody")
		s.run(10 * time.Second)
		s.expectCandidateReaders("api-1")
	}, "step 1: the bake to end"},
	{"a reader isn't replaced while its step has another", func(s *scenario) {
		s.steps(50, 100)
		pods := s.add("web", 4)
		s.untilBake(1)
		s.leave(pods[slices.IndexFunc(pods, s.getsCandidate)])
		s.run(bake - time.Second)
		s.equal("the readers with the candidate", len(s.candidateReaders()), 1)
		s.finish()
	}, everyStepPassed},
	{"a document without a working reader for 10 minutes is dropped", func(s *scenario) {
		s.add("web", 2)
		onStable(leaves, s.addOne("cron"))
		s.run(10 * time.Minute)
		s.expect("step 2: a reader of cron that works; if it has none any more, promote the rollout")
		s.tick()
	}, everyStepPassed + "; dropped after 10m0s without a working reader: cron"},
	{"no document is dropped before another has passed", func(s *scenario) {
		web := s.addOne("web")
		onStable(leaves, s.addOne("cron"))
		s.untilBake(1)
		s.leave(web)
		s.finish()
		s.equal("the notes", s.progress.Notes, "[]")
	}, "step 1: a reader that works; if there is none, promote or withdraw the rollout"},
	{"a dropped document counts again when it has a working reader", func(s *scenario) {
		s.channel.Policy.Bake = 8 * time.Minute
		s.add("web", 2)
		onStable(leaves, s.addOne("cron"))
		s.run(11 * time.Minute)
		s.equal("the notes", s.progress.Notes, "[dropped after 10m0s without a working reader: cron]")
		s.addOne("cron")
		s.finish()
	}, everyStepPassed},
	{"a document whose readers ended on the candidate is never dropped", func(s *scenario) {
		s.add("web", 2)
		onCandidate(exits, s.addOne("cron"))
		s.finish()
	}, "step 2: a reader of cron that works; if it has none any more, promote the rollout"},
}
