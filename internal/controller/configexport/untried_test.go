package configexport

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// makeStable makes a mode stable without a rollout. From then on, admit requires a trial of it.
func (s *fixture) makeStable(mode string) {
	s.stable, s.keys, s.untried, s.trialPassed = mode, mode, mode, false
}

// edit points all exports at another channel, whose stable release has a mode.
func (s *fixture) edit(mode string) {
	for _, export := range all[*v1.ConfigExport](s.cluster) {
		export.Spec.Source.Channel += "2"
	}
	s.makeStable(mode)
}

func (s *fixture) objectOf(export *v1.ConfigExport) client.Object {
	if export.Spec.Target == v1.TargetSecret {
		return s.objects["Secret/"+export.Name]
	}
	return s.objects["ConfigMap/"+export.Name]
}

// recreate replaces each export with a new one of the same spec.
func (s *fixture) recreate() {
	for _, export := range all[*v1.ConfigExport](s.cluster) {
		s.add(&v1.ConfigExport{ObjectMeta: metav1.ObjectMeta{Name: export.Name}, Spec: export.Spec})
	}
}

// adopt starts over with objects that their owner offers, and a workload that no export has touched.
func (s *fixture) adopt(mode string) {
	for _, export := range all[*v1.ConfigExport](s.cluster) {
		object := s.objectOf(export)
		object.SetOwnerReferences(nil)
		object.SetAnnotations(nil)
		object.SetLabels(map[string]string{v1.LabelAdopt: export.Name})
		delete(s.objects[s.workload].GetLabels(), v1.LabelDigestPrefix+export.Name)
	}
	s.recreate()
	s.makeStable(mode)
}

// replace is adopt for an owner who deletes the objects instead.
func (s *fixture) replace(mode string) {
	s.adopt(mode)
	for _, export := range all[*v1.ConfigExport](s.cluster) {
		delete(s.objects, keyOf(s.objectOf(export)))
	}
}

func (s *fixture) runsOnly(mode string) bool {
	return slices.Equal(s.modes(), slices.Repeat([]string{mode}, replicas))
}

func (s *fixture) count(event string) int {
	return len(slices.DeleteFunc(slices.Clone(s.events), func(e string) bool { return e != event }))
}

// awaitStable waits until all pods run the stable release, and checks that no export keeps anything of the old.
func (s *fixture) awaitStable() {
	s.t.Helper()
	s.run(tick)
	s.settle()
	s.until("all holds to end", func() bool {
		return !slices.ContainsFunc(all[*v1.ConfigExport](s.cluster), func(e *v1.ConfigExport) bool {
			return e.Status.Untried != nil
		})
	})
	for key, object := range s.objects {
		s.require(!strings.Contains(key, "-previous-") || len(filesOf(object)) == 0, key+" is empty")
	}
}

// simulateUntried brings the change without a rollout, and kills the operator at a write.
func (c change) simulateUntried(s *fixture, bring func(*fixture, string), killAt int, downtime time.Duration) {
	c.before(s)
	s.run(3 * tick)
	s.writes, s.killAt, s.downtime = 0, killAt, downtime
	bring(s, c.mode)
	hadObject := s.shared() != ""
	s.until("the hold", func() bool { return s.export().Status.Untried != nil })
	seen := map[types.UID]bool{}
	s.until("the attempt's end", func() bool {
		s.require(s.ran(c.mode, seen) <= c.maxReached(s), "the content reached too many pods")
		s.require(s.verdict.State != store.ReaderRejected || s.verdict.Facts.Stable == store.StableFailed,
			"the channel hears of no rejected candidate")
		return strings.HasPrefix(s.ready(), "Synced") || strings.HasPrefix(s.ready(), "ContentRejected")
	})
	if c.result == "completed" {
		s.require(s.runsOnly(c.mode), "Ready waits until all pods run the content")
		s.awaitStable()
		s.require(s.restarts == 1, fmt.Sprint("the content restarts the workload once, not ", s.restarts))
		return
	}
	s.require(strings.HasPrefix(s.ready(), "ContentRejected") && strings.Contains(s.ready(), c.message),
		"Ready says "+c.message)
	s.require(strings.Contains(s.ready(), "it has the failed content") != hadObject,
		"Ready warns if there was no old content to keep")
	s.until("the old content", func() bool { return s.runsOnly("good") })
	s.require(!hadObject || s.shared() == "good", "the object has what it had")
	s.require(c.reached > 0 || s.restarts == 0, "a failed trial restarts nothing")
}

var untriedWays = map[string]func(*fixture, string){
	"edit": (*fixture).edit, "adopt": (*fixture).adopt, "replace": (*fixture).replace,
}

// eachUntriedChange runs a test for each change, and each way in which it can come without a rollout.
func eachUntriedChange(t *testing.T, test func(*testing.T, change, func(*fixture, string))) {
	// With a missing object, there is no old content for a rollback, or for pods that start meanwhile.
	withoutObject := []string{"good", "crash", "late crash", "unready", "revoked password", "no room"}
	for way, bring := range untriedWays {
		for name, c := range changes {
			if name == "invalid" || (way == "replace" && !slices.Contains(withoutObject, name)) {
				continue
			}
			t.Run(way+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t, c, bring)
			})
		}
	}
}

