package plan

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// useKey makes all members report that one key encrypts all their files.
func (w *world) useKey(key string) {
	for _, report := range w.Reports {
		report.Status.Encryption = &admin.Encryption{Key: key, InUse: []string{key}, Current: true}
	}
}

// askForEncryption adds the field and its Secret to a running cluster.
func (w *world) askForEncryption() {
	w.Cluster.Status = Status(w.Observed, w.plan())
	w.Cluster.Spec.Encryption, w.KeySecret =
		&v1.EncryptionSpec{SecretName: "keys"}, KeySecret{Fingerprints: []string{"old"}}
}

func TestEncryptionStartsOnlyWhenEveryPodCanStartWithTheKey(t *testing.T) {
	for message, disturb := range map[string]func(*world){
		"cfg-2 doesn't": func(w *world) { delete(w.Reports, "cfg-2") },
		"Secret keys":   func(w *world) { w.KeySecret = KeySecret{Problem: "it doesn't exist"} },
		"Paused":        func(w *world) { w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused },
	} {
		w := settledWorld(t, 3)
		w.askForEncryption()
		disturb(w)
		w.expectMessage(v1.ConditionEncryptionCurrent, message,
			`kubectl -n prod patch raftcluster cfg --type merge -p '{"spec":{"encryption":null}}'`)
		w.Cluster.Status = Status(w.Observed, w.plan())
		w.run()
		w.expectCondition(v1.ConditionEncryptionCurrent, "False", v1.ReasonEncryptionNotStarted)
		if resources.HasEncryptionKeys(w.StatefulSet()) || len(w.templates) != 1 {
			t.Errorf("%s: the pod template changed: %q", message, w.steps)
		}
		w.Cluster.Spec.Encryption = nil
		if c := meta.FindStatusCondition(Status(w.Observed, w.plan()).Conditions, v1.ConditionEncryptionCurrent); c != nil {
			t.Errorf("%s: the condition outlives the field: %v", message, c)
		}
	}
}

func TestEncryptionStartsAfterAnImageUpdate(t *testing.T) {
	w := settledWorld(t, 3)
	w.askForEncryption()
	w.Cluster.Spec.Image.Reference = oldImage
	w.expectMessage(v1.ConditionEncryptionCurrent, "Wait for MembersUpdated")
	w.run()
	if len(w.templates) != 3 || !resources.HasEncryptionKeys(w.StatefulSet()) {
		t.Errorf("got the steps %q, want one rolling update for the image, and another for the keys", w.steps)
	}
}

func TestANewClusterAndARecreatedStatefulSetGetTheKeysAtOnce(t *testing.T) {
	w := newWorld(t, 3)
	w.Cluster.Spec.Encryption, w.KeySecret =
		&v1.EncryptionSpec{SecretName: "keys"}, KeySecret{Fingerprints: []string{"old"}}
	w.Cluster.Status = Status(w.Observed, w.run())
	if len(w.templates) != 1 || !resources.HasEncryptionKeys(w.StatefulSet()) {
		t.Errorf("a new cluster had pods without keys: %q", w.steps)
	}
	delete(w.Owned, OwnedKey(w.StatefulSet(), "cfg"))
	clear(w.Reports)
	if why := w.plan().keysWithheldReason; why != "" {
		t.Errorf("the keys are withheld from encrypted volumes: %s", why)
	}
}

func TestARecoveryRestartsNoSurvivorThatHoldsTheLastCopyOfAKey(t *testing.T) {
	for _, begun := range []bool{false, true} {
		w := newWorld(t, 3)
		w.Cluster.Spec.Encryption, w.KeySecret =
			&v1.EncryptionSpec{SecretName: "keys"}, KeySecret{Fingerprints: []string{"old"}}
		w.Cluster.Status = Status(w.Observed, w.run())
		r := loseVolumes(w, nil, nil)
		r.ask("cfg-1")
		if begun {
			r.pass(neverDrop())
		}
		survivor := r.Pods["cfg-1"].UID
		r.KeySecret.Fingerprints = []string{"new"}
		var plan Plan
		for range 20 {
			r.simulate()
			r.Reports["cfg-1"].Status.Encryption = &admin.Encryption{Key: "old", InUse: []string{"old"}}
			plan = r.pass(neverDrop())
		}
		if r.Pods["cfg-1"].UID != survivor || begun != (ActiveRecovery(r.Cluster) != nil) ||
			plan.Why.Reason != v1.ReasonRecoveryBlocked || !strings.Contains(plan.Why.Message, "lacks the key old") {
			t.Fatalf("begun %v: %+v after %q", begun, plan.Why, r.steps)
		}
		r.KeySecret.Fingerprints = []string{"new", "old"}
		r.expectRecovered(r.runUntilIdle(), 3)
	}
}

