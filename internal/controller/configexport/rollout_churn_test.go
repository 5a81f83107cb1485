package configexport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

func trialIsReady(s *fixture) {
	s.start("better")
	s.untilReady("is on trial in web-trial-")
}

// disturbances each begin a good change, which must complete afterwards.
var disturbances = map[string]func(*fixture){
	"no node is no evidence": func(s *fixture) {
		s.full = true
		s.start("better")
		s.run(10 * time.Minute)
		s.require(s.candidate != "" && s.verdict.Facts.Waiting == store.WaitRoom, "the rollout waits")
		s.untilReady("CandidateBlocked: The trial of release better can't run: pod web-trial-")
		s.untilReady("finds no node: 0/3 nodes are available. An update of Deployment web needs that room too.")
		s.export().Spec.Rollout.TrialPods = new(int32(0))
	},
	"requireTrial waits for room": func(s *fixture) {
		noRoom(s)
		s.export().Spec.Rollout.RequireTrial = true
		s.start("better")
		s.run(3 * timeout)
		s.untilReady("requireTrial keeps it waiting")
		s.full = false
	},
	"a trial that failed in a common outage starts again": func(s *fixture) {
		trialIsReady(s)
		before := maps.Clone(s.runs)
		for uid := range s.runs {
			s.runs[uid] = "unready"
		}
		s.untilReady("That is no verdict")
		for _, pod := range all[*corev1.Pod](s.cluster) {
			if !onTrial(pod) {
				s.runs[pod.UID] = before[pod.UID]
			}
		}
	},
	"a refused ReplicaSet is no evidence": func(s *fixture) {
		s.cluster.admit = func(old, object client.Object) error {
			if _, ok := object.(*appsv1.ReplicaSet); ok {
				return fmt.Errorf("exceeded quota")
			}
			return s.admit(old, object)
		}
		s.start("better")
		s.untilReady("CandidateBlocked: The trial of release better can't run: exceeded quota")
		s.cluster.admit = s.admit
	},
	"a broken image doesn't blame the change": func(s *fixture) {
		s.setImage("broken")
		s.start("better")
		s.run(10 * time.Minute)
		s.untilReady("That is no verdict on release better")
		s.setImage("fixed")
	},
	"an evicted trial pod is replaced, and bakes again": func(s *fixture) {
		trialIsReady(s)
		s.run(bake - 4*tick)
		maps.DeleteFunc(s.objects, func(key string, object client.Object) bool {
			return strings.HasPrefix(key, "Pod/") && onTrial(object)
		})
	},
	"a new template starts a new trial": func(s *fixture) {
		trialIsReady(s)
		s.run(bake - 4*tick)
		s.setImage("next")
		s.run(bake - 2*tick)
		s.require(s.shared() == "good" && len(all[*appsv1.ReplicaSet](s.cluster)) == 3,
			"the new trial replaces the old, and bakes again")
	},
	"a slow update has no timeout": func(s *fixture) {
		began := s.now
		s.start("slow")
		s.until("the end", func() bool { return s.candidate == "" })
		s.require(s.now.Sub(began) > 4*timeout, "the update is slow")
	},
	"nothing changes while the store is down": func(s *fixture) {
		trialIsReady(s)
		s.storeDown = true
		s.untilReady("StoreUnavailable")
		writes := s.writes
		s.run(5 * time.Minute)
		s.require(s.writes == writes && len(s.trials()) == 3, "nothing changes")
		s.storeDown = false
	},
	"a new rollout replaces a trial": func(s *fixture) {
		s.start("late")
		s.untilReady("is on trial")
		s.start("better")
	},
	"a new rollout in the last step waits for the stable content": func(s *fixture) {
		s.start("other")
		s.untilReady("1 of 3 new pods")
		s.start("better")
		s.until("the next trial", func() bool { return slices.Contains(s.modes(), "better?") })
		s.require(!slices.Contains(s.modes(), "other"), "no pod runs the replaced candidate")
	},
	"a replaced Deployment is restarted again": func(s *fixture) {
		before := s.deployment().Spec.Template.DeepCopy()
		s.start("slow")
		s.until("a new pod", func() bool { return slices.Contains(s.modes(), "slow!") })
		s.deployment().Spec.Template = *before
		delete(s.deployment().Labels, v1.LabelDigestPrefix+"web")
	},
	"an apply of empty annotations is no undo": func(s *fixture) {
		s.start("better")
		s.untilReady("1 of 3 new pods")
		s.deployment().Spec.Template.Annotations = nil
	},
	"an immutable object blocks the update": func(s *fixture) {
		s.objects["ConfigMap/web"].(*corev1.ConfigMap).Immutable = new(true)
		s.untilReady("ConfigMapRefused: ConfigMap web is immutable")
		s.start("better")
		s.run(3 * bake)
		s.require(s.verdict.Facts.Update == store.UpdateBlocked && s.shared() == "good", "want a blocked update")
		delete(s.objects, "ConfigMap/web")
		s.untilReady("ConfigMapRefused: ConfigMap web was immutable")
		s.stopAllPods()
	},
	"a refused restart blocks the update": func(s *fixture) {
		s.cluster.admit = func(old, object client.Object) error {
			if _, ok := object.(*appsv1.Deployment); ok {
				return fmt.Errorf("a policy denies it")
			}
			return s.admit(old, object)
		}
		s.start("better")
		s.until("a blocked update", func() bool { return s.verdict.Facts.Update == store.UpdateBlocked })
		s.cluster.admit = s.admit
	},
	"a pause in the update says what the workloads have": func(s *fixture) {
		s.start("better")
		s.untilReady("1 of 3 new pods")
		s.export().Spec.ReconcilePolicy = v1.ReconcilePaused
		s.untilReady("the workloads got a candidate before the pause")
		s.export().Spec.ReconcilePolicy = v1.ReconcileManaged
	},
	"a pause ends the trial": func(s *fixture) {
		trialIsReady(s)
		s.export().Spec.ReconcilePolicy = v1.ReconcilePaused
		s.run(3 * tick)
		s.require(len(s.trials()) == 0 && s.verdict.State == store.ReaderLeaving, "nothing remains, and the export has left")
		s.export().Spec.ReconcilePolicy = v1.ReconcileManaged
	},
	"no replicas end the trial": func(s *fixture) {
		trialIsReady(s)
		*s.deployment().Spec.Replicas = 0
		s.run(3 * tick)
		s.require(len(s.trials()) == 0 && s.verdict.State == store.ReaderLeaving, "nothing remains, and the export has left")
		s.untilReady("Deployment web gives no verdict, because it has no replicas.")
		*s.deployment().Spec.Replicas = replicas
	},
	"a paused Deployment gives no verdict": func(s *fixture) {
		s.deployment().Spec.Paused = true
		s.start("better")
		s.untilReady("RolloutUnavailable: ConfigMap web is current. Deployment web gives no verdict, because it is paused.")
		advice := s.export().Status.Advice.ManualUpdate
		s.require(strings.Contains(advice, "resume it"), "want the remedy in status.advice, got "+advice)
		s.deployment().Spec.Paused = false
	},
	"removing spec.rollout ends the trial": func(s *fixture) {
		trialIsReady(s)
		s.export().Spec.Rollout = nil
		s.run(3 * tick)
		s.require(len(s.trials()) == 0 && s.export().Status.Rollout == nil && s.verdict.State == store.ReaderLeaving,
			"nothing remains")
		s.export().Spec.Rollout = &v1.ExportRollout{TrialPods: new(int32(2))}
		s.until("two trial pods", func() bool { return strings.Contains(fmt.Sprint(s.modes()), "better? better?") })
	},
}

