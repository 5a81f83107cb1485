package backup

import (
	"bytes"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestABackupKeepsReleasesWithoutKeysOrHistory(t *testing.T) {
	state := config.NewState()
	for i, command := range []interface{ Encode() ([]byte, error) }{
		&config.FirstLevel{Level: config.ReleaseLevel}, &config.Put{Namespace: "pay", Key: "k", Value: []byte("released")},
		&config.MakeRelease{Namespace: "pay", Name: "v1"}, &config.Delete{Namespace: "pay", Key: "k"}, &config.Recover{TimeMicros: 1},
	} {
		must(0, state.Apply(uint64(i+1), config.Stamp{TimeMillis: 7}, config.Origin{}, must(command.Encode())).Err())
	}
	var file bytes.Buffer
	snapshot := state.Snapshot()
	must(0, Write(&file, Header{Revision: snapshot.View().Revision, FeatureLevel: config.ReleaseLevel}, snapshot))
	restored := must(must(NewReader(&file)).Load(config.FeatureLevel))
	must(0, restored.Reopen(1))
	view := must(restored.View().AtRelease("pay", "v1"))
	if got := view.Get("pay", "k"); string(got.Value) != "released" || view.Pinned().TimeMillis != 7 || view.LiveBytes != snapshot.View().LiveBytes {
		t.Errorf("release %+v has %+v", view.Pinned(), got)
	}
	skipped := must((&config.MakeRelease{Namespace: "pay", Name: "v2", Revision: restored.View().Revision - 1}).Encode())
	if got := restored.Apply(view.Index+1, config.Stamp{}, config.Origin{}, skipped); got.Outcome != config.OutcomePruned {
		t.Errorf("a release of a revision that the restore skipped: %+v", got)
	}
}
