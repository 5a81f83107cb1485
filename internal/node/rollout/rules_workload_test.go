package rollout_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRulesOfReplicas(t *testing.T)      { checkRules(t, replicaRules) }
func TestRulesOfGroups(t *testing.T)        { checkRules(t, groupRules) }
func TestRulesOfTheNextCommit(t *testing.T) { checkRules(t, nextCommitRules) }

const untried = "completed: untried: no workload that it changes has replicas"

func scaleToZero(export *pod) {
	export.facts.NoReplicas = true
	onStable(drains, export)
	onCandidate(drains, export)
}

// startAfterScaleToZero starts a rollout under a leader that has long known an export without replicas.
func (s *scenario) startAfterScaleToZero() (export *pod) {
	export = s.addExport("shop")
	scaleToZero(export)
	s.comparing = true
	s.run(refill)
	s.comparing = false
	s.channel.Rollout.Start++
	return export
}

func deleteExport(export *pod) {
	export.facts.Deleted = true
	onStable(drains, export)
	onCandidate(drains, export)
}

// interrupt makes an export wait for a time, and then accept again.
func (s *scenario) interrupt(export *pod, wait string, d time.Duration) {
	export.facts.Waiting = wait
	onCandidate(hangs, export)
	s.run(d)
	s.expect("step 2: shop-0 to accept the candidate")
	export.facts.Waiting = ""
	onCandidate(works, export)
	s.tick()
}

var replicaRules = []rule{
	{"if no reader has replicas, the rollout completes untried", func(s *scenario) {
		scaleToZero(s.addExport("shop"))
		s.run(refill)
	}, untried},
	{"also if they go during a step", func(s *scenario) {
		export := s.addExport("shop")
		s.untilBake(1)
		scaleToZero(export)
		s.tick()
	}, untried},
	{"but not if the operator has said nothing since", func(s *scenario) {
		export := s.addExport("shop")
		scaleToZero(export)
		s.tick()
		export.quiet = true
		s.comparing = true
		s.run(silence)
		s.comparing = false
		s.tick()
	}, "step 0: a reader whose document would change; shop-0 has left"},
	{"a report of no replicas from before the change completes nothing", func(s *scenario) {
		s.startAfterScaleToZero().quiet = true
		s.run(bake)
	}, "step 0: a reader whose document would change; shop-0 last reported no replicas"},
	{"a later one does", func(s *scenario) {
		s.startAfterScaleToZero()
		s.run(6 * time.Second)
	}, untried},
	{"a workload that scales up with the change tries it", func(s *scenario) {
		export := s.startAfterScaleToZero()
		s.run(3 * time.Second)
		export.facts.NoReplicas = false
		onStable(works, export)
		onCandidate(rejects, export)
		s.finish()
	}, shopRejected},
	{"a document without replicas holds no step, and the result names it", func(s *scenario) {
		s.add("web", 2)
		scaleToZero(s.addExport("shop"))
		s.run(refill + 3*bake)
	}, everyStepPassed + "; untried for lack of replicas: shop"},
	{"another reader of that document is still tried", func(s *scenario) {
		onCandidate(rejects, s.addOne("shop"))
		scaleToZero(s.addExport("shop"))
		s.finish()
	}, shopRejected},
	{"a deleted export holds no step once another document has passed", func(s *scenario) {
		s.add("web", 2)
		deleteExport(s.addExport("shop"))
		s.run(refill + 3*bake)
	}, everyStepPassed + "; dropped with its deleted export: shop"},
	{"a rename completes untried if the new export has no replicas", func(s *scenario) {
		deleteExport(s.addExport("shop"))
		scaleToZero(s.addExport("web"))
		s.run(refill + bake)
	}, untried},
	{"but deleting the only reader completes nothing", func(s *scenario) {
		deleteExport(s.addExport("shop"))
		s.run(refill + 3*bake)
	}, "step 0: a reader whose document would change; shop-0 has left"},
	{"a change to only a deleted export completes if another reader remains", func(s *scenario) {
		s.effects["web"] = rollout.Unchanged
		s.addExport("web")
		deleteExport(s.addExport("shop"))
		s.run(refill + bake)
	}, "completed: it changes only the documents of deleted exports"},
	{"also if that export is deleted during a step", func(s *scenario) {
		s.effects["web"] = rollout.Unchanged
		s.addExport("web")
		export := s.addExport("shop")
		s.untilStep(1)
		deleteExport(export)
		s.run(bake)
	}, "completed: it changes only the documents of deleted exports"},
	{"starting pods delay the end of the bake", func(s *scenario) {
		export := s.addExport("shop")
		s.untilBake(2)
		s.interrupt(export, "pods", 2*bake)
	}, everyStepPassed},
	{"any other wait restarts it", func(s *scenario) {
		export := s.addExport("shop")
		s.untilBake(2)
		s.interrupt(export, "progress", bake/2)
		s.expectBakeLeft(bake)
	}, "step 2: the bake to end"},
}

