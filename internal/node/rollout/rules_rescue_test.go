package rollout_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

// addFailing adds readers that fail on the stable release, and work on the candidate.
func (s *scenario) addFailing(document string, n int) []*pod {
	pods := s.add(document, n)
	onStable(rejects, pods...)
	return pods
}

func TestRulesOfRescue(t *testing.T) { checkRules(t, rescueRules) }

var rescueRules = []rule{
	{"one failing reader of each document gets the candidate at once", func(s *scenario) {
		s.addFailing("web", 3)
		s.addFailing("api", 2)
		s.tick()
		s.expectCandidateReaders("web-0 api-0")
	}, "step 0: the leader to hear from every reader"},
	{"a rescue waits for the approval", func(s *scenario) {
		s.channel.Policy.Approvers = []string{"alice"}
		s.addFailing("web", 2)
		s.run(2 * refill)
		s.expectReached("nobody")
		s.channel = rollout.Approve(s.channel, "alice")
		s.tick()
		s.expectCandidateReaders("web-0")
		s.finish()
	}, everyStepPassed},
	{"when it has worked for 30 s, the other failing readers follow", func(s *scenario) {
		s.add("web", 2)
		s.addFailing("web", 3)
		s.run(31 * time.Second)
		s.expectCandidateReaders("web-2")
		s.tick()
		s.expectCandidateReaders("web-2 web-3 web-4")
		s.tick()
		s.equal("the rescued readers", s.progress.Rescued, 3)
	}, "step 0: the leader to hear from every reader"},
	{"the working readers go through the steps as usual", func(s *scenario) {
		s.add("web", 2)
		s.addFailing("web", 1)
		s.untilBake(1)
		s.expectCandidateReaders("web-0 web-2")
		s.finish()
	}, everyStepPassed},
	{"a reader that fails on both releases returns to the stable one after 2 minutes", func(s *scenario) {
		onCandidate(rejects, s.addFailing("web", 1)...)
		s.run(2*time.Minute + time.Second)
		s.expectCandidateReaders("web-0")
		s.tick()
		s.expectCandidateReaders("nobody")
	}, "step 1: a reader that works; if there is none, promote or withdraw the rollout"},
	{"another failing reader then tries the candidate", func(s *scenario) {
		onCandidate(rejects, s.addFailing("web", 2)[0])
		s.run(2 * time.Minute)
		s.expectCandidateReaders("web-0")
		s.tick()
		s.expectCandidateReaders("web-1")
		s.finish()
	}, everyStepPassed},
	{"if it leaves, another failing reader gets the candidate at once", func(s *scenario) {
		first := s.addFailing("web", 2)[0]
		s.tick()
		s.leave(first)
		s.tick()
		s.expectCandidateReaders("web-1")
	}, "step 0: the leader to hear from every reader"},
	{"a reader that is silent on the candidate after it failed on the stable release doesn't count", func(s *scenario) {
		s.add("web", 2)
		onCandidate(freezes, s.addFailing("web", 1)...)
		s.finish()
	}, everyStepPassed},
	{"a failing reader keeps the candidate for 6 minutes of crash back-off", func(s *scenario) {
		crashed := s.addFailing("web", 1)[0]
		s.tick()
		crashed.quiet = true
		s.run(6 * time.Minute)
		s.equal("it gets the candidate", s.getsCandidate(crashed), true)
		s.tick()
		s.equal("it gets the candidate", s.getsCandidate(crashed), false)
	}, "step 1: a reader that works; if there is none, promote or withdraw the rollout"},
	{"a new leader keeps the candidate for a failing reader that it hasn't heard from", func(s *scenario) {
		crashed := s.addFailing("web", 1)[0]
		s.tick()
		crashed.quiet = true
		s.elect()
		s.run(6*time.Minute - time.Second)
		s.equal("it gets the candidate", s.getsCandidate(crashed), true)
		s.tick()
		s.equal("it gets the candidate", s.getsCandidate(crashed), false)
	}, "step 0: a reader of web"},
	{"if no reader works on the stable release, a silent check doesn't withdraw", func(s *scenario) {
		s.requireCheck(nil)
		s.addFailing("web", 2)
		s.finish()
	}, "step 1: check errors to pass after the bake"},
	{"if no reader works on the stable release, a revert takes effect at once", func(s *scenario) {
		s.reverts = true
		s.addFailing("web", 2)
		s.run(refill)
	}, "completed: it has the values of the previous release, and no reader works on the stable one"},
	{"if a reader works on the stable release, a revert takes the steps", func(s *scenario) {
		s.reverts = true
		s.add("web", 1)
		s.addFailing("web", 2)
		s.run(refill + time.Second)
	}, "step 1: the bake to end"},
}