func TestOwnTrialOutcomes(t *testing.T) {
	for way, bring := range untriedWays {
		for _, name := range []string{"good", "crash"} {
			c := changes[name]
			t.Run(way+"/"+name, func(t *testing.T) {
				c.simulateUntried(newFixture(t, c.kind, c.target, withSecondExport), bring, 0, 0)
			})
		}
	}
}

func TestTheOperatorIsKilledAtEachWriteOfItsOwnTrial(t *testing.T) {
	tier.Long(t)
	eachUntriedChange(t, func(t *testing.T, c change, bring func(*fixture, string)) {
		for _, option := range []func(*fixture){asItIs, withSecondExport} {
			whole := newFixture(t, c.kind, c.target, option)
			c.simulateUntried(whole, bring, 0, 0)
			for killAt := 1; killAt <= whole.writes; killAt++ {
				c.simulateUntried(newFixture(t, c.kind, c.target, option), bring, killAt, tick)
				c.simulateUntried(newFixture(t, c.kind, c.target, option), bring, killAt, silence+4*tick)
			}
			t.Logf("killed at each of %d writes", whole.writes)
		}
	})
}

func rejectedEdit(s *fixture, mode string) {
	s.edit(mode)
	s.untilReady("ContentRejected")
}

// afterAnEdit has scenarios that must each end with all pods on the stable release.
var afterAnEdit = map[string]func(*fixture){
	"a revert of the edit restarts nothing, and clears the rejection": func(s *fixture) {
		rejectedEdit(s, "crash")
		s.edit("good")
		s.awaitStable()
		s.require(s.restarts == 0 && !strings.Contains(s.ready(), "rejected") && len(all[*corev1.Pod](s.cluster)) == replicas,
			"nothing remains")
	},
	"so does a revert of the keys": func(s *fixture) {
		rejectedEdit(s, "crash")
		s.start("good")
		s.awaitStable()
		s.require(s.restarts == 0 && !strings.Contains(s.ready(), "rejected"), "nothing remains")
	},
	"a rollout starts from the old content, and returns to it": func(s *fixture) {
		rejectedEdit(s, "crash")
		s.start("outside")
		s.until("the update", func() bool { return s.shared() == "outside" })
		s.until("the way back", func() bool { return s.result == "rejected" && s.shared() == "good" && s.runsOnly("good") })
		s.untilReady("ContentRejected")
		s.start("better")
	},
	"an edit and its keys in one commit restart once, even without a trial": func(s *fixture) {
		for _, export := range all[*v1.ConfigExport](s.cluster) {
			export.Spec.Rollout.TrialPods = new(int32(0))
		}
		s.edit("crash")
		s.run(3 * tick)
		s.start("better")
		s.awaitStable()
		s.require(s.restarts == 1, "only the whole commit arrives")
	},
	"a commit waits for the update of an edit": func(s *fixture) {
		s.edit("other")
		s.untilReady("1 of 3 new pods")
		s.start("better")
		s.until("the rollout's end", func() bool {
			s.require(s.shared() != "good", "no pod returns to the old content")
			return s.candidate == ""
		})
	},
	"a second edit is tried too": func(s *fixture) {
		s.edit("other")
		s.untilReady("1 of 3 new pods")
		rejectedEdit(s, "crash")
		s.require(s.shared() == "good", "the object has the last content that held")
		s.edit("better")
	},
	"a later edit returns to the content of the one before": func(s *fixture) {
		s.edit("other")
		s.awaitStable()
		s.old = "other"
		rejectedEdit(s, "outside")
		s.until("the way back", func() bool { return s.runsOnly("other") })
		s.edit("other")
	},
	"a promotion acts at once": func(s *fixture) {
		rejectedEdit(s, "crash")
		s.stable = "better"
		s.run(tick)
		s.require(s.shared() == "better", "the object has it")
	},
	"a late dependency gets a retry": func(s *fixture) {
		s.revoked = "better"
		rejectedEdit(s, "better")
		s.revoked = ""
	},
	"three retries don't flap, and an outage brings another": func(s *fixture) {
		s.revoked = "better"
		rejectedEdit(s, "better")
		for range 25 * time.Minute / tick {
			s.run(tick)
			s.require(strings.HasPrefix(s.ready(), "ContentRejected"), "the reason stays")
		}
		s.require(s.count("TrialStarted") == 4 && !strings.Contains(s.ready(), "next try"), "there are three retries")
		s.revoked = "good"
		s.run(90 * time.Second)
		s.require(slices.Equal(s.modes()[:replicas], []string{"better", "better", "better"}),
			"all pods work again within 90 s")
	},
	"evidence gets a retry only with another template": func(s *fixture) {
		rejectedEdit(s, "late")
		s.run(3 * time.Minute)
		s.require(s.count("TrialStarted") == 1, "there is no retry")
		s.setImage("next")
		s.until("another trial", func() bool { return s.count("TrialStarted") == 2 })
		s.edit("good")
	},
	"a deleted object returns with the old content": func(s *fixture) {
		rejectedEdit(s, "crash")
		delete(s.objects, "ConfigMap/web")
		s.run(tick)
		s.require(s.shared() == "good", "the copy has it")
		s.edit("good")
	},
	"no pause, outage or scaling lets rejected content through": func(s *fixture) {
		rejectedEdit(s, "late")
		for _, set := range []func(bool){
			func(on bool) { s.storeDown = on },
			func(on bool) { s.deployment().Spec.Paused = on },
			func(on bool) { *s.deployment().Spec.Replicas = map[bool]int32{false: replicas}[on] },
			func(on bool) {
				for _, export := range all[*v1.ConfigExport](s.cluster) {
					export.Spec.ReconcilePolicy = map[bool]v1.ReconcilePolicy{true: v1.ReconcilePaused}[on]
				}
			},
		} {
			set(true)
			s.run(2 * tick)
			set(false)
			s.untilReady("ContentRejected")
			s.require(s.shared() == "good", "the object keeps its content")
			s.run(4 * tick)
		}
		s.edit("good")
	},
	"without replicas an edit acts at once": func(s *fixture) {
		*s.deployment().Spec.Replicas = 0
		s.edit("better")
		s.untried = ""
		s.run(tick)
		s.require(s.shared() == "better", "the object has it")
		*s.deployment().Spec.Replicas = replicas
	},
	"content that can't be exported keeps the way back": func(s *fixture) {
		s.edit("invalid")
		s.untilReady("RenderFailed")
		s.start("outside")
		s.until("the way back", func() bool { return s.result == "rejected" && s.shared() == "good" && s.runsOnly("good") })
		s.start("better")
		s.awaitStable()
		s.require(s.restarts == 3, "the cure needs no second trial")
	},
	"a rollout cures content that replaced a missing object": func(s *fixture) {
		s.replace("crash")
		s.untilReady("ContentRejected")
		s.start("better")
		s.awaitStable()
		s.require(s.restarts == 1, "only the cure restarts the workload")
	},
	"without old content, a failed update is named, and a rollout cures it": func(s *fixture) {
		s.replace("outside")
		s.until("the rejection", func() bool { return s.count("Rejected") > 0 })
		s.untilReady("WorkloadFailing")
		s.run(3 * bake)
		s.require(s.restarts == 1, "no further restart follows")
		s.start("better")
		s.trialPassed = true // It is a rescue.
	},
	"the first edit after an upgrade is tried": func(s *fixture) {
		s.upgradeOperator()
		s.run(tick)
		s.edit("better")
	},
}