func TestRolloutSurvivesDisturbances(t *testing.T) {
	for name, play := range disturbances {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "Deployment", "")
			play(s)
			s.settle()
			s.require(s.result == "completed", "the good change completes")
		})
	}
}

// undoTo restores the Deployment's template and its own annotations, as kubectl rollout undo does.
func (s *fixture) undoTo(revision *appsv1.Deployment) {
	s.deployment().Spec.Template = revision.Spec.Template
	s.deployment().Annotations = revision.Annotations
}

func TestARolledBackDeploymentEndsOnTheStableContent(t *testing.T) {
	t.Run("in the last step", func(t *testing.T) {
		s := newFixture(t, "Deployment", "")
		before := s.deployment().DeepCopy()
		s.start("stuck")
		s.until("a new pod", func() bool { return slices.Contains(s.modes(), "stuck!") })
		s.undoTo(before)
		s.settle()
		s.require(s.result == "rejected" && strings.Contains(s.ready(), "Deployment web was rolled back"),
			"the change is withdrawn")
	})
	t.Run("in the last bake", func(t *testing.T) {
		s := newFixture(t, "Deployment", "")
		before := s.deployment().DeepCopy()
		s.start("other")
		s.untilReady("which isn't stable yet")
		s.undoTo(before)
		s.settle()
		s.require(s.result == "rejected" && s.export().Status.Rollout.Cause == "person", "want a person's withdrawal")
	})
	t.Run("on the way back", func(t *testing.T) {
		s := newFixture(t, "Deployment", "")
		s.start("other")
		s.untilReady("which isn't stable yet")
		before := s.deployment().Spec.Template.DeepCopy()
		s.end("withdrawn")
		s.untilReady("returning to their previous content")
		s.until("a new pod", func() bool { return strings.Contains(fmt.Sprint(s.modes()), "good") })
		s.deployment().Spec.Template = *before
		s.settle()
	})
}

