package configset

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

type option func(*v1.ConfigSet)

func owning(set *v1.ConfigSet) { set.Status.ClusterID = "id" }
func paused(set *v1.ConfigSet) { set.Spec.ReconcilePolicy = v1.ReconcilePaused }

func deleted(set *v1.ConfigSet) {
	set.DeletionTimestamp, set.Finalizers = &metav1.Time{}, []string{v1.FinalizerKeys}
}

func replacing(name string) option { return func(set *v1.ConfigSet) { set.Spec.Replaces = name } }
func at(prefix string) option      { return func(set *v1.ConfigSet) { set.Spec.Prefix = prefix } }

func fromShop(set *v1.ConfigSet) { set.Namespace, set.Spec.Cluster.Namespace = "shop", "pay" }

// named returns a ConfigSet that declares app/key. Earlier names are older.
func named(name string, options ...option) v1.ConfigSet {
	set := v1.ConfigSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name, UID: types.UID(name)},
		Spec: v1.ConfigSetSpec{
			Namespace: "pay", Prefix: "app/", Data: map[string]string{"key": name},
			Retention: v1.KeyRetention{WhenDeleted: v1.RetentionDelete},
		},
	}
	for _, change := range options {
		change(&set)
	}
	return set
}

// In a successionCase, the first set decides. want is its reason, whether it owns, and its operations.
type successionCase struct {
	sets []v1.ConfigSet
	keys map[string]string
	want string
}

func successionCases() map[string]successionCase {
	type sets = []v1.ConfigSet
	type authors = map[string]string
	const byA, byHand = "configset:pay/a", "admin"
	flood := authors{}
	for n := range maxOperations + 1 {
		flood[fmt.Sprint("app/", n)] = byA
	}
	return map[string]successionCase{
		"own key after a restore":     {sets{named("a")}, authors{"app/x": byA}, "Syncing owns"},
		"key of a deleted set":        {sets{named("b")}, authors{"app/x": byA}, "Syncing owns"},
		"key of a set that moved":     {sets{named("b"), named("a", at("db/"))}, authors{"app/x": byA}, "Syncing owns"},
		"key of a competing set":      {sets{named("b"), named("a")}, authors{"app/x": byA}, "KeysInTheWay"},
		"key of another namespace":    {sets{named("b")}, authors{"app/x": "configset:pay2/a"}, "KeysInTheWay"},
		"manual key":                  {sets{named("b")}, authors{"app/x": byA, "app/y": byHand}, "KeysInTheWay"},
		"more keys than a pass reads": {sets{named("b")}, flood, "KeysInTheWay"},
		"successor": {
			sets{named("b", replacing("a")), named("a", owning)},
			authors{"app/x": byHand},
			"Syncing owns",
		},
		"wider successor": {
			sets{named("b", replacing("a")), named("a", owning, at("app/db/"))},
			authors{"app/x": byHand},
			"KeysInTheWay",
		},
		"successor of a non-owner": {
			sets{named("b", replacing("a")), named("a")},
			authors{"app/x": byHand},
			"KeysInTheWay",
		},
		"successor of a paused set": {sets{named("b", replacing("a")), named("a", owning, paused)}, nil, "PrefixTaken"},
		"successor from elsewhere":  {sets{named("b", replacing("a"), fromShop), named("a", owning)}, nil, "PrefixTaken"},
		"misspelled predecessor":    {sets{named("b", replacing("z")), named("a", owning)}, nil, "PrefixTaken"},
		"end of a chain": {
			sets{named("c", replacing("b")), named("b", replacing("a")), named("a", owning)},
			authors{"app/x": byA},
			"Syncing owns",
		},
		"bystander of a rename": {
			sets{named("c"), named("b", replacing("a")), named("a", owning)},
			nil,
			"PrefixTaken",
		},
		"newer of a cycle": {
			sets{named("b", replacing("a")), named("a", owning, replacing("b"))},
			nil,
			"Syncing owns",
		},
		"predecessor": {
			sets{named("a", owning), named("b", replacing("a"))},
			authors{"app/x": byHand},
			"Replaced owns",
		},
		"predecessor after the claim": {sets{named("a", owning), named("b", owning, replacing("a"))}, nil, "Replaced"},
		"deleted predecessor": {
			sets{named("a", owning, deleted), named("b", replacing("a"))},
			authors{"app/x": byHand},
			"Replaced",
		},
		"deleted with an heir": {
			sets{named("a", owning, deleted), named("b")},
			authors{"app/key": byHand, "app/x": byA, "app/y": byHand},
			"Synced owns delete:app/y",
		},
		"deleted with a narrower heir": {
			sets{named("a", owning, deleted), named("b", at("app/db/"))},
			authors{"app/db/x": byA, "app/x": byA},
			"Synced owns delete:app/x",
		},
		"deleted with a stranger": {
			sets{named("a", owning, deleted), named("b", fromShop)},
			authors{"app/key": byA},
			"Synced owns delete:app/key",
		},
	}
}

func TestSuccession(t *testing.T) {
	for name, c := range successionCases() {
		o := newObserved(&c.sets[0])
		o.clusterID, o.allSets = "id", c.sets
		for i := range c.sets {
			if o.set.DeletionTimestamp != nil && canTakeOver(&c.sets[i], o.set) {
				o.nextOwners = append(o.nextOwners, &c.sets[i])
			}
		}
		for _, key := range slices.Sorted(maps.Keys(c.keys)) {
			o.addEntry(&store.Entry{Key: key, Revision: 1, Author: c.keys[key]})
		}
		d := decide(o)
		got := []string{d.ready.Reason}
		if d.ownedClusterID != "" {
			got = append(got, "owns")
		}
		for _, operation := range d.txn.Then {
			got = append(got, fmt.Sprint(operation.Op, ":", operation.Key))
		}
		if strings.Join(got, " ") != c.want || (d.needsFinalizer && d.ready.Reason == v1.ReasonReplaced) {
			t.Errorf("%s: got %q and finalizer %v, want %s", name, got, d.needsFinalizer, c.want)
		}
	}
}

func TestTakeoverAdviceOnEnvironments(t *testing.T) {
	owner := &v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Name: "old"}}
	owner.Spec.Environments = []v1.Environment{{Name: "prod"}}
	for channel, want := range map[string]bool{"": true, "old-prod": false} {
		set := &v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Name: "new"}}
		set.Spec.Environments = []v1.Environment{{Name: "prod", Channel: v1.EnvironmentChannel{Name: channel}}}
		if got := takeoverAdvice(set, owner); strings.Contains(got, "channel.name") != want {
			t.Errorf("takeoverAdvice with channel.name %q = %q; want advice on the names: %v", channel, got, want)
		}
	}
}
