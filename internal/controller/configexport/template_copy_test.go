package configexport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// newTemplateFixture returns an idle fixture whose pods run the mode "good" from the copy of template "a".
func newTemplateFixture(t *testing.T) *copyFixture {
	f := newCopyFixture(t)
	f.export().Spec.Retention.OwnedByWorkloads = true
	f.deployPair("a", "good")
	f.advance(2 * bake)
	f.writes = 0
	return f
}

// deployPair deploys a pod template together with a mode, as protect does.
func (f *copyFixture) deployPair(hash, mode string) {
	f.commit(mode)
	f.export().Spec.TemplateHash = hash
	f.export().Generation++
	f.pointPodsAt(trial.ObjectName(f.export()))
}

func (f *copyFixture) pointPodsAt(name string) {
	templateOf(f.objects[f.workload]).Spec.Containers[0].EnvFrom[0].ConfigMapRef.Name = name
}

func (f *copyFixture) expectCopy(name, want string) {
	f.t.Helper()
	got := filesOf(f.objects["ConfigMap/"+name])["mode"]
	f.require(got == want, fmt.Sprintf("copy %s has the mode %q, want %q", name, got, want))
}

func TestSwitchSeedsOnlyTheNewCopy(t *testing.T) {
	for _, storeErr := range []error{nil, errStoreDown} {
		for mode, warnings := range map[string]int{"good": 0, "paired": 1} {
			f := newTemplateFixture(t)
			f.storeErr = storeErr
			f.deployPair("b", mode)
			f.advance(3 * bake)
			f.expectCopy("web-a", "good")
			f.require(f.runsOnly(mode) && strings.HasPrefix(f.ready(), "Synced"), "want Synced, and all pods on "+mode)
			f.expectCount("Restarted", 0)
			f.expectCount("TrialStarted", 0)
			f.expectCount("TrialSkipped", warnings)
		}
	}
}

func TestSwitchPatchesWorkloadOnlyForNewContent(t *testing.T) {
	for mode, want := range map[string]string{"good": "Synced", "paired": "RestartFailed"} {
		f := newTemplateFixture(t)
		f.cluster.admit = func(_, object client.Object) error {
			if object != nil && keyOf(object) == f.workload {
				return errors.New("a webhook denies the patch")
			}
			return nil
		}
		f.deployPair("b", mode)
		f.advance(2 * bake)
		f.require(strings.HasPrefix(f.ready(), want), "want "+want+" with the mode "+mode)
	}
}

func TestSwitchIgnoresAnEarlierRollout(t *testing.T) {
	for _, mode := range []string{"good", "paired"} {
		for _, phase := range []v1.ExportPhase{v1.ExportTrial, v1.ExportUpdated} {
			f := newTemplateFixture(t)
			f.commit("earlier")
			f.start("earlier")
			for f.export().Status.Rollout.Phase != phase {
				f.require(f.candidate != "", "want the phase "+string(phase))
				f.advance(tick)
			}
			f.deployPair("b", mode)
			for range 4 * bake / tick {
				f.advance(tick)
				f.expectCopy("web-b", mode)
			}
			f.require(f.runsOnly(mode), "want all pods on "+mode)
		}
	}
}

func TestWithdrawalReturnsToTheLatestSeed(t *testing.T) {
	f := newTemplateFixture(t)
	f.deployPair("b", "first")
	f.advance(2 * bake)
	f.deployPair("c", "second")
	f.advance(2 * bake)
	f.rollOut("outside")
	f.require(f.result == "rejected" && f.runsOnly("second"), "want a rejection, and all pods on the seed")
	f.rollOut("better")
	f.require(f.runsOnly("better") && !f.export().Status.SkippedTrial, "want all pods on a change that was tried")
}

func TestUndoKeepsContentOfTemplate(t *testing.T) {
	f := newTemplateFixture(t)
	undo := func(release string) {
		f.stable = release
		f.advance(2 * bake)
	}
	f.deployPair("b", "paired")
	f.stable = "paired"
	f.advance(2 * bake)
	undo("good")
	f.require(f.runsOnly("paired"), "want all pods on the content of their template")
	f.require(f.export().Status.AwaitsRelease, "want awaitsRelease, by which the ConfigSet advises a rollback")
	f.expectCount("Restarted", 0)

	f.rollOut("crash")
	f.require(f.runsOnly("paired"), "after a withdrawal, want all pods on the content of their template")
	f.rollOut("better")
	f.rollOut("later")
	undo("better")
	f.require(f.runsOnly("better"), "want the undo of a change without a template to reach the pods")
}