// An export that left here would let the channel's other readers complete the rollout.
func TestPausingAFailingUpdateDoesNotHideIt(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	s.start("stuck")
	s.until("a new pod", func() bool { return slices.Contains(s.modes(), "stuck!") })
	s.deployment().Spec.Paused = true
	s.until("the rollout's end", func() bool {
		s.require(s.candidate == "" || s.verdict.State != store.ReaderLeaving, "the export stays a reader")
		return s.candidate == ""
	})
	s.until("the stable content", func() bool { return s.shared() == "good" })
	s.deployment().Spec.Paused = false
	s.settle()
	s.require(s.result == "rejected", "the change is withdrawn")
}

func TestADeletedExportSaysSo(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	s.controller.forget(t.Context(), nil, client.ObjectKey{Name: "web"})
	s.require(s.verdict.State == store.ReaderLeaving && s.verdict.Facts.Deleted,
		fmt.Sprint("the last report is ", s.verdict))
}

// Otherwise the rollout of a renamed ConfigMap would wait ten minutes for the old export.
func TestExportReportsDeletionAfterLeaving(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	key := client.ObjectKeyFromObject(s.export())
	s.controller.readers.leave(t.Context(), key)
	s.require(s.verdict.State == store.ReaderLeaving && !s.verdict.Facts.Deleted,
		fmt.Sprint("after leaving, the last report is ", s.verdict))
	s.controller.forget(t.Context(), nil, key)
	s.require(s.verdict.State == store.ReaderLeaving && s.verdict.Facts.Deleted,
		fmt.Sprint("after the deletion, the last report is ", s.verdict))
}

func TestSetupChangedAfterRejection(t *testing.T) {
	restart := map[string]string{"kubectl.kubernetes.io/restartedAt": "now"}
	for name, c := range map[string]struct {
		edit func(*fixture)
		want bool
	}{
		"a new image":    {func(s *fixture) { s.setImage("fixed") }, true},
		"no trial pods":  {func(s *fixture) { s.export().Spec.Rollout.TrialPods = new(int32(0)) }, true},
		"a broken image": {func(s *fixture) { s.setImage("broken") }, false},
		"a restart":      {func(s *fixture) { s.deployment().Spec.Template.Annotations = restart }, false},
	} {
		s := newFixture(t, "Deployment", "")
		s.start("late")
		s.settle()
		c.edit(s)
		s.run(2 * time.Minute)
		if got := s.export().Status.Rollout.SetupChanged; got != c.want {
			t.Errorf("%s: setupChanged = %t, want %t", name, got, c.want)
		}
	}
}
