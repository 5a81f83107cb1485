package config_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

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
			for level, want := range map[uint64]error{config.FleetLevel: config.ErrFeatureLevel, config.RetryLevel: nil} {
				store, fake := newStore(t, config.StoreOptions{})
				fake.apply(&config.FirstLevel{Level: level}, put("a/k", "1"), makeRelease("v1", "a/", 0),
					put("a/k", "2"), makeRelease("v2", "a/", 0))
				fake.apply(rollingChannel(store.Current()))
				change := changeChannel(store, edit)
				fails(t, want)(store.SetChannel(t.Context(), change))
				if want != nil {
					disguised := encode(t, &change)
					disguised[1] = 2
					fake.state.Apply(7, config.Stamp{}, config.Origin{}, disguised)
					if store.Current().Channel("pay", "live").Revision != change.IfRevision {
						t.Error("a command of level 6 set a field of level 7")
					}
					continue
				}
				restored := config.NewState()
				if err := restored.Restore(bytes.NewReader(snapshot(t, fake.state))); err != nil {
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

func TestAnInvalidAttemptIsRefused(t *testing.T) {
	longName := strings.Repeat("n", config.MaxDocumentNameBytes+1)
	for _, attempt := range []config.Attempt{
		{Retry: "often"},
		{Cause: "luck"},
		{Failed: config.FailedDocument{Name: longName}},
	} {
		change := config.SetChannel{
			Namespace: "pay",
			Name:      "live",
			Channel:   &config.Channel{Policy: config.DefaultChannelPolicy(""), Attempt: attempt},
		}
		if _, err := change.Encode(); err == nil || !strings.Contains(err.Error(), "a rollout can't have the retry") {
			t.Errorf("%+v: %v", attempt, err)
		}
	}
}
