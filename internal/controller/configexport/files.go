package configexport

import (
	"maps"
	"slices"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// files maps the keys of a ConfigMap or Secret to text or binary values.
type files map[string]string

// filesOf returns the data of a ConfigMap or Secret. The result is empty if object is nil.
func filesOf(object client.Object) files {
	all := files{}
	var binary map[string][]byte
	switch object := object.(type) {
	case *corev1.ConfigMap:
		maps.Copy(all, object.Data)
		binary = object.BinaryData
	case *corev1.Secret:
		binary = object.Data
	}
	for name, value := range binary {
		all[name] = string(value)
	}
	return all
}

// fill replaces the data of a ConfigMap or Secret.
func (f files) fill(object client.Object, immutable bool) {
	switch object := object.(type) {
	case *corev1.ConfigMap:
		object.Data, object.BinaryData = f.split()
		if immutable {
			object.Immutable = &immutable
		}
	case *corev1.Secret:
		object.Data = map[string][]byte{}
		if immutable {
			object.Immutable = &immutable
		}
		for name, value := range f {
			object.Data[name] = []byte(value)
		}
	}
}

// split separates the UTF-8 values from the others, as a ConfigMap requires.
func (f files) split() (data map[string]string, binaryData map[string][]byte) {
	data = map[string]string{}
	binaryData = map[string][]byte{}
	for name, value := range f {
		if utf8.ValidString(value) {
			data[name] = value
		} else {
			binaryData[name] = []byte(value)
		}
	}
	return data, binaryData
}

// digest returns a SHA-256 hash of the names and values. It ignores the parts of an agent's fallback file that
// differ between reads of the same document.
func (f files) digest() string {
	fallback, hasFallback := f[v1.FallbackKey]
	if !hasFallback {
		return exportmeta.Digest(f)
	}
	reduced := maps.Clone(f)
	reduced[v1.FallbackKey] = sourcesAndDocument(fallback)
	return exportmeta.Digest(reduced)
}

// check returns why a ConfigMap or Secret can't hold the files, or the zero value.
func (f files) check(kind v1.ExportTarget) configsync.ConditionReason {
	size := 0
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if len(validation.IsConfigMapKey(name)) > 0 {
			return configsync.Reasonf(v1.ReasonRenderFailed, "%q is not a %s key, which has up to 253 letters, digits, -, _ and dots. "+
				"Rename the key, or use a format such as JSON.", name, kind)
		}
		size += len(name) + len(f[name])
	}
	if size > v1.MaxConfigBytes {
		return configsync.TooLarge()
	}
	return configsync.ConditionReason{}
}
