package rollout_test

import (
	"errors"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRulesOfCauses(t *testing.T)  { checkRules(t, causeRules) }
func TestRulesOfRetries(t *testing.T) { checkRules(t, retryRules) }

const shopRejected = "withdrawn: reader shop-0 rejected the candidate (check)"

// failTrial adds an export, and runs until its trial has withdrawn the candidate.
func (s *scenario) failTrial(cause config.WithdrawalCause) *pod {
	export := s.addExport("shop")
	export.facts.Trial = true
	export.facts.Cause = string(cause)
	onCandidate(rejects, export)
	s.finish()
	return export
}

func (s *scenario) retry(kind config.RetryKind) {
	s.t.Helper()
	next, err := rollout.Retry(s.channel, kind)
	if err != nil {
		s.t.Fatal(err)
	}
	next.Rollout.Start = s.channel.Rollout.Start + 1
	next.Rollout.StartMillis = uint64(s.now.UnixMilli())
	s.channel = next
	clear(s.reached)
}

func (s *scenario) expectCause(cause config.WithdrawalCause) {
	s.t.Helper()
	s.equal("the cause", s.channel.Attempt.Cause, cause)
}

func (s *scenario) expectNoRetry() {
	s.t.Helper()
	_, err := rollout.Retry(s.channel, config.RetryOutage)
	s.equal("a retry is refused", errors.Is(err, rollout.ErrState), true)
}

var causeRules = []rule{
	{"a rejection is evidence", func(s *scenario) {
		onCandidate(rejects, s.addOne("shop"))
		s.finish()
		s.expectCause(config.CauseEvidence)
	}, shopRejected},
	{"a reader's silence is inconclusive", func(s *scenario) {
		onCandidate(freezes, s.addOne("web"))
		s.finish()
		s.expectCause(config.CauseInconclusive)
	}, "withdrawn: inconclusive: reader web-0 was silent for 1m15s after it got the candidate; see whether it or its machine died"},
	{"a restart is inconclusive the first time, and evidence the second", func(s *scenario) {
		pod := s.addOne("web")
		crash := func() {
			s.untilBake(1)
			s.run(5 * time.Second)
			s.start(pod)
			s.finish()
		}
		crash()
		s.expectCause(config.CauseInconclusive)
		s.retry(config.RetryScheduled)
		crash()
		s.expectCause(config.CauseEvidence)
	}, "withdrawn: reader web-0 restarted with the candidate"},
	{"a new reader's failure is inconclusive the first time too", func(s *scenario) {
		s.add("web", 2)
		s.untilBake(2)
		onCandidate(rejects, s.addOne("web"))
		s.finish()
		s.expectCause(config.CauseInconclusive)
	}, "withdrawn: reader web-2 rejected the candidate (check), and works on the stable release"},
	{"an export says that its trial pod never worked", func(s *scenario) {
		s.failTrial(config.CauseNeverWorked)
		s.expectCause(config.CauseNeverWorked)
	}, shopRejected},
	{"or that stable pods failed too", func(s *scenario) {
		s.failTrial(config.CauseInconclusive)
		s.expectCause(config.CauseInconclusive)
	}, "withdrawn: inconclusive: reader shop-0 rejected the candidate (check)"},
	{"or that a person took the change back, which allows no retry", func(s *scenario) {
		s.failTrial(config.CausePerson)
		s.expectNoRetry()
	}, shopRejected + ", because somebody rolled its workload back"},
	{"a halt keeps its cause for the withdrawal", func(s *scenario) {
		failing := s.addOne("web")
		onStable(rejects, failing)
		onCandidate(rejects, s.addOne("shop"))
		s.untilHalt()
		s.leave(failing)
		s.finish()
		s.expectCause(config.CauseEvidence)
	}, shopRejected},
	{"an inconclusive halt ends 3 minutes after all readers work again", func(s *scenario) {
		onStable(rejects, s.addOne("web"))
		onCandidate(freezes, s.add("web", 2)[0])
		s.untilHalt()
		s.run(3*time.Minute - time.Second)
		s.expectCandidateReaders("web-0")
		s.finish()
	}, everyStepPassed},
	{"but only three times", func(s *scenario) {
		onStable(rejects, s.addOne("web"))
		onCandidate(freezes, s.add("web", 6)...)
		s.finish()
		s.expectReached("web-0 web-1 web-2 web-3 web-4")
	}, "halted: the readers that need the stable release to leave; the rollout is halted"},
	{"a person can end the retries", func(s *scenario) {
		s.failTrial(config.CauseNeverWorked)
		s.channel = rollout.EndRetries(s.channel)
		s.expectNoRetry()
	}, shopRejected},
}

var retryRules = []rule{
	{"a retry is an ordinary rollout, and only scheduled ones are counted", func(s *scenario) {
		export := s.failTrial(config.CauseNeverWorked)
		for _, kind := range []config.RetryKind{config.RetryScheduled, config.RetryOutage} {
			s.retry(kind)
			s.finish()
		}
		s.retry(config.RetryScheduled)
		s.equal("the message", s.channel.Rollout.Message, "retry 2 after a withdrawal")
		export.facts.Trial = false
		onCandidate(works, export)
		s.finish()
	}, everyStepPassed},
	{"it tries the document that failed first", func(s *scenario) {
		s.add("web", 2)
		s.failTrial(config.CauseNeverWorked)
		s.retry(config.RetryScheduled)
		s.finish()
		s.expectReached("shop-0")
	}, shopRejected},
	{"it never goes on without that document", func(s *scenario) {
		s.add("web", 2)
		onCandidate(freezes, s.addOne("shop"))
		s.finish()
		s.elect()
		s.retry(config.RetryScheduled)
		s.finish()
	}, "step 2: " + awaitsShop},
	{"it needs a trial from the export that failed in one, unless that fails on the stable release", func(s *scenario) {
		s.steps(100)
		other := s.addExport("web")
		export := s.failTrial(config.CauseEvidence)
		s.retry(config.RetryOutage)
		s.untilStep(1)
		needsTrial := func(p *pod) bool {
			_, choice := s.ask(p)
			return choice.NeedsTrial
		}
		s.equal("shop needs a trial", needsTrial(export), true)
		s.equal("web needs a trial", needsTrial(other), false)
		onStable(rejects, export)
		s.equal("shop needs a trial in an outage", needsTrial(export), false)
	}, "step 1: "},
	{"it never completes as untried", func(s *scenario) {
		scaleToZero(s.failTrial(config.CauseNeverWorked))
		s.retry(config.RetryScheduled)
		s.finish()
	}, "step 0: a workload with replicas to try the candidate again; scale one up, or promote the rollout"},
	{"it is no revert", func(s *scenario) {
		s.reverts = true
		export := s.failTrial(config.CauseEvidence)
		onStable(rejects, export)
		onCandidate(works, export)
		s.retry(config.RetryOutage)
		s.run(bake / 2)
	}, "step 1: the bake to end"},
	{"on a guarded channel it waits for approval, and the leader writes nothing", func(s *scenario) {
		s.failTrial(config.CauseEvidence)
		s.channel.Policy.Approvers = []string{"team:pay"}
		s.retry(config.RetryOutage)
		started := s.channel
		s.finish()
		s.equal("the record is the same", s.channel == started, true)
	}, "step 0: approval"},
	{"the alert fires until a reader has accepted the retry for 10 s", func(s *scenario) {
		onCandidate(works, s.failTrial(config.CauseNeverWorked))
		s.channel.Rollout.EndMillis = uint64(s.now.UnixMilli())
		s.equal("the alert after the withdrawal", rollout.RecentlyWithdrawn(s.channel, s.now), true)
		s.retry(config.RetryScheduled)
		s.untilBake(1)
		s.run(9 * time.Second)
		s.equal("the alert after 9 s", rollout.RecentlyWithdrawn(s.channel, s.now), true)
		s.tick()
		s.equal("the alert after 10 s", rollout.RecentlyWithdrawn(s.channel, s.now), false)
	}, "step 1: the bake to end"},
}
