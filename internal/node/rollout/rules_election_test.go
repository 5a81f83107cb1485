package rollout_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRulesOfElections(t *testing.T) { checkRules(t, electionRules) }

// forgetGroups gives a new leader the record as the earliest levels stored it, without a Fleet or an Attempt.
func (s *scenario) forgetGroups() {
	s.channel.Fleet, s.channel.Attempt = config.Fleet{}, config.Attempt{}
	s.elect()
}

var electionRules = []rule{
	{"under a new leader, the step stays, and its bake restarts", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(1)
		s.run(bake - 5*time.Second)
		s.elect()
		s.run(refill - time.Second)
		s.expect("step 1: the leader to hear from every reader")
		s.expectCandidateReaders("web-0")
		s.run(10 * time.Second)
	}, "step 1: the bake to end"},
	{"a rollout from before the raise to the minimum level continues without its groups", func(s *scenario) {
		s.add("web", 2)
		s.add("api", 2)
		s.untilStep(2)
		s.forgetGroups()
		s.finish()
	}, everyStepPassed},
	{"and still tries the document that it hasn't reached", func(s *scenario) {
		s.add("web", 2)
		s.untilStep(2)
		s.forgetGroups()
		onCandidate(rejects, s.add("api", 1)...)
		s.finish()
	}, "withdrawn: reader api-0 rejected the candidate (check), and works on the stable release"},
	{"a rejection withdraws before the new leader has heard from everybody", func(s *scenario) {
		first := s.add("web", 2)[0]
		s.untilBake(1)
		s.elect()
		first.facts.Stable = "worked"
		onCandidate(rejects, first)
		s.tick()
	}, "withdrawn: reader web-0 rejected the candidate (check)"},
	{"a tolerated failure stays tolerated if its reader reports first", func(s *scenario) {
		working := s.bakeWithToleratedFailure()
		s.electWithLateReports(working...)
		s.finish()
	}, everyStepPassed + "; the policy tolerated the failure of 1 of 10 readers, such as web-9"},
	{"but not if no other reader of its group reports, even while the table loses readers", func(s *scenario) {
		for _, p := range s.bakeWithToleratedFailure() {
			p.quiet = true
		}
		s.elect()
		s.run(refill - time.Second)
		s.table.Add(&readertable.Batch{Lost: []string{"pay"}}, s.now)
		s.tick()
	}, "withdrawn: reader web-9 rejected the candidate (check); no reader of web accepts the candidate"},
	{"rescued readers keep the candidate if a reader that fails on both releases reports first", func(s *scenario) {
		_, rescued := s.addPartlyRescuedGroup()
		s.run(70 * time.Second)
		s.electWithLateReports(rescued...)
		s.expectAllGetCandidate(rescued)
	}, "step 1: the leader to hear from every reader"},
	{"they also keep it during a halt", func(s *scenario) {
		old, rescued := s.addPartlyRescuedGroup()
		onCandidate(rejects, old...)
		s.untilHalt()
		s.electWithLateReports(rescued...)
		s.expectAllGetCandidate(rescued)
		s.run(2 * refill)
		s.expectAllGetCandidate(rescued)
	}, "halted: the readers that need the stable release to leave; the rollout is halted"},
	{"a halt ends in a withdrawal if the rescued readers never report", func(s *scenario) {
		old, rescued := s.addPartlyRescuedGroup()
		onCandidate(rejects, old...)
		s.untilHalt()
		for _, p := range rescued {
			p.quiet = true
		}
		s.elect()
		s.run(refill)
	}, "withdrawn: inconclusive: reader web-0 rejected the candidate (check), " +
		"while readers of its document fail on the stable release too"},
	{"readers that a new leader never saw don't count", func(s *scenario) {
		pods := s.add("web", 4)
		s.untilBake(2)
		s.elect()
		pods[0].quiet, pods[1].quiet = true, true
		s.finish()
	}, everyStepPassed},
	{"a rollout can't advance while the table loses readers", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(1)
		for range 10 {
			s.table.Add(&readertable.Batch{Lost: []string{"pay"}}, s.now)
			s.run(refill - time.Second)
		}
	}, "step 1: the leader to hear from every reader"},
}

// electWithLateReports elects a leader that hears from the late pods only after its first two decisions.
func (s *scenario) electWithLateReports(late ...*pod) {
	s.elect()
	for _, p := range late {
		p.quiet = true
	}
	s.run(2 * time.Second)
	for _, p := range late {
		p.quiet = false
	}
}

// bakeWithToleratedFailure runs until the last step bakes on nine working readers. The tenth rejects the candidate.
func (s *scenario) bakeWithToleratedFailure() (working []*pod) {
	s.channel.Policy.TolerancePercent = 20
	working = s.add("web", 9)
	failing := s.addOne("web")
	onCandidate(rejects, failing)
	s.untilBake(2)
	failing.facts.Stable = "worked"
	return working
}

// addPartlyRescuedGroup adds old readers that work on the stable release, readers that work only on the candidate,
// and one reader that fails on both releases.
func (s *scenario) addPartlyRescuedGroup() (old, rescued []*pod) {
	old = s.add("web", 2)
	rescued = s.add("web", 3)
	onStable(rejects, rescued...)
	broken := s.addOne("web")
	onStable(rejects, broken)
	onCandidate(rejects, broken)
	return old, rescued
}

func (s *scenario) expectAllGetCandidate(pods []*pod) {
	s.t.Helper()
	for _, p := range pods {
		s.equal(p.name+" gets the candidate", s.getsCandidate(p), true)
	}
}
