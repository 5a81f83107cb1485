package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// These are the leader's rules for importers. Package configset has those of the operator.
func TestRulesOfImporters(t *testing.T) { checkRules(t, importerRules) }

// addImporters adds working importers of one document, called configset:shop/s0, configset:shop/s1 and so on.
func (s *scenario) addImporters(document string, n int) []*pod {
	first := len(s.pods)
	added := s.add(document, n)
	for i, p := range added {
		p.name = fmt.Sprint("configset:shop/s", first+i)
		p.facts = readertable.Facts{Kind: "importer"}
	}
	return added
}

func (p *pod) skip(reason string) {
	p.facts.Skip = reason
	p.onStable, p.onCandidate = hangs, hangs
}

const rejectedByS0 = "withdrawn: reader configset:shop/s0 rejected the candidate (check); " +
	"to see why, run kubectl -n shop describe configset s0"

const silentImporter = " to report again; it has lost its rule, or the operator is down; " +
	"while the operator runs, this wait ends within 8m0s"

var importerRules = []rule{
	{"importers get the candidate in waves", func(s *scenario) {
		s.steps(config.StepOne, 10, 100)
		s.addImporters("kafka", 200)
		for step, want := range []int{1, 20, 200} {
			s.untilBake(uint64(step + 1))
			s.equal("the importers with the candidate", len(s.candidateReaders()), want)
		}
		s.finish()
	}, everyStepPassed},
	{"a rejection withdraws the candidate, names the importer, and allows no scheduled retry", func(s *scenario) {
		onCandidate(rejects, s.addImporters("kafka", 3)...)
		s.finish()
		s.expectReached("configset:shop/s0")
		s.equal("the cause", s.channel.Attempt.Cause, config.CauseEvidence)
	}, rejectedByS0},
	{"the tolerance doesn't cover an importer's rejection", func(s *scenario) {
		s.steps(100)
		onCandidate(rejects, s.addImporters("kafka", 100)[0])
		s.finish()
	}, rejectedByS0},
	{"it still covers a program's rejection beside importers", func(s *scenario) {
		s.steps(100)
		onCandidate(rejects, s.add("kafka", 1)[0])
		s.addImporters("kafka", 99)
		s.finish()
	}, everyStepPassed + "; the policy tolerated the failure of 1 of 100 readers, such as kafka-0"},
	{"a slow importer never times out", func(s *scenario) {
		onCandidate(hangs, s.addImporters("kafka", 2)...)
		s.finish()
	}, "step 1: configset:shop/s0 to accept the candidate"},
	{"an overdue canary is replaced at once, and the result names it", func(s *scenario) {
		canary := s.addImporters("kafka", 2)[0]
		onCandidate(hangs, canary)
		s.untilStep(1)
		s.run(time.Minute)
		canary.skip("overdue")
		s.run(3 * time.Second)
		s.expectCandidateReaders("configset:shop/s1")
		s.finish()
	}, everyStepPassed + "; without a verdict from some importers, such as configset:shop/s0"},
	{"skipped importers are no evidence", func(s *scenario) {
		s.addImporters("kafka", 1)[0].skip("behind")
		s.finish()
	}, "step 0: a reader whose document would change; configset:shop/s0 can't try it now; " +
		"to see why, run kubectl -n shop describe configset s0; if that lasts, promote the rollout"},
	{"a document whose importers are all skipped is dropped after 10 minutes", func(s *scenario) {
		s.addImporters("kafka", 2)
		s.addImporters("other", 1)[0].skip("failed")
		s.finish()
	}, everyStepPassed + "; without a verdict from some importers, such as configset:shop/s2; " +
		"dropped after 10m0s without a working reader: other"},
	{"no rollout waits for the document of a removed import", func(s *scenario) {
		s.addImporters("kafka", 2)
		removed := s.addImporters("other", 1)[0]
		s.untilBake(1)
		s.leave(removed)
		s.finish()
	}, everyStepPassed},
	{"an outage of the operator blocks the step, and the canary stays", func(s *scenario) {
		s.add("web", 1)
		importers := s.addImporters("kafka", 2)
		s.untilSecondHalf()
		s.tick()
		importers[0].quiet, importers[1].quiet = true, true
		s.run(9 * time.Minute)
		s.expect("step 1: configset:shop/s2" + silentImporter)
		s.start(importers[1])
		s.start(importers[0])
		s.tick()
		s.expectCandidateReaders("web-0 configset:shop/s1")
		s.finish()
	}, everyStepPassed},
	{"restarts of the operator are no failures", func(s *scenario) {
		canary := s.addImporters("kafka", 2)[0]
		s.untilBake(1)
		for range 4 {
			s.run(5 * time.Second)
			s.start(canary)
		}
		s.finish()
	}, everyStepPassed},
	{"an importer that has lost its permission blocks a step for 8 minutes", func(s *scenario) {
		s.addImporters("kafka", 2)
		lost := s.addImporters("other", 1)[0]
		s.untilBake(1)
		lost.quiet = true
		s.run(8 * time.Minute)
		s.expect("step 2: configset:shop/s2" + silentImporter)
		s.run(2 * time.Second)
		s.expect("step 2: a reader of other that works; configset:shop/s2 can't try it now; " +
			"to see why, run kubectl -n shop describe configset s2; if that lasts, promote the rollout")
		s.finish()
	}, everyStepPassed + "; dropped after 10m0s without a working reader: other"},
	{"a stable release that doesn't render for an importer starts no rescue", func(s *scenario) {
		importers := s.addImporters("kafka", 3)
		importers[2].quiet = true
		for range 60 {
			report, choice := s.ask(importers[2])
			report.State, report.Reason = readertable.Rejected, "check"
			s.deliver(choice.Annotate(report, true, 2))
			s.tick()
			s.equal("the importer gets the candidate", s.getsCandidate(importers[2]), false)
		}
	}, "step 1: the bake to end"},
	{"checks get the names of importers only if no other reader has the candidate", func(s *scenario) {
		s.steps(100)
		s.addImporters("kafka", 1)
		s.untilBake(1)
		s.equal("the names", s.progress.Readers, "[configset:shop/s0]")
		s.add("kafka", 1)
		s.tick()
		s.equal("the names", s.progress.Readers, "[kafka-1]")
	}, "step 1: the bake to end"},
}