func TestRollbackReseedsItsCopy(t *testing.T) {
	for _, killAt := range killPoints(6) {
		f := newTemplateFixture(t)
		f.rollOut("later")
		f.deployPair("b", "later")
		f.advance(2 * bake)
		f.writes, f.killAt, f.downtime = 0, killAt, tick
		f.storeErr = errStoreDown
		f.deployPair("a", "good")
		f.step() // A pod starts before the operator acts.
		f.advance(3 * bake)
		f.require(f.runsOnly("good"), "want all pods on the content of the rolled-back release")
		f.expectCopy("web-b", "later")
	}
}

func TestSwitchFollowsTheOriginalInASlowDeploy(t *testing.T) {
	f := newTemplateFixture(t)
	for _, step := range []struct{ hash, mode, oldCopy, oldMode string }{
		{"b", "paired", "web-a", "good"},
		{"a", "earlier", "web-b", "paired"},
	} {
		f.commit(step.mode)
		f.objects["ConfigMap/original"].SetAnnotations(map[string]string{v1.AnnotationTemplatePrefix + "web": step.hash})
		f.start(step.mode)
		f.advance(3 * bake)
		f.expectCopy(step.oldCopy, step.oldMode)
		f.expectCopy("web-"+step.hash, step.mode)
		f.pointPodsAt("web-" + step.hash)
		f.advance(3 * bake)
		f.require(f.runsOnly(step.mode), "want all pods on "+step.mode)
	}
	f.expectCount("TrialStarted", 0)
	f.expectCount("Restarted", 0)
}

func TestSwitchRestartsPodsThatOutlastedAStalledUpdate(t *testing.T) {
	f := newTemplateFixture(t)
	f.deployPair("b", "crash")
	f.advance(bake)
	f.deployPair("a", "fixed")
	f.pointPodsAt("web-b") // The workload changes only after the switch.
	f.advance(2 * tick)
	f.pointPodsAt("web-a")
	f.advance(3 * bake)
	f.require(f.runsOnly("fixed"), "want all pods on the new content")
}

func TestSwitchIsReleasedOnlyOnceItsPodsWork(t *testing.T) {
	for mode, want := range map[string]bool{"paired": false, "crash": true} {
		f := newTemplateFixture(t)
		f.deployPair("b", mode)
		f.stable = mode
		f.advance(2 * bake)
		f.require(f.export().Status.AwaitsRelease == want, fmt.Sprintf("with mode %s, want awaitsRelease %t", mode, want))
		f.rollOut("better")
		f.require(f.runsOnly("better") && !f.export().Status.AwaitsRelease, "want all pods on the next release")
	}
}

func TestSwitchStaysUntriedUntilPodsHaveRunItsContent(t *testing.T) {
	for _, hash := range []string{"c", "a"} { // Another image, and a rollback to a release with the same value.
		f := newTemplateFixture(t)
		f.deployPair("b", "crash")
		f.stable = "crash"
		f.advance(2 * bake)
		f.deployPair(hash, "crash")
		f.advance(2 * bake)
		status := f.export().Status
		f.require(status.SkippedTrial && status.AwaitsRelease, "template "+hash+": want skippedTrial and awaitsRelease")
	}

	f := newTemplateFixture(t)
	f.deployPair("b", "paired")
	f.stable = "paired"
	f.advance(2 * bake)
	f.deployPair("c", "paired")
	f.advance(2 * bake)
	f.require(!f.export().Status.SkippedTrial, "want no skippedTrial for content that pods have run")
}

func TestRepeatedDeployReseedsItsUnusedCopy(t *testing.T) {
	for _, wasUndone := range []bool{false, true} {
		for _, killAt := range killPoints(6) {
			f := newTemplateFixture(t)
			f.deployPair("b", "first")
			if wasUndone {
				f.advance(2 * bake)
			}
			f.pointPodsAt("web-a") // The API server has refused the workload, or somebody has undone its update.
			f.advance(2 * bake)
			f.writes, f.killAt, f.downtime = 0, killAt, tick
			f.deployPair("b", "second")
			f.objects[f.workload].SetGeneration(3)
			f.advance(3 * bake)
			f.require(f.runsOnly("second") && f.export().Status.SkippedTrial, "want all pods on the untried second value")
			f.expectCopy("web-a", "good")
			f.expectCount("TrialStarted", 0)
		}
	}
}

