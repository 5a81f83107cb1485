package configset

import (
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestSyncedNamesInvalidJSON(t *testing.T) {
	set := new(v1.ConfigSet)
	set.Spec.Prefix, set.Status.ClusterID = "app/", "id"
	set.Spec.Data = map[string]string{
		"a.json":    `{"size": 8,}`,
		"b.json":    "{",
		"good.json": "{}",
		"bom.json":  "\ufeff{}",
		"text":      "{",
		"raw.json":  "{",
	}
	set.Spec.MediaTypes = map[string]string{"raw.json": "text/plain"}
	o := newObserved(set)
	o.clusterID = "id"
	d := decide(o)
	const want = `["app/a.json" "app/b.json"] hold invalid JSON, so exports that parse them may fail. Format Files without overlays copies them`
	if d.ready.Reason != v1.ReasonSynced || !strings.Contains(d.ready.Message, want) ||
		len(d.txn.Then) != len(set.Spec.Data) {
		t.Errorf("got %#v and %d writes, want Synced with %s and all keys written", d.ready, len(d.txn.Then), want)
	}
}