func TestEncryptionCurrentSaysWhenAnOldKeyMayGo(t *testing.T) {
	const current = v1.ConditionEncryptionCurrent
	w := settledWorld(t, 3)
	w.askForEncryption()
	w.expectCondition(current, "False", v1.ReasonEncryptionPending)
	w.run()
	for name, pod := range w.Pods {
		if pod.Labels["controller-revision-hash"] != w.StatefulSet().Status.UpdateRevision {
			t.Errorf("pod %s was not replaced", name)
		}
	}
	template := w.StatefulSet().Spec.Template.Spec
	sources := template.Volumes[0].Projected.Sources
	if file := sources[len(sources)-1].Secret; file.Name != "keys" ||
		!slices.Contains(template.Containers[0].Args, "--encryption-key-file=/etc/conclave/"+file.Items[0].Path) {
		t.Errorf("the pods mount %+v and run with %v", file, template.Containers[0].Args)
	}
	w.useKey("old")
	w.expectCondition(current, "True", v1.ReasonVolumesEncrypted)

	w.KeySecret.Fingerprints = []string{"new", "old"} // The members haven't seen it yet.
	w.expectCondition(current, "False", v1.ReasonEncryptionPending)
	w.useKey("new")
	w.expectCondition(current, "True", v1.ReasonVolumesEncrypted)
	name := sortedNames(w.Reports)[2]
	last := w.Reports[name].Status.Encryption
	last.Current, last.Leftovers = false, []string{"log.damaged-1"}
	w.expectCondition(current, "False", v1.ReasonLeftoversRemain)
	last.InUse = []string{"new", "old"}
	w.expectMessage(current, name+" uses new, old")
	w.KeySecret.Fingerprints = []string{"new"}
	w.expectCondition(current, "False", v1.ReasonEncryptionKeyMissing)
	delete(w.Reports, name)
	w.expectCondition(current, "Unknown", v1.ReasonEncryptionUnknown)
}

func TestNoMemberIsRestartedWhileTheSecretLacksItsKey(t *testing.T) {
	for _, secret := range []KeySecret{{Problem: "it doesn't exist"}, {Fingerprints: []string{"new"}}} {
		w := settledWorld(t, 3)
		w.Cluster.Spec.Encryption, w.KeySecret = &v1.EncryptionSpec{SecretName: "keys"}, secret
		for range 10 {
			w.useKey("old")
			plan := w.plan()
			if _, restarts := plan.Step.(RestartPod); restarts {
				t.Fatalf("with %+v, the operator restarts a pod", secret)
			}
			if plan.Step != nil {
				w.take(plan)
			}
		}
		w.expectCondition(v1.ConditionMembersUpdated, "False", v1.ReasonRolloutBlocked)
		w.expectMessage(v1.ConditionMembersUpdated, "Secret keys")
	}
}

func TestAClusterWhoseMembersCouldNotStartAgainIsNotReadyAndAllowsNoEviction(t *testing.T) {
	for reason, secret := range map[string]KeySecret{
		v1.ReasonKeySecretUnusable:    {Problem: "it doesn't exist"},
		v1.ReasonEncryptionKeyMissing: {Fingerprints: []string{"new"}},
	} {
		w := settledWorld(t, 3)
		w.askForEncryption()
		w.run()
		w.useKey("old")
		good := w.KeySecret
		w.KeySecret = secret
		w.guard()
		w.expectCondition(v1.ConditionReady, "False", reason)
		w.expectCondition(v1.ConditionAvailable, "True", v1.ReasonLeaderHasQuorum)
		w.expectEvictable("")
		w.KeySecret = good
		w.guard()
		w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
		w.expectEvictable("cfg-0 cfg-1 cfg-2")
	}
}

func TestANewClusterNamesItsMissingKeySecret(t *testing.T) {
	for _, restores := range []bool{false, true} {
		w := newWorld(t, 3)
		if w.react = false; restores {
			w.askForRestore()
		}
		w.Cluster.Spec.Encryption, w.KeySecret =
			&v1.EncryptionSpec{SecretName: "keys"}, KeySecret{Problem: "it doesn't exist"}
		w.run()
		w.crashWithMessage("cfg-0", "Error", "node: open /etc/conclave/keys: no such file")
		ready := meta.FindStatusCondition(Status(w.Observed, w.run()).Conditions, v1.ConditionReady)
		if !strings.Contains(ready.Message, "Secret keys is unusable") || strings.Contains(ready.Message, "spec.image") {
			t.Errorf("with a restore: %v; Ready is %+v", restores, ready)
		}
	}
}
