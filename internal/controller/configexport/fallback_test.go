package configexport

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// An upgraded operator adds its digest to the ConfigMaps of 0.12.0. Changed data would wake whatever watches them.
func TestFallbackChangesOnlyWithItsDocument(t *testing.T) {
	fallback := func(document string, revision uint64) files {
		encoded, err := (&store.Copy{Revision: revision, Document: []byte(document)}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		return files{v1.FallbackKey: string(encoded)}
	}
	written := fallback("pool: 8", 1)
	for name, c := range map[string]struct{ read, want files }{
		"a later read":   {fallback("pool: 8", 2), written},
		"a new document": {fallback("pool: 9", 2), fallback("pool: 9", 2)},
	} {
		o := given{}.observed()
		o.object = o.desiredObject(written, "")
		object := o.desiredObject(c.read, c.read.digest())
		if got, want := filesOf(object)[v1.FallbackKey], c.want[v1.FallbackKey]; got != want {
			t.Errorf("after %s, the fallback is %q, want %q", name, got, want)
		}
		if got, want := object.GetAnnotations()[v1.AnnotationDigest], c.want.digest(); got != want {
			t.Errorf("after %s, the digest is %q, want %q", name, got, want)
		}
	}
}
