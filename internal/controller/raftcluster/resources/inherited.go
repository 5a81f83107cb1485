package resources

import (
	"encoding/json"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// annotationInherited records spec.inheritedMetadata as JSON on the objects that server-side apply
// doesn't manage: PVCs, Secrets and copies of the CA. It shows which keys the operator may remove later.
const annotationInherited = "conclave.dev/inherited-metadata"

// Inherit gives an object the wanted labels and annotations, and removes those that it inherited earlier.
func Inherit(object metav1.Object, wanted v1.InheritedMetadata) {
	previous := inheritedBy(object)
	labels := merged(withoutKeys(object.GetLabels(), previous.Labels), wanted.Labels)
	annotations := merged(withoutKeys(object.GetAnnotations(), previous.Annotations), wanted.Annotations)
	delete(annotations, annotationInherited)
	if len(wanted.Labels) > 0 || len(wanted.Annotations) > 0 {
		record, err := json.Marshal(wanted)
		if err != nil {
			panic(fmt.Sprintf("resources: maps of strings can't be written as JSON: %v", err))
		}
		annotations = merged(annotations, map[string]string{annotationInherited: string(record)})
	}
	object.SetLabels(labels)
	object.SetAnnotations(annotations)
}

// HasInherited reports whether the last call of Inherit gave an object the wanted metadata.
func HasInherited(object metav1.Object, wanted v1.InheritedMetadata) bool {
	recorded := inheritedBy(object)
	return maps.Equal(recorded.Labels, wanted.Labels) && maps.Equal(recorded.Annotations, wanted.Annotations)
}

// inheritedBy returns the metadata that Inherit recorded on an object. An invalid record counts as empty.
func inheritedBy(object metav1.Object) v1.InheritedMetadata {
	var recorded v1.InheritedMetadata
	if err := json.Unmarshal([]byte(object.GetAnnotations()[annotationInherited]), &recorded); err != nil {
		return v1.InheritedMetadata{}
	}
	return recorded
}

func withoutKeys(entries, unwanted map[string]string) map[string]string {
	remaining := maps.Clone(entries)
	for key := range unwanted {
		delete(remaining, key)
	}
	return remaining
}
