package configexport

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestSyncedNamesEmptyLayersOfChannel(t *testing.T) {
	export := new(v1.ConfigExport)
	export.Name = "app"
	for want, keys := range map[string][]int{
		`ConfigMap app is current.`:                                      {1, 1, 1},
		`ConfigMap app is current. The overlays ["prod/"] have no keys.`: {1, 0, 1},
	} {
		d := decideAlone(&observed{
			export: export, stable: readResult{content: content{files: files{"a": "b"}, keyCounts: keys,
				channelLayers: []string{"base/", "prod/", "eu/"}}},
		}).
			delivery
		if d.ready.Reason != v1.ReasonSynced || d.ready.Message != want {
			t.Errorf("keys %v: got %#v, want Synced with %q", keys, d.ready, want)
		}
	}
}

func TestAnEmptiedFileIsNotExportedAsNoVariables(t *testing.T) {
	export := new(v1.ConfigExport)
	export.Spec.Format, export.Spec.Source.Keys = v1.ExportEnv, []string{"a.yaml"}
	d := decideAlone(&observed{
		export: export,
		stable: readResult{content: content{files: files{}, keyCounts: []int{1}, sources: []string{"a.yaml"}}},
	}).delivery
	if d.ready.Reason != v1.ReasonSourceEmpty {
		t.Errorf("got %#v, want SourceEmpty", d.ready)
	}
}

func TestResumeRestartsPodsThatMayRunManualChanges(t *testing.T) {
	app := v1.Workload{Kind: "Deployment", Name: "app"}
	o := &observed{
		mayRestart: true,
		stable:     readResult{content: content{files: files{"a": "stored"}, keyCounts: []int{1}}},
		export: &v1.ConfigExport{
			ObjectMeta: metav1.ObjectMeta{Name: "app", UID: "1"}, Spec: v1.ConfigExportSpec{Restart: []v1.Workload{app}},
		},
	}
	d := decideAlone(o).delivery
	o.object, o.export.Status = d.object, d.status
	o.workloads = map[v1.Workload]workload{app: {digest: digestLabel(&d.status)}}
	o.export.Spec.ReconcilePolicy, o.object.(*corev1.ConfigMap).Data["a"] = v1.ReconcilePaused, "manual"
	if d = decideAlone(o).delivery; d.ready.Reason != v1.ReasonSyncPaused ||
		d.object != nil || d.toRestart != nil || d.toLabel != nil {
		t.Fatalf("paused: got %+v", d)
	}
	o.export.Spec.ReconcilePolicy, o.export.Status = v1.ReconcileManaged, d.status
	if d = decideAlone(o).delivery; d.object.(*corev1.ConfigMap).Data["a"] != "stored" ||
		len(d.status.PendingRestarts) != 1 {
		t.Errorf("resumed: got %+v", d)
	}
}

func TestASecretsDigestIsKeyedAndOutlivesItsKey(t *testing.T) {
	app := v1.Workload{Kind: "Deployment", Name: "app"}
	o := &observed{
		mayRestart: true,
		digestKey:  []byte("one"),
		stable:     readResult{content: content{files: files{"a": "stored"}, keyCounts: []int{1}}},
		export: &v1.ConfigExport{
			ObjectMeta: metav1.ObjectMeta{Name: "app", UID: "1"},
			Spec: v1.ConfigExportSpec{
				Restart:        []v1.Workload{app},
				ExportSettings: v1.ExportSettings{Target: v1.TargetSecret},
			},
		},
	}
	first := decideAlone(o).delivery
	o.digestKey = []byte("two")
	if plain, other := o.stable.content.files.digest(), decideAlone(o).
		delivery.status.Digest; !isDigest(first.status.Digest) ||
		first.status.Digest[keyIDLength:] == plain[keyIDLength:] || first.status.Digest[keyIDLength:] == other[keyIDLength:] {
		t.Fatalf("the digests are %s and %s, and %s without a key", first.status.Digest, other, plain)
	}
	o.object, o.export.Status = first.object, first.status
	o.workloads = map[v1.Workload]workload{app: {digest: digestLabel(&first.status)}}
	if d := decideAlone(o).delivery; d.object != nil || d.ready.Reason != v1.ReasonSynced ||
		d.status.Digest != first.status.Digest || d.toRestart != nil {
		t.Errorf("another key: got %+v", d)
	}
	o.stable.content.files = files{"a": "changed"}
	if d := decideAlone(o).delivery; len(d.status.PendingRestarts) != 1 ||
		d.object.GetAnnotations()[v1.AnnotationDigest] != d.status.Digest {
		t.Errorf("another key and other content: got %+v", d)
	}
	o.export.Spec.ReconcilePolicy, o.digestKey = v1.ReconcilePaused, nil
	if d := decideAlone(o).delivery; d.status.Digest != first.status.Digest {
		t.Errorf("paused without a key: the digest became %s", d.status.Digest)
	}
}

