package configexport

import (
	"fmt"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// upgradeOperator starts a new operator on statuses with only the fields that 0.4.0 wrote.
func (s *fixture) upgradeOperator() {
	s.controller = &controller{mayRestart: true}
	delete(s.objects[s.workload].GetLabels(), v1.LabelWatched)
	for _, export := range all[*v1.ConfigExport](s.cluster) {
		export.Status.SourceHash = ""
		r := export.Status.Rollout
		export.Status.Rollout = &v1.ExportRolloutStatus{
			ID: r.ID, Release: r.Release, Digest: r.Digest, Phase: r.Phase, Failure: r.Failure, Reason: r.Reason,
			FailsOnStable: r.FailsOnStable, Excused: r.Excused, Retries: r.Retries,
			SharedTime: r.SharedTime, Progress: r.Progress,
		}
	}
}

func TestAnUpgradeAtEachMomentOfARollout(t *testing.T) {
	tier.Long(t)
	eachChange(t, func(_ *testing.T, c change, newFixture func() *fixture) {
		for after, running := tick, true; running; after += tick {
			s := newFixture()
			c.before(s)
			s.start(c.mode)
			s.run(after)
			record := s.export().Status.Rollout
			if len(record.Habits) > 0 && record.SharedTime != nil {
				return // 0.4.0 never updated a workload with baseline exits.
			}
			running = s.candidate != ""
			s.upgradeOperator()
			s.settle()
			s.require(s.result == c.result, fmt.Sprintf("with an upgrade after %v, the result is %s", after, c.result))
			s.require(s.result != "completed" || s.restarts == 1, "the upgrade adds no restart")
		}
	})
}

func TestUpgradeWhileIdleRestartsNothing(t *testing.T) {
	s := newFixture(t, "Deployment", "", withSecondExport)
	s.start("crash")
	s.settle()
	s.upgradeOperator()
	s.run(5 * time.Minute)
	s.require(s.restarts == 0 && len(s.trials()) == 0, "no pod starts")
	s.require(s.deployment().Labels[v1.LabelWatched] == "true", "the operator can watch the Deployment")
}

// The name is that of test/compat/testdata/exports/0.4.0.zip. Another would replace each running trial.
func TestATrialKeepsTheNameThatAnEarlierVersionGaveIt(t *testing.T) {
	s := newFixture(t, "Deployment", v1.TargetConfigMap)
	s.setImage("needy")
	s.start("crash")
	s.untilReady("Trial pod web-trial-dd62f6cd-")
}

// With another hash, an upgrade would look like an edit of every export.
func TestTheSourceHashStaysTheSame(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	got := s.export().Status.SourceHash
	s.require(got == "1404145b3156c8c4", "the hash is "+got)
}