func TestRecreatedWorkloadKeepsItsTemplateCopy(t *testing.T) {
	f := newTemplateFixture(t)
	f.rollOut("crash")
	workload := f.objects[f.workload]
	workload.SetGeneration(1)
	f.export().Status.Unused = true // The last reconcile found no workload.
	f.advance(2 * bake)
	f.expectCopy("web-a", "good")
	f.expectCount("Restarted", 0)
}

func TestSwitchRestartsPodsThatNeedNoCopy(t *testing.T) {
	f := newTemplateFixture(t)
	f.deployPair("b", "paired")
	f.makeReferenceOptional()
	f.step() // A pod starts before the operator acts.
	f.advance(2 * bake)
	f.expectCount("Restarted", 1)
}

func TestSwitchOverwritesNothingInARefusedNamespace(t *testing.T) {
	f := newTemplateFixture(t)
	f.storeErr = errNotAllowed
	f.deployPair("b", "paired")
	f.advance(2 * bake)
	f.expectCopy("web-b", "paired")
	f.deployPair("a", "paired")
	f.advance(bake)
	f.expectCopy("web-a", "good")
	f.expectBlocked()
}

func TestRecreatedExportKeepsItsTemplateCopy(t *testing.T) {
	f := newTemplateFixture(t)
	f.rollOut("crash")
	f.recreate()
	f.advance(2 * bake)
	f.expectCopy("web-a", "good")
	f.expectCount("Restarted", 0)
}

// The stable release belongs to another template, so it must not replace the seed while the seed's rollout runs.
func TestRecreatedExportKeepsSeedThatEqualsCandidate(t *testing.T) {
	for name, deploy := range map[string]func(*copyFixture){
		"a new template":       func(f *copyFixture) { f.deployPair("c", "third") },
		"a returning template": func(f *copyFixture) { f.deployPair("a", "third") },
		"a rollback":           func(f *copyFixture) { f.deployPair("a", "later") },
		"a repaired edit": func(f *copyFixture) {
			f.deployPair("c", "third")
			f.advance(bake)
			editByHand(f.objects["ConfigMap/web-c"], f.now)
		},
		"a repaired deletion": func(f *copyFixture) {
			f.deployPair("c", "third")
			f.advance(bake)
			delete(f.objects, "ConfigMap/web-c")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTemplateFixture(t)
			f.rollOut("later")
			f.deployPair("b", "paired")
			f.stable = "paired"
			f.advance(2 * bake)
			deploy(f)
			f.advance(2 * bake)
			f.start(f.keys)
			f.recreate()
			for range 4 * bake / tick {
				f.advance(tick)
				f.expectCopy(trial.ObjectName(f.export()), f.keys)
			}
		})
	}
}

func TestRecreatedExportRollsBackCandidateThatEqualsOldSeed(t *testing.T) {
	f := newTemplateFixture(t)
	f.rollOut("later")
	f.commit("good")
	f.start("good")
	for !f.runsOnly("good") {
		f.require(f.candidate != "", "want the pods to get the candidate during its rollout")
		f.advance(tick)
	}
	f.recreate()
	f.advance(tick)
	f.require(f.export().Status.Untried == nil, "want no hold, which would make the candidate the rollback's target")
}

func TestOldCopyBelongsToItsUsers(t *testing.T) {
	f := newTemplateFixture(t)
	expectOwners := func(want ...string) {
		t.Helper()
		var got []string
		for _, owner := range f.objects["ConfigMap/web-a"].GetOwnerReferences() {
			got = append(got, owner.Kind)
			set, isSet := f.objects[owner.Kind+"/"+owner.Name].(*appsv1.ReplicaSet)
			f.require(!isSet || trial.UsesConfigMap(&set.Spec.Template.Spec, "web-a"), "want only users as owners")
		}
		f.require(slices.Equal(got, want), fmt.Sprintf("the old copy has the owners %q, want %q", got, want))
	}
	f.deployPair("b", "paired")
	f.advance(2 * bake)
	expectOwners("ReplicaSet")

	f.pointPodsAt("web-a") // kubectl rollout undo
	f.rollOut("later")
	expectOwners("ReplicaSet", "Deployment")
	f.require(f.runsOnly("good") && f.export().Status.Unused, "want the old pair, and an export on standby")
	f.expectCount("Restarted", 0)
}