func TestAChannelMayGoBackToContentWithFewerFiles(t *testing.T) {
	one := content{files: files{"a": "1"}, keyCounts: []int{1}, sources: []string{"a"}}
	two := content{files: files{"a": "1", "b": "2"}, keyCounts: []int{2}, sources: []string{"a", "b"}}
	other := content{files: files{"a": "3"}, keyCounts: []int{1}, sources: []string{"a"}}
	for _, c := range []struct {
		name, channel    string
		contents         []content
		undone, delivers bool
		want             string
	}{
		{"to its previous content", "live", []content{one, two, one}, false, true, v1.ReasonSourceEmpty},
		{"by an undo", "live", []content{two, one}, true, true, v1.ReasonSynced},
		{"not on to other content", "live", []content{one, two, other}, false, false, v1.ReasonSourceEmpty},
		{"not without a channel", "", []content{one, two, one}, false, false, v1.ReasonSourceEmpty},
	} {
		o := &observed{
			export: &v1.ConfigExport{
				Spec: v1.ConfigExportSpec{Source: v1.ExportSource{Channel: c.channel}},
			},
			stable: readResult{undone: c.undone},
		}
		var d delivery
		for _, o.stable.content = range c.contents {
			if source := &o.export.Spec.Source; len(o.stable.content.sources) > len(source.Keys) {
				source.Keys = o.stable.content.sources
			}
			d = decideAlone(o).delivery
			o.export.Status = d.status
		}
		if d.delivers != c.delivers || d.ready.Reason != c.want {
			t.Errorf("%s: got %#v and a delivery: %t, want %s and %t", c.name, d.ready, d.delivers, c.want, c.delivers)
		}
	}
}

func TestDeletedOverlayFileIsDelivered(t *testing.T) {
	o := &observed{export: new(v1.ConfigExport)}
	o.export.Spec.Source = v1.ExportSource{Prefix: "base/", Overlays: []string{"prod/"}}
	o.export.Spec.Source.Keys = []string{"a"}
	// 0.13.0 has written these fields.
	o.export.Status = v1.ConfigExportStatus{FilledOverlays: []string{"prod/"}, Sources: []string{"base/a", "prod/a"}}
	o.stable.content = content{files: files{"a": "1"}, keyCounts: []int{1, 0}, sources: []string{"base/a"}}
	if d := decideAlone(o).delivery; d.object == nil || d.ready.Reason != v1.ReasonSynced || d.status.Sources != nil {
		t.Errorf("got %+v, want a write, Synced and no sources", d)
	}
}

func TestASecretKeepsNoPlainDigestOfItsConfigMap(t *testing.T) {
	o := &observed{
		digestKey: []byte("key"),
		stable:    readResult{content: content{files: files{"a": "1"}, keyCounts: []int{1}}},
		export:    new(v1.ConfigExport),
	}
	o.export.Spec.Source.Channel = "live"
	o.export.Status = decideAlone(o).delivery.status
	o.export.Spec.Target = v1.TargetSecret
	if status := decideAlone(o).delivery.status; status.PreviousDigest != "" {
		t.Errorf("PreviousDigest = %s, want none", status.PreviousDigest)
	}
}
