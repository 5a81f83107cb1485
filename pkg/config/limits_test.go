package config_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestEmptyAccessDocumentsGiveWay(t *testing.T) {
	store, fake := newStoreAt(t, feature.RetentionLevel-1, config.StoreOptions{})
	enforced := &access.Document{Mode: access.Enforced}
	// The oldest document has a mode. The next two are empty, and sort last by name.
	for i := range config.MaxAccessDocuments {
		set := &config.SetAccess{Namespace: fmt.Sprint("n", 9999-i), Document: enforced}
		if i == 1 || i == 2 {
			set.Document = &access.Document{}
		}
		fake.Index++
		fake.State.Apply(fake.Index, config.Stamp{}, config.Origin{}, encode(t, set))
	}
	fake.State.Publish()
	add := func(namespace string, want error) {
		t.Helper()
		set := config.SetAccess{Namespace: namespace, Document: enforced}
		_, tryErr := store.TrySetAccess(t.Context(), set)
		_, err := store.SetAccess(t.Context(), set)
		if !errors.Is(tryErr, want) || !errors.Is(err, want) {
			t.Fatalf("SetAccess of %s: got %v, and %v from its dry run; want %v", namespace, err, tryErr, want)
		}
	}
	add("first", config.ErrAccessFull) // An old log must replay to the same state.

	raise := config.PutSettings{Settings: config.Settings{FeatureLevel: feature.RetentionLevel}}
	if _, err := store.PutSettings(t.Context(), raise); err != nil {
		t.Fatal(err)
	}
	if got, _ := store.Current().AccessUsage(); got != config.MaxAccessDocuments-2 {
		t.Errorf("AccessUsage = %d documents, want all but the two empty ones", got)
	}
	add("first", nil)
	for namespace, want := range map[string]bool{"n9999": true, "n9998": false, "n9997": true} {
		if got := store.Current().Access().Document(namespace) != nil; got != want {
			t.Errorf("%s has a document: got %t, want %t", namespace, got, want)
		}
	}
	add("second", nil)
	add("third", config.ErrAccessFull)

	restored := config.NewState()
	statetest.RestoreInto(t, restored, fake.State)
	if got, want := restored.View().AccessBytes, fake.State.View().AccessBytes; got != want {
		t.Errorf("a restored member counts %d bytes of documents, want %d", got, want)
	}
}
