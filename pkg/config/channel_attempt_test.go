package config_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestAnAttemptNeedsLevel7AndSurvivesASnapshot(t *testing.T) {
	edits := map[string]func(*config.Channel){
		"an awaited document": func(c *config.Channel) {
			c.Fleet.Documents = []config.RolloutDocument{{ID: 5, Awaited: true}}
		},
		"every field": func(c *config.Channel) {
			c.Attempt = config.Attempt{
				Retry: config.RetryScheduled, ScheduledRetries: 2, Accepted: true, Reverts: true, Shared: true,
				Cause: config.CauseNeverWorked, Failed: config.FailedDocument{ID: 5, Name: "a/", InTrial: true},
			}
		},
	}
	for name, edit := range edits {
		t.Run(name, func(t *testing.T) {
			for level, want := range map[uint64]error{feature.FleetLevel: config.ErrFeatureLevel, feature.RetryLevel: nil} {
				store, fake := newStoreAt(t, level, config.StoreOptions{})
				fake.Apply(put("a/k", "1"), makeRelease("v1", "a/", 0),
					put("a/k", "2"), makeRelease("v2", "a/", 0))
				fake.Apply(rollingChannel(store.Current()))
				change := changeChannel(store, edit)
				fails(t, want)(store.SetChannel(t.Context(), change))
				if want != nil {
					disguised := encode(t, &change)
					disguised[1] = 2
					fake.State.Apply(fake.Index+1, config.Stamp{}, config.Origin{}, disguised)
					if store.Current().Channel("pay", "live").Revision != change.IfRevision {
						t.Error("a command of level 6 set a field of level 7")
					}
					continue
				}
				restored := config.NewState()
				if err := restored.Restore(bytes.NewReader(snapshot(t, fake.State))); err != nil {
					t.Fatal(err)
				}
				change.Channel.Revision = store.Revision()
				if got := restored.View().Channel("pay", "live"); !reflect.DeepEqual(got, change.Channel) {
					t.Errorf("restored %+v, want %+v", got, change.Channel)
				}
			}
		})
	}
}