func TestRulesOfHalts(t *testing.T) { checkRules(t, haltRules) }

// renameKey simulates a renamed key until the rollout halts. The old pods web-0 and web-1 need the
// stable release, and the new pod web-2 needs the candidate.
func (s *scenario) renameKey() (oldPods []*pod, newPod *pod) {
	oldPods = s.add("web", 2)
	onCandidate(rejects, oldPods...)
	newPod = s.addFailing("web", 1)[0]
	s.untilHalt()
	return oldPods, newPod
}

const awaitsOldPods = "halted: the readers that need the stable release to leave; the rollout is halted"

var haltRules = []rule{
	{"a failure during a rescue halts the rollout, and each reader keeps what works", func(s *scenario) {
		s.renameKey()
		s.finish()
		s.equal("the halt's reason", s.channel.Fleet.Halted, "reader web-0 rejected the candidate (check)")
		s.expectCandidateReaders("web-2")
	}, awaitsOldPods},
	{"the rollout continues when no reader needs the stable release", func(s *scenario) {
		oldPods, _ := s.renameKey()
		s.leave(oldPods[0])
		s.run(bake)
		s.expect(awaitsOldPods)
		s.leave(oldPods[1])
		s.finish()
	}, everyStepPassed},
	{"the readers of other documents don't prolong a halt", func(s *scenario) {
		oldPods, _ := s.renameKey()
		s.add("api", 2)
		s.leave(oldPods[0])
		s.leave(oldPods[1])
		s.finish()
	}, everyStepPassed},
	{"a halted rollout is withdrawn when no reader needs the candidate", func(s *scenario) {
		_, newPod := s.renameKey()
		s.leave(newPod)
		s.tick()
	}, "withdrawn: reader web-0 rejected the candidate (check)"},
	{"a halt waits for the failing reader's verdict", func(s *scenario) {
		onCandidate(rejects, s.add("web", 2)...)
		undecided := s.addFailing("web", 1)[0]
		onCandidate(hangs, undecided)
		s.untilHalt()
		s.tick()
		s.expect("halted: a reader that fails on the stable release to accept the candidate; the rollout is halted")
		onCandidate(rejects, undecided)
		s.tick()
	}, "withdrawn: inconclusive: reader web-0 rejected the candidate (check), while readers of its document fail on the stable release too"},
	{"a halt gives up after three readers have failed on both releases", func(s *scenario) {
		onCandidate(rejects, s.add("web", 2)...)
		onCandidate(rejects, s.addFailing("web", 5)...)
		s.untilHalt()
		s.finish()
		s.expectReached("web-0 web-2 web-3 web-4")
	}, "withdrawn: inconclusive: reader web-0 rejected the candidate (check), while readers of its document fail on the stable release too"},
	{"a halt outlasts an election, although the rescued reader is in a back-off", func(s *scenario) {
		_, newPod := s.renameKey()
		newPod.quiet = true
		s.elect()
		s.run(5 * time.Minute)
		newPod.quiet = false
		s.tick()
	}, awaitsOldPods},
	{"a failed check halts a rescue until it passes again", func(s *scenario) {
		s.requireCheck(s.passing)
		s.addFailing("web", 2)
		s.untilBake(1)
		s.check = nil
		s.run(40 * time.Second)
		s.channel = rollout.Fail(s.channel, "check errors failed", config.CauseEvidence)
		s.channel = rollout.Fail(s.channel, "check errors failed again", config.CauseEvidence)
		s.finish()
		s.expect("halted: check errors to pass; the rollout is halted")
		s.equal("the halt's reason", s.channel.Fleet.Halted, "check errors failed")
		s.equal("the client sees a wait for a check", s.awaitsCheck(), true)
		s.check = s.passing
		s.finish()
	}, everyStepPassed},
}
