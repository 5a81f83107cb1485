package configsync

import (
	"testing"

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
