package stamp

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestAStampKeepsItsReleasedForm(t *testing.T) {
	export := new(v1.ConfigExport)
	export.Name, export.UID = "web", "6ba7b810-9dad-11d1-80b4-00c04fd430c8"
	export.Status.Changes, export.Status.Digest = 3, "9f86d081884c7d659a2feaa0c55ad015"
	if key, value := Key(export), Value(export, &export.Status); key != "export.conclave.dev/web" || value != "3-9f86d081884c7d65-6ba7b810" {
		t.Errorf("got %s: %s", key, value)
	}
	for _, c := range []struct {
		name, key, value string
		exists, current  bool
	}{
		{"the last restart", Key(export), "3-9f86d081884c7d65-6ba7b810", true, true},
		{"an earlier restart for the same content", Key(export), "1-9f86d081884c7d65-00000000", true, true},
		{"other content", Key(export), "2-60303ae22b998861-6ba7b810", true, false},
		{"another export", "export.conclave.dev/api", "3-9f86d081884c7d65-6ba7b810", false, false},
	} {
		template := new(corev1.PodTemplateSpec)
		template.Annotations = map[string]string{c.key: c.value}
		if exists, current := Exists(export, template), IsCurrent(export, template); exists != c.exists || current != c.current {
			t.Errorf("%s: exists is %t, and current is %t", c.name, exists, current)
		}
	}
}
