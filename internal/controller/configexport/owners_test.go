package configexport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// restore gives the export a new UID, and strips the references to the old one.
func (f *copyFixture) restore() {
	f.advance(tick)
	for _, object := range f.objects {
		if metav1.IsControlledBy(object, f.export()) {
			object.SetOwnerReferences(nil)
		}
	}
	f.recreate()
}

func TestRestoredObjectAdoptedOnlyIfHashMatches(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*copyFixture)
		want   string
	}{
		"the same export":   {func(*copyFixture) {}, v1.ReasonSynced},
		"another cluster":   {func(f *copyFixture) { f.clusterID = "c2" }, v1.ReasonConfigMapTaken},
		"another namespace": {func(f *copyFixture) { f.export().Namespace = "other" }, v1.ReasonConfigMapTaken},
		"only the label":    {func(f *copyFixture) { f.objectOf(f.export()).SetAnnotations(nil) }, v1.ReasonConfigMapTaken},
	} {
		f := newCopyFixture(t)
		createWithDelete(f.fixture)
		f.advance(tick)
		f.restore()
		c.change(f)
		f.advance(bake)
		isOwned := metav1.IsControlledBy(f.objectOf(f.export()), f.export())
		if !strings.HasPrefix(f.ready(), c.want) || isOwned != (c.want == v1.ReasonSynced) || f.count("Restarted") > 0 {
			t.Errorf("%s: got %s, owned %t, events %v; want %s and no restart", name, f.ready(), isOwned, f.events, c.want)
		}
	}
}

func TestRestoredTrialRemoved(t *testing.T) {
	f := newCopyFixture(t)
	f.start("better")
	f.advance(4 * tick)
	f.require(len(f.trials()) > 0, "want a trial")
	f.restore()
	f.advance(6 * bake)
	f.expect("better")
	f.require(len(f.trials()) == 0, fmt.Sprint("got ", f.trials(), ", want no trial"))
}

func TestRestoredFailedPodRemoved(t *testing.T) {
	f := newCopyFixture(t)
	f.rollOut("crash")
	f.require(len(all[*corev1.Pod](f.cluster)) == replicas+1, "want a kept pod")
	f.restore()
	f.advance(bake)
	f.require(len(all[*corev1.Pod](f.cluster)) == replicas, "want no kept pod")
}

func TestRefusedOwnersBlockNoContent(t *testing.T) {
	f := newCopyFixture(t)
	createWithDelete(f.fixture)
	f.export().Spec.Retention.WhenDeleted = "" // The object is now as 0.12.0 left it by default.
	f.history = nil
	admit := f.cluster.admit
	f.cluster.admit = func(old, object client.Object) error {
		if old != nil && object != nil && len(old.GetOwnerReferences()) != len(object.GetOwnerReferences()) {
			return apierrors.NewForbidden(schema.GroupResource{}, "web", errors.New("cannot set an ownerRef"))
		}
		return admit(old, object)
	}
	f.rollOut("better")
	f.expect("better")
	f.require(f.count("OwnersRefused") > 0, "want the event OwnersRefused")
}

func TestRetainedObjectNeedsLabel(t *testing.T) {
	f := newCopyFixture(t)
	f.advance(tick)
	retain(f.fixture)
	f.advance(tick)
	delete(f.objectOf(f.export()).GetLabels(), v1.LabelAdopt)
	f.advance(tick)
	f.require(strings.HasPrefix(f.ready(), v1.ReasonConfigMapTaken), "want the consent ended")
}

func TestCopyOwnedByWorkloads(t *testing.T) {
	f := newCopyFixture(t)
	refersTo := func(r metav1.OwnerReference, owner client.Object) bool {
		return r.UID == owner.GetUID() && r.Kind == kindOf(owner)
	}
	expectOwners := func(want ...client.Object) {
		t.Helper()
		f.advance(tick)
		got := f.objectOf(f.export()).GetOwnerReferences()
		if !slices.EqualFunc(got, want, refersTo) {
			t.Fatalf("got the owners %v, want %v", got, want)
		}
	}
	deployment := f.deployment()
	f.install(noKeys, "good")
	delete(f.objects, f.workload)
	f.export().Spec.Retention.OwnedByWorkloads = true
	expectOwners(f.export())
	f.add(deployment)
	expectOwners(deployment, f.export()) // The export keeps the copy while its only workload is renamed.
	f.objectOf(f.export()).SetOwnerReferences(nil)
	expectOwners(deployment, f.export())
	f.require(metav1.GetControllerOf(f.objectOf(f.export())) == nil, "want no controller, so that a new export adopts it")
}

func TestCopiesInheritLabels(t *testing.T) {
	f := newCopyFixture(t)
	f.install(noKeys, "good")
	f.export().Labels = map[string]string{"cost": "7", instanceLabel: "app", "kustomize.toolkit.fluxcd.io/name": "app"}
	f.advance(bake)
	f.start("better")
	f.advance(4 * tick)
	var trialName string
	for _, set := range all[*appsv1.ReplicaSet](f.cluster) {
		if onTrial(set) {
			trialName = set.Name
		}
	}
	previousName := (&observed{export: f.export()}).previousName()
	for name, want := range map[string]string{
		"web":        "conclave.dev/adopt=web,conclave.dev/export=web,cost=7,team=shop",
		trialName:    "app.kubernetes.io/instance=app,conclave.dev/trial=web,cost=7,team=shop",
		previousName: "app.kubernetes.io/instance=app,conclave.dev/previous=web,cost=7,team=shop",
	} {
		if got := labels.Set(f.objects["ConfigMap/"+name].GetLabels()).String(); got != want {
			t.Errorf("ConfigMap %s has the labels %s, want %s", name, got, want)
		}
	}
}

func TestCopiesAttractNoOtherWriter(t *testing.T) {
	for _, label := range []string{
		"config.openshift.io/inject-trusted-cabundle", "trust.cert-manager.io/bundle", "generate.kyverno.io/policy-name",
	} {
		f := newCopyFixture(t)
		f.commit("better")
		original := f.objects["ConfigMap/original"]
		original.GetLabels()[label] = "true"
		original.SetAnnotations(map[string]string{"service.beta.openshift.io/inject-cabundle": "true"})
		admit := f.cluster.admit
		written := 0
		f.cluster.admit = func(old, object client.Object) error {
			if object != nil && filesOf(object)["mode"] == "better" {
				written++
				metadata := fmt.Sprint(object.GetLabels(), object.GetAnnotations())
				attracts := strings.Contains(metadata, label) || strings.Contains(metadata, "inject-cabundle")
				f.require(!attracts, fmt.Sprintf("ConfigMap %s has %s, want neither %s nor the original's annotation",
					object.GetName(), metadata, label))
			}
			return admit(old, object)
		}
		f.start("better")
		f.advance(6 * bake)
		f.require(written == 2, fmt.Sprintf("got %d writes of the change, want the trial's copy and the export's", written))
	}
}
