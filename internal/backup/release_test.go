package backup

import (
	"bytes"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestABackupKeepsReleasesWithoutKeysOrHistory(t *testing.T) {
	state := config.NewState()
	for i, command := range []interface{ Encode() ([]byte, error) }{
		&config.FirstLevel{Level: feature.ReleaseLevel}, &config.Put{Namespace: "pay", Key: "k", Value: []byte("released")},
		&config.MakeRelease{Namespace: "pay", Name: "v1"}, &config.Delete{Namespace: "pay", Key: "k"},
		&config.Recover{TimeMicros: 1},
	} {
		must(0, state.Apply(uint64(i+1), config.Stamp{TimeMillis: 7}, config.Origin{}, must(command.Encode())).Err())
	}
	var file bytes.Buffer
	snapshot := state.Snapshot()
	must(0, Write(&file, Header{Revision: snapshot.View().Revision, FeatureLevel: feature.ReleaseLevel}, snapshot))
	restored := must(must(NewReader(&file)).Load(config.FeatureLevel))
	must(0, restored.Reopen(1))
	view := must(restored.View().AtRelease("pay", "v1"))
	if got := view.Get("pay", "k"); string(got.Value) != "released" || view.Pinned().TimeMillis != 7 ||
		view.LiveBytes != snapshot.View().LiveBytes {
		t.Errorf("release %+v has %+v", view.Pinned(), got)
	}
	skipped := must((&config.MakeRelease{Namespace: "pay", Name: "v2", Revision: restored.View().Revision - 1}).Encode())
	if got := restored.Apply(view.Index+1, config.Stamp{}, config.Origin{}, skipped); got.Outcome != config.OutcomePruned {
		t.Errorf("a release of a revision that the restore skipped: %+v", got)
	}
}

func TestABackupKeepsARunningRollout(t *testing.T) {
	state := config.NewState()
	channel := &config.Channel{Policy: config.DefaultChannelPolicy(""), Rollout: config.Rollout{
		State: config.RolloutRunning, Release: config.ReleaseRef{Name: "v1", CreateRevision: 2},
		Step: 2, First: "pod-1", Cut: 77, Expected: 3,
	}}
	for i, command := range []interface{ Encode() ([]byte, error) }{
		&config.FirstLevel{Level: feature.ChannelLevel}, &config.Put{Namespace: "pay", Key: "k"},
		&config.MakeRelease{Namespace: "pay", Name: "v1"},
		&config.SetChannel{Namespace: "pay", Name: "live", Channel: channel},
	} {
		must(0, state.Apply(uint64(i+1), config.Stamp{TimeMillis: 7}, config.Origin{}, must(command.Encode())).Err())
	}
	var file bytes.Buffer
	snapshot := state.Snapshot()
	must(0, Write(&file, Header{Revision: snapshot.View().Revision, FeatureLevel: feature.ChannelLevel}, snapshot))
	restored := must(must(NewReader(&file)).Load(config.FeatureLevel))
	must(0, restored.Reopen(1))
	want := channel.Rollout
	want.Start, want.StartMillis = 3, 7
	if got := restored.View().Channel("pay", "live"); got == nil || got.Rollout != want {
		t.Errorf("got %+v, want the rollout %+v", got, want)
	}
}
