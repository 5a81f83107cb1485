package configsync

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/syncwave"
)

func TestIsInLaterWaveReadsCachedAnnotations(t *testing.T) {
	for _, c := range []struct {
		annotations map[string]string
		want        bool
	}{
		{nil, false},
		{map[string]string{syncwave.Annotation: "1"}, true},
		{map[string]string{syncwave.HelmAnnotation: "1"}, true},
		{map[string]string{syncwave.HelmAnnotation: "-1"}, false},
		{map[string]string{syncwave.HelmAnnotation: "1", syncwave.Annotation: "0"}, false},
	} {
		export := &v1.ConfigExport{}
		export.Annotations = c.annotations
		DropValues(export)
		if got := IsInLaterWave(export, &v1.ConfigSet{}); got != c.want {
			t.Errorf("IsInLaterWave(%v) = %t, want %t", c.annotations, got, c.want)
		}
	}
}

func TestIsInLaterWaveOfEnvironment(t *testing.T) {
	set := &v1.ConfigSet{}
	set.Name, set.UID = "web", "1"
	set.Annotations = map[string]string{syncwave.Annotation: "-1"}
	export := &v1.ConfigExport{}
	if !IsInLaterWave(export, set) {
		t.Error("IsInLaterWave of a hand-written export = false, want true")
	}
	owner := metav1.NewControllerRef(set, v1.GroupVersion.WithKind(v1.KindConfigSet))
	export.OwnerReferences = []metav1.OwnerReference{*owner}
	if IsInLaterWave(export, set) {
		t.Error("IsInLaterWave of an environment's export = true, want false")
	}
}