// addGroup adds an export for each document.
func (s *scenario) addGroup(name string, documents ...string) (members []*pod) {
	for _, document := range documents {
		export := s.addExport(document)
		export.facts.Group = name
		members = append(members, export)
	}
	return members
}

var groupRules = []rule{
	{"step 1 selects a group together", func(s *scenario) {
		s.addGroup("shop", "login", "password")
		s.addExport("web")
		s.untilBake(1)
		s.expectCandidateReaders("login-0 password-0")
		s.finish()
	}, everyStepPassed},
	{"so does a percentage", func(s *scenario) {
		s.steps(10, 100)
		s.addGroup("shop", "a", "b", "c")
		s.untilBake(1)
		s.expectCandidateReaders("a-0 b-0 c-0")
	}, "step 1: the bake to end"},
	{"a group follows a rescue together, also with a member whose document doesn't change", func(s *scenario) {
		s.effects["login"] = rollout.Unchanged
		onStable(rejects, s.addOne("password"))
		group := s.addGroup("shop", "login", "password")
		onStable(rejects, group...)
		s.until("the rescue", func() bool { return s.getsCandidate(group[1]) })
		_, choice := s.ask(group[0])
		s.equal("the other member's release", choice.Release, "v2")
		s.finish()
	}, everyStepPassed},
}

func (s *scenario) expectShared(want bool) {
	s.t.Helper()
	s.equal("new keys wait", s.channel.Attempt.Shared, want)
}

var nextCommitRules = []rule{
	{"the record says that an export has shared the candidate, unless an update is blocked", func(s *scenario) {
		shop, web := s.addExport("shop"), s.addExport("web")
		s.untilBake(2)
		s.expectShared(false)
		shop.facts.Update = "shared"
		s.tick()
		s.expectShared(true)
		web.facts.Update = "blocked"
		s.tick()
		s.expectShared(false)
	}, "step 2: the bake to end"},
	{"a new leader keeps that until the export says otherwise", func(s *scenario) {
		export := s.addExport("shop")
		export.facts.Update = "shared"
		s.untilBake(2)
		export.quiet = true
		s.elect()
		s.finish()
		s.expectShared(true)
		s.leave(export)
		s.tick()
		s.expectShared(false)
	}, "step 2: a reader that works; if there is none, promote or withdraw the rollout"},
	{"a revert's steps and trial bake for 10 s, and its last bake is whole", func(s *scenario) {
		s.reverts = true
		export := s.addExport("shop")
		s.untilBake(1)
		_, choice := s.ask(export)
		s.equal("the export knows of the revert", choice.Revert, true)
		s.run(11 * time.Second)
		s.expectBakeLeft(bake - time.Second)
	}, "step 2: the bake to end"},
	{"so do those of a rollout that its starter marks as a revert", func(s *scenario) {
		s.channel = rollout.MarkRevert(s.channel)
		export := s.addExport("shop")
		s.untilBake(1)
		_, choice := s.ask(export)
		s.equal("the export knows of the revert", choice.Revert, true)
		s.run(11 * time.Second)
		s.expectBakeLeft(bake - time.Second)
	}, "step 2: the bake to end"},
	{"but that rollout takes the steps even if no reader works on the stable release", func(s *scenario) {
		s.channel = rollout.MarkRevert(s.channel)
		s.addFailing("web", 2)
		s.run(refill)
		s.equal("the rollout's state", s.channel.Rollout.State, config.RolloutRunning)
		s.finish()
	}, "completed: every step passed"},
	{"a short bake is no evidence for a document", func(s *scenario) {
		s.reverts = true
		shop := s.addOne("shop")
		s.addOne("web")
		s.untilBake(2)
		s.leave(shop)
		s.run(3 * bake)
	}, "step 2: " + awaitsShop},
	{"a revert with one step still has a whole bake", func(s *scenario) {
		s.reverts = true
		s.steps(config.StepOne)
		s.add("web", 2)
		s.run(refill + bake)
	}, "step 1: the bake to end"},
}
