package configset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var prefixes = []string{"a/", "a/b/", "ab/"}

// world models one store namespace and three ConfigSets.
type world struct {
	*rand.Rand
	t        *testing.T
	seed     uint64
	revision uint64
	keys     map[string]store.Entry
	sets     [3]v1.ConfigSet
	deletes  int
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, keys: map[string]store.Entry{}}
	for i := range w.sets {
		w.create(i)
	}
	return w
}

func (w *world) require(ok bool, rule string) {
	w.t.Helper()
	if !ok {
		w.t.Fatalf("seed %d: %s", w.seed, rule)
	}
}

func (w *world) digit() string { return fmt.Sprint(w.IntN(3)) }

func (w *world) create(i int) {
	w.sets[i] = v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{UID: types.UID(fmt.Sprint(w.Uint64()))}, Spec: v1.ConfigSetSpec{
		Prefix: prefixes[w.IntN(3)], Data: map[string]string{w.digit(): w.digit(), w.digit(): w.digit()},
		Retention: v1.KeyRetention{WhenDeleted: []v1.RetentionPolicy{v1.RetentionRetain, v1.RetentionDelete}[w.IntN(2)]},
	}}
}

func (w *world) put(key, value, mediaType string) {
	w.revision++
	w.keys[key] = store.Entry{Key: key, Value: []byte(value), Type: mediaType, Revision: w.revision}
}

func (w *world) under(prefix string) map[string]string {
	found := map[string]string{}
	for key, entry := range w.keys {
		if name, ok := strings.CutPrefix(key, prefix); ok {
			found[name] = string(entry.Value)
		}
	}
	return found
}

// reconcile reads, lets another writer interfere if race is set, and applies the decision.
func (w *world) reconcile(i int, failure string, race bool) decision {
	set := &w.sets[i]
	o := newObserved(set)
	o.allSets, o.clusterID, o.storeFailure = w.sets[:], "id", configsync.ConditionReason{Reason: failure}
	for _, name := range slices.Sorted(maps.Keys(w.under(set.Spec.Prefix))) {
		if o.addEntry(new(w.keys[set.Spec.Prefix+name])); o.exceedsOneTxn() || failure != "" {
			break
		}
	}
	d, read := decide(o), w.revision
	if set.Status.ClusterID == "" && d.ownedClusterID != "" {
		for name := range w.under(set.Spec.Prefix) {
			w.require(set.Spec.Data[name] != "", "undeclared keys prevent ownership")
		}
	}
	w.require(failure != v1.ReasonForbidden || (d.ownedClusterID == "" && !d.needsFinalizer),
		"a refused set blocks nothing")
	w.require(len(d.txn.If) <= maxOperations && len(d.txn.Then) <= maxOperations, "a transaction fits")
	if race {
		w.put(set.Spec.Prefix+w.digit(), "race", "")
	}
	if slices.ContainsFunc(d.txn.If, func(c store.Condition) bool { return w.keys[c.Key].Revision != c.Revision }) {
		return d
	}
	for _, operation := range d.txn.Then {
		w.require(failure == "" && w.keys[operation.Key].Revision <= read, "only what was read is changed")
		w.apply(set, operation)
	}
	if !race && d.ready.Reason == v1.ReasonSynced && set.DeletionTimestamp == nil {
		w.require(maps.Equal(w.under(set.Spec.Prefix), set.Spec.Data), "one transaction makes the prefix equal to the spec")
	}
	if set.Status.ClusterID, set.Finalizers = d.ownedClusterID, nil; d.needsFinalizer {
		set.Finalizers = []string{v1.FinalizerKeys}
	}
	return d
}

func (w *world) apply(set *v1.ConfigSet, operation store.Operation) {
	name, inside := strings.CutPrefix(operation.Key, set.Spec.Prefix)
	w.require(inside && set.Status.ClusterID != "" && set.Spec.ReconcilePolicy != v1.ReconcilePaused,
		"only a managed owner writes, in its prefix")
	for _, other := range &w.sets {
		w.require(other.UID == set.UID || other.Status.ClusterID == "" ||
			!strings.HasPrefix(operation.Key, other.Spec.Prefix), "a key has one owner")
	}
	if operation.Op == store.OpPut {
		w.put(operation.Key, string(operation.Value), operation.Type)
		return
	}
	w.require(set.Spec.Data[name] == "" ||
		(set.DeletionTimestamp != nil && set.Spec.Retention.WhenDeleted == v1.RetentionDelete), "declared keys stay")
	delete(w.keys, operation.Key)
	w.deletes++
}

func (w *world) disturb() {
	i := w.IntN(len(w.sets))
	switch set := &w.sets[i]; w.IntN(20) {
	case 0:
		w.put(prefixes[w.IntN(3)]+w.digit(), w.digit(), "")
	case 1, 2:
		delete(w.keys, prefixes[w.IntN(3)]+w.digit())
	case 3, 4:
		set.Spec.Data = map[string]string{w.digit(): w.digit(), w.digit(): w.digit()}
	case 5:
		set.Spec.ReconcilePolicy = []v1.ReconcilePolicy{
			v1.ReconcileManaged, v1.ReconcileManaged, v1.ReconcilePaused,
		}[w.IntN(3)]
	case 6:
		set.Status = v1.ConfigSetStatus{}
	case 7:
		set.DeletionTimestamp = &metav1.Time{}
	case 8:
		set.Spec.Retention.WhenDeleted = v1.RetentionRetain
	case 9, 10:
		w.reconcile(i, []string{v1.ReasonStoreUnavailable, v1.ReasonForbidden, v1.ReasonClusterMissing}[w.IntN(3)], false)
	default:
		w.reconcile(i, "", w.IntN(8) == 0)
	}
	if isFinalized(&w.sets[i]) {
		w.create(i)
	}
}

func TestRandomEditsOnBothSides(t *testing.T) {
	deletes := 0
	seeds := tier.ShortSize[uint64](200, 1000)
	for seed := range seeds {
		w := newWorld(t, seed)
		for range 150 {
			w.disturb()
		}
		for n := range 18 {
			d := w.reconcile(n%3, "", false)
			w.require(n < 15 || (len(d.txn.Then) == 0 && d.ready.Reason != v1.ReasonSyncing), "the sets come to rest")
			if set := &w.sets[n%3]; set.DeletionTimestamp != nil {
				w.require(isFinalized(set), "a deletion ends in one pass")
				w.create(n % 3)
			}
		}
		deletes += w.deletes
	}
	if deletes < int(seeds) {
		t.Errorf("the walks made only %d deletes", deletes)
	}
}

func TestAFloodedPrefixIsCorrectedInSteps(t *testing.T) {
	w := newWorld(t, 0)
	w.reconcile(0, "", false)
	for n := range 2500 {
		w.put(fmt.Sprint(w.sets[0].Spec.Prefix, "-", n), "x", "")
	}
	for _, want := range []string{v1.ReasonSyncing, v1.ReasonSyncing, v1.ReasonSynced} {
		w.require(w.reconcile(0, "", false).ready.Reason == want, "the next step is "+want)
	}
}
