package configexport

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// world models a prefix, a ConfigMap and one workload.
type world struct {
	observed
	t    *testing.T
	seed uint64
	// stamp is the workload's annotation, and running what its pods have read.
	stamp   string
	running files
	// exported is the last content that the operator wrote. owed is set from its change to the restart.
	exported files
	owed     bool
	restarts int
}

func (w *world) require(ok bool, rule string) {
	w.t.Helper()
	if !ok {
		w.t.Fatalf("seed %d: %s", w.seed, rule)
	}
}

func (w *world) store(f files) {
	w.stable.content = content{files: f, keyCounts: []int{len(f)}, revision: w.stable.content.revision + 1}
}

// reconcile runs only the first steps of its three steps, as if the operator crashed.
func (w *world) reconcile(steps int) delivery {
	d := decideAlone(&w.observed).delivery
	_, nested := w.stable.content.files["a/b"]
	if w.stable.failure.Reason != "" || len(w.stable.content.files) == 0 || nested ||
		(w.object != nil && w.object.GetLabels()[v1.LabelAdopt] == "") {
		w.require(d.object == nil && d.toRestart == nil && d.ready.Reason != v1.ReasonSynced,
			"a bad read or a foreign ConfigMap changes nothing")
	}
	if d.object != nil {
		w.owed = w.owed || (w.exported != nil && !maps.Equal(w.exported, w.stable.content.files))
		w.object, w.exported = d.object, w.stable.content.files
	}
	if steps > 1 && len(d.toRestart) > 0 {
		w.require(w.mayRestart, "restarts need the chart's consent")
		if next := stamp.Value(w.export, &w.export.Status); next != w.stamp {
			w.require(w.owed, "one change restarts once, and equal bytes never")
			w.stamp, w.running, w.owed, w.restarts = next, filesOf(w.object), false, w.restarts+1
			w.require(maps.Equal(w.running, w.stable.content.files), "restarted pods read the new content")
		}
		d.status.RestartedTime = &metav1.Time{Time: w.now}
	}
	if steps > 2 {
		w.export.Status = d.status
	}
	return d
}

func (w *world) disturb(r *rand.Rand) {
	switch r.IntN(12) {
	case 0, 1:
		w.store([]files{{}, {"a": "1"}, {"a": "2"}, {"a": "1", "b": "\xff"}, {"a/b": "1"}}[r.IntN(5)])
	case 2:
		w.stable.failure = []configsync.ConditionReason{{}, {}, {Reason: v1.ReasonStoreUnavailable}}[r.IntN(3)]
	case 3:
		w.object = []client.Object{nil, nil, w.target().newObject()}[r.IntN(3)]
	case 4:
		switch object := w.object.(type) {
		case *corev1.ConfigMap:
			object.Data = map[string]string{"a": "manual"}
		case *corev1.Secret:
			object.Data = map[string][]byte{"a": []byte("manual")}
		}
	case 5:
		w.now, w.mayRestart = w.now.Add(7*time.Second), r.IntN(4) > 0
	default:
		w.reconcile(1 + r.IntN(4))
	}
}

func TestRandomEditsFailuresAndCrashes(t *testing.T) {
	restarts := 0
	seeds := tier.ShortSize[uint64](300, 2000)
	for seed := range seeds {
		w := &world{
			t:       t,
			seed:    seed,
			running: files{"a": "1"},
			observed: observed{period: 10 * time.Second, export: &v1.ConfigExport{
				ObjectMeta: metav1.ObjectMeta{Name: "app", UID: "1"},
				Spec:       v1.ConfigExportSpec{Restart: []v1.Workload{{Kind: "Deployment", Name: "app"}}},
			}},
		}
		if seed >= seeds/2 {
			w.export.Spec.Target, w.digestKey, w.sensitive = v1.TargetSecret, []byte("key"), []string{"pay/"}
		}
		w.store(w.running)
		w.reconcile(3)
		r := rand.New(rand.NewPCG(seed, 0))
		for range 100 {
			w.disturb(r)
		}
		w.store(files{"a": "2"})
		w.stable.failure, w.object, w.mayRestart, w.now = configsync.ConditionReason{}, nil, true, w.now.Add(time.Minute)
		w.reconcile(3)
		w.reconcile(3)
		w.require(maps.Equal(w.running, w.stable.content.files), "the workload ends with the stored content")
		w.store(files{"a": "2"})
		before := w.export.Status
		d := w.reconcile(3)
		w.require(d.object == nil && d.toRestart == nil && reflect.DeepEqual(d.status, before) &&
			d.ready.Reason == v1.ReasonSynced, "nothing is written at rest")
		restarts += w.restarts
	}
	if restarts < int(seeds)*6/5 {
		t.Errorf("the walks made only %d restarts", restarts)
	}
}