func TestListRevisionsOfStatefulSet(t *testing.T) {
	f := newFixture(t, "StatefulSet", "")
	set := f.objects[f.workload]
	f.remove(all[*appsv1.ControllerRevision](f.cluster)[0])
	const data = `{"spec":{"template":{"$patch":"replace","spec":{"volumes":[{"configMap":{"name":"web-a"}}]}}}}`
	for name, owners := range map[string][]metav1.OwnerReference{
		"own":     ownedBy(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
		"foreign": nil,
	} {
		metadata := metav1.ObjectMeta{Name: name, Labels: templateOf(set).Labels, OwnerReferences: owners}
		f.add(&appsv1.ControllerRevision{ObjectMeta: metadata, Data: runtime.RawExtension{Raw: []byte(data)}})
	}
	r := &reconciler{driver: &configsync.Driver{Live: f.cluster}}
	got, err := r.listRevisions(t.Context(), "StatefulSet", workload{object: set})
	if err != nil || len(got) != 1 || !trial.UsesConfigMap(got[0].pod, "web-a") {
		t.Errorf("listRevisions = %+v, %v, want one revision that uses web-a", got, err)
	}
}

func TestWithdrawalWarnsOfTemplateThatCameWithIt(t *testing.T) {
	for _, together := range []bool{true, false} {
		f := newCopyFixture(t)
		f.advance(tick)
		f.setImage("next")
		if !together {
			f.advance(bake)
		}
		f.rollOut("crash")
		warns := strings.Contains(f.ready(), configsync.TemplateAheadWarning)
		f.require(warns == together, fmt.Sprintf("Ready advises a rollback: %t, want %t", warns, together))
	}
}

func TestRollbackReplacesBrokenPodOfStatefulSet(t *testing.T) {
	for _, storeErr := range []error{nil, errStoreDown, errNotAllowed} {
		f := &copyFixture{fixture: newFixture(t, "StatefulSet", ""), storeErr: storeErr}
		f.export().Spec.CopyOf = "original"
		f.commit("good")
		f.setImage("needy")
		f.advance(bake)
		f.expectCount("PodDeleted", 0)
		f.setImage("plain")
		f.advance(bake)
		got := isReady(f.objects["Pod/web-2"].(*corev1.Pod))
		want := storeErr != errNotAllowed
		f.require(got == want, fmt.Sprintf("with the error %v, the pod is ready: %t, want %t", storeErr, got, want))
	}
}

func TestExportThatMayNotRestartDeletesNoPod(t *testing.T) {
	for name, forbid := range map[string]func(*copyFixture){
		"paused":      func(f *copyFixture) { f.export().Spec.ReconcilePolicy = v1.ReconcilePaused },
		"no restarts": func(f *copyFixture) { f.controller.mayRestart = false },
	} {
		t.Run(name, func(t *testing.T) {
			f := &copyFixture{fixture: newFixture(t, "StatefulSet", "")}
			f.export().Spec.CopyOf = "original"
			f.commit("good")
			f.setImage("needy")
			f.advance(bake)
			forbid(f)
			f.setImage("plain")
			f.advance(bake)
			f.expectCount("PodDeleted", 0)
		})
	}
}

func TestNewTemplateNamesRunningPodOfStatefulSet(t *testing.T) {
	for _, storeErr := range []error{nil, errStoreDown} {
		f := &copyFixture{fixture: newFixture(t, "StatefulSet", ""), storeErr: storeErr}
		f.export().Spec.CopyOf = "original"
		f.commit("good")
		f.advance(tick)
		f.revoked = "good"
		f.setImage("next")
		f.advance(10 * bake)
		f.expectCount("PodDeleted", 0)
		conditions := fmt.Sprint(f.export().Status.Conditions)
		f.require(strings.Contains(conditions, " delete pod web-0`"), "want the command that deletes the pod in "+conditions)
		advice := f.export().Status.Advice.StuckPod
		f.require(strings.Contains(advice, " delete pod web-0`"), "want that command in status.advice too, got "+advice)
	}
}
