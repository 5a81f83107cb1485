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
	if key, value := Key(export), Value(export, &export.Status); key != "export.conclave.dev/web" ||
		value != "3-9f86d081884c7d65-6ba7b810" {
		t.Errorf("got %s: %s", key, value)
	}
	const current, older = "3-9f86d081884c7d65-6ba7b810", "2-60303ae22b998861-6ba7b810"
	for _, c := range []struct {
		name, own, inTemplate string
		want                  State
	}{
		{"the last restart", current, current, Current},
		{"a restart by 0.5.0", "", current, Current},
		{"an earlier export's restart for the same content", "", "1-9f86d081884c7d65-00000000", Current},
		{"an undo to an earlier restart for the same content", "", "1-9f86d081884c7d65-6ba7b810", Undone},
		{"an apply of empty annotations", current, "", Dropped},
		{"an undo", older, older, Undone},
		{"an undo of the first restart", "", "", Undone},
		{"an undo to a template whose stamp was dropped", older, "", Undone},
		{"an undo of the template alone", current, older, Undone},
	} {
		template := new(corev1.PodTemplateSpec)
		template.Annotations = map[string]string{Key(export): c.inTemplate, "export.conclave.dev/api": current}
		if got := StateOf(export, map[string]string{Key(export): c.own}, template); got != c.want {
			t.Errorf("%s: StateOf = %d, want %d", c.name, got, c.want)
		}
		if got, want := Exists(export, template), c.inTemplate != ""; got != want {
			t.Errorf("%s: Exists = %t, want %t", c.name, got, want)
		}
	}
}