func TestOwnTrialAfterEdit(t *testing.T) {
	tier.Long(t)
	for name, play := range afterAnEdit {
		for exports, option := range map[string]func(*fixture){"alone": asItIs, "group": withSecondExport} {
			t.Run(name+"/"+exports, func(t *testing.T) {
				t.Parallel()
				s := newFixture(t, "Deployment", "", option)
				play(s)
				s.awaitStable()
			})
		}
	}
}

func TestContentThatThePodsRunNeedsNeitherTrialNorRestart(t *testing.T) {
	for name, begin := range map[string]func(*fixture){
		"an edit":    func(s *fixture) { s.edit("good") },
		"a takeover": func(s *fixture) { s.adopt("good") },
		"a re-created export": func(s *fixture) {
			s.recreate()
			s.step()
		},
		"an export that no pod uses yet": func(s *fixture) {
			s.add(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "chart"}, Data: map[string]string{"mode": "good"}})
			app := &s.deployment().Spec.Template.Spec.Containers[0]
			app.EnvFrom = app.EnvFrom[:1]
			app.EnvFrom[0].ConfigMapRef.Name = "chart"
			s.run(2 * time.Minute)
			s.replace("good")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "Deployment", "", withSecondExport)
			begin(s)
			s.run(tick)
			s.require(strings.HasPrefix(s.ready(), "Synced"), "the export is ready at once")
			s.awaitStable()
			s.require(s.restarts == 0 && s.count("TrialStarted") == 0, "no pod starts")
		})
	}
}

func TestRecreatedExportCanRollBack(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	s.export().Spec.Retention.WhenDeleted = v1.RetentionRetain
	s.start("outside")
	s.untilReady("0 of 3 new pods")
	s.recreate()
	s.run(tick)
	s.require(s.shared() == "good", "the object has the stable content at once")
	s.until("the way back", func() bool { return s.result == "rejected" && s.shared() == "good" && s.runsOnly("good") })
}

func TestANewStableReleaseClearsARejection(t *testing.T) {
	s := newFixture(t, "Deployment", "", withSecondExport)
	s.start("crash")
	s.settle()
	s.require(strings.Contains(s.ready(), "rejected release crash"), "Ready names the rejection")
	s.stable = "better"
	s.settle()
	s.require(!strings.Contains(s.ready(), "rejected") && s.export().Status.Rollout.Phase == "", "the rejection is gone")
}
