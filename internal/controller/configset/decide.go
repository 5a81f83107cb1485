package configset

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet declares all keys under its prefix, and deletes any others. So it must first own the prefix, which
// it does while its status.clusterID equals the store's cluster ID. It can't take ownership while another
// ConfigSet has it, or while the prefix has undeclared keys that it may not delete. A successor is a ConfigSet
// that names this one in spec.replaces.

const (
	// maxOperations is the limit of a transaction. It fits replacing 500 keys by 500 others.
	maxOperations = 1000
	// maxUndeclaredBytes bounds what one reconcile reads of undeclared values.
	maxUndeclaredBytes = 16 << 20
)

// observed is everything that a decision depends on.
type observed struct {
	set *v1.ConfigSet
	// allSets lists the cached ConfigSets of all namespaces, usually including set itself.
	allSets []v1.ConfigSet
	// clusterID is the store's current cluster ID. It is empty if the RaftCluster can't be used.
	clusterID string
	// nextOwners lists the ConfigSets, with their keys, that wait for the prefix of set while it is being
	// deleted.
	nextOwners []*v1.ConfigSet
	// storeFailure is why the prefix couldn't be read or written. The fields below are then invalid.
	storeFailure configsync.ConditionReason
	// revision is the store's revision at the read, or after this reconcile's write.
	revision uint64
	// declared has a put for each key that the ConfigSet declares.
	declared map[string]store.Operation
	// dataFailure is why declared can't be used, such as a missing ConfigMap.
	dataFailure configsync.ConditionReason
	// sourceDigest is a hash of the ConfigMaps in spec.dataFrom, and of the versions of the Secrets in spec.secretData.
	sourceDigest string
	// revisions has the revision of each key that was read.
	revisions map[string]uint64
	// upToDate is true for each key that is stored with its declared value and type.
	upToDate map[string]bool
	// undeclared lists the stored keys that the ConfigSet doesn't declare.
	undeclared      []string
	undeclaredBytes int
	// foreign lists the undeclared keys that the ConfigSet doesn't inherit from an earlier ConfigSet, such as a
	// key that a person wrote. They keep it from taking ownership. The list is empty for an owner.
	foreign []string
}

// newObserved starts the observation of a ConfigSet. If the ConfigSet has sources (ConfigMaps or Secrets),
// readSources declares its keys later. A deleted ConfigSet declares none.
func newObserved(set *v1.ConfigSet) *observed {
	o := &observed{
		set:       set,
		declared:  map[string]store.Operation{},
		revisions: map[string]uint64{},
		upToDate:  map[string]bool{},
	}
	if set.DeletionTimestamp == nil && !hasSources(set) {
		o.declare(nil)
	}
	return o
}

// declare records the keys of the spec and of its sources.
func (o *observed) declare(sources []exchange.ConfigData) {
	spec := &o.set.Spec
	items, err := exchange.MergeConfigData(append([]exchange.ConfigData{{
		Origin:     "the spec",
		Data:       spec.Data,
		BinaryData: spec.BinaryData,
	}}, sources...), spec.MediaTypes)
	if err != nil {
		o.dataFailure = configsync.Reasonf(v1.ReasonDataInvalid, "%v.", err)
		return
	}
	for _, item := range items {
		key := spec.Prefix + item.Key
		o.declared[key] = store.Operation{Op: store.OpPut, Key: key, Value: item.Value, Type: item.Type}
	}
}

// addEntry records a stored key without keeping its value.
func (o *observed) addEntry(e *store.Entry) {
	o.revisions[e.Key] = e.Revision
	if want, ok := o.declared[e.Key]; ok {
		o.upToDate[e.Key] = e.Type == want.Type && bytes.Equal(e.Value, want.Value)
		return
	}
	// A deleted ConfigSet must not delete a key that a waiting ConfigSet will take over.
	if o.leavesToNextOwner(e) {
		return
	}
	o.undeclared, o.undeclaredBytes = append(o.undeclared, e.Key), o.undeclaredBytes+len(e.Value)
	if o.set.Status.ClusterID != o.clusterID && !o.inherits(e) {
		o.foreign = append(o.foreign, e.Key)
	}
}

// exceedsOneTxn reports whether the prefix has too many keys or bytes to correct in one transaction, so that reading
// stops.
func (o *observed) exceedsOneTxn() bool {
	return len(o.declared)+len(o.undeclared) > maxOperations || o.undeclaredBytes > maxUndeclaredBytes
}

func (o *observed) declaredBytes() (size int) {
	for key, put := range o.declared {
		size += len(key) - len(o.set.Spec.Prefix) + len(put.Value)
	}
	return size
}

// invalidJSON lists the declared keys of type application/json whose UTF-8 text
// doesn't parse. The store accepts them unless a schema applies.
func (o *observed) invalidJSON() (keys []string) {
	for key, put := range o.declared {
		if put.Type == "application/json" && utf8.Valid(put.Value) &&
			!json.Valid(bytes.TrimPrefix(put.Value, []byte("\ufeff"))) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// decision is the next step: a transaction, which may be empty, and the state to record once it has succeeded.
type decision struct {
	// txn is sent only if it has operations.
	txn store.Txn
	// ready is the reason and message of the condition Ready.
	ready configsync.ConditionReason
	// ownedClusterID is the next status.clusterID: the cluster in which the ConfigSet owns its prefix, or "".
	ownedClusterID string
	// needsFinalizer is set if the keys must still be deleted together with the ConfigSet.
	needsFinalizer bool
}

// decide returns the next step, and whether the ConfigSet needs its finalizer. It does no I/O.
func decide(o *observed) decision {
	set := o.set
	d := decideKeys(o)
	// Only an owner deletes its keys. A replaced ConfigSet may still be the owner, but its keys pass to its
	// successor.
	d.needsFinalizer = set.Spec.Retention.WhenDeleted == v1.RetentionDelete &&
		d.ownedClusterID != "" && d.ready.Reason != v1.ReasonReplaced
	if set.DeletionTimestamp == nil {
		return d
	}
	// A deleted ConfigSet declares no keys, so d.txn deletes the stored keys. Drop the transaction and the
	// finalizer if the keys should stay, if the ConfigSet didn't already own them, if it is paused, or if its
	// cluster is gone.
	if !d.needsFinalizer || d.ownedClusterID != set.Status.ClusterID || set.Spec.ReconcilePolicy == v1.ReconcilePaused ||
		d.ready.Reason == v1.ReasonClusterMissing {
		return decision{ready: d.ready}
	}
	// Once the transaction has deleted the last keys, the ConfigSet may go.
	d.needsFinalizer = d.ready.Reason != v1.ReasonSynced
	return d
}

// decideKeys decides whether the ConfigSet owns its prefix, and which keys to write or delete.
func decideKeys(o *observed) decision {
	set, prefix := o.set, o.set.Spec.Prefix
	switch successors := o.successorsOf(set); {
	case o.storeFailure.Reason == v1.ReasonForbidden || o.storeFailure.Reason == v1.ReasonNamespaceNotAllowed:
		// Give up the ownership: without permission on a prefix, it must not block others.
		return decision{ready: o.storeFailure}
	case len(successors) > 0:
		return yieldToSuccessors(set, successors)
	case o.storeFailure.Reason == v1.ReasonClusterMissing && set.Status.ClusterID != "":
		return decision{ownedClusterID: set.Status.ClusterID, ready: configsync.Reasonf(v1.ReasonClusterMissing,
			"%s To change spec.cluster, delete this ConfigSet and create it again.", o.storeFailure.Message)}
	case o.storeFailure.Reason != "":
		return decision{ready: o.storeFailure, ownedClusterID: set.Status.ClusterID}
	}
	d := decision{}
	if owner := o.otherOwner(); owner != nil {
		d.ready = configsync.Reasonf(v1.ReasonPrefixTaken, "ConfigSet %s/%s owns the overlapping prefix %q. %s",
			owner.Namespace, owner.Name, owner.Spec.Prefix, takeoverAdvice(set, owner))
		return d
	}
	if set.Status.ClusterID == o.clusterID {
		d.ownedClusterID = o.clusterID
	}
	// The first matching case wins. Three cases stop any ConfigSet, the next three are for one that has yet to
	// claim its prefix, and only an owner reaches the last two, which write.
	switch {
	case set.Spec.ReconcilePolicy == v1.ReconcilePaused:
		d.ready = configsync.Paused()
	case o.dataFailure.Reason != "":
		d.ready = o.dataFailure
	case o.declaredBytes() > v1.MaxConfigBytes:
		d.ready = configsync.TooLarge()
	case d.ownedClusterID == "" && len(o.foreign) > 0:
		d.ready = keysInTheWay(o.foreign)
	case d.ownedClusterID == "" && o.exceedsOneTxn(): // The unread keys may be foreign.
		d.ready = keysInTheWay(o.undeclared)
	case d.ownedClusterID == "":
		// Only claim the prefix now. The next reconcile writes, once the status has recorded the claim.
		d.ownedClusterID, d.ready = o.clusterID, configsync.Reasonf(v1.ReasonSyncing, "Took ownership of prefix %q.", prefix)
	case o.exceedsOneTxn():
		d.txn = o.syncTxn(o.undeclared[:min(len(o.undeclared), maxOperations)])
		d.ready = configsync.Reasonf(v1.ReasonSyncing, "Deleting undeclared keys in several steps.")
	default:
		d.txn = o.syncTxn(append(slices.Sorted(maps.Keys(o.declared)), o.undeclared...))
		d.ready = configsync.Reasonf(v1.ReasonSynced, "Prefix %q of store namespace %s matches the spec.",
			prefix, storeNamespace(set))
		if keys := o.invalidJSON(); len(keys) > 0 {
			d.ready = configsync.Reasonf(v1.ReasonSynced, "%s The keys %s hold invalid JSON, so exports that parse them may fail. "+
				"Format Files without overlays copies them as they are, and source.keys accepts comments. Otherwise correct them, or set spec.mediaTypes.",
				d.ready.Message, configsync.QuoteSome(keys))
		}
	}
	return d
}

func keysInTheWay(keys []string) configsync.ConditionReason {
	return configsync.Reasonf(v1.ReasonKeysInTheWay, "The prefix has the undeclared keys %s. Delete them, or add them to spec.data; "+
		"conclave export --format configset prints them.", configsync.QuoteSome(keys))
}

// syncTxn returns the transaction that gives keys their declared state. It fails if one of them has changed
// since the read.
func (o *observed) syncTxn(keys []string) store.Txn {
	txn := store.Txn{Namespace: storeNamespace(o.set)}
	for _, key := range keys {
		unchanged := store.Condition{Key: key, Revision: o.revisions[key]}
		// A key without a revision was absent at the read, and must still be absent.
		if unchanged.Revision == 0 {
			unchanged.Exists = new(false)
		}
		txn.If = append(txn.If, unchanged)
		if put, declared := o.declared[key]; !declared {
			txn.Then = append(txn.Then, store.Operation{Op: store.OpDelete, Key: key})
		} else if !o.upToDate[key] {
			txn.Then = append(txn.Then, put)
		}
	}
	return txn
}

// otherOwner returns the ConfigSet that keeps o.set from owning its prefix, or nil. Overlapping prefixes can
// have several owners only if their statuses were restored. The oldest owner then wins, and the result is nil if
// that is o.set.
func (o *observed) otherOwner() (owner *v1.ConfigSet) {
	if o.set.Status.ClusterID == o.clusterID {
		owner = o.set
	}
	for i := range o.allSets {
		other := &o.allSets[i]
		if other.Status.ClusterID == o.clusterID && o.competesWith(other) && (owner == nil || isOlder(other, owner)) {
			owner = other
		}
	}
	if owner == o.set {
		return nil
	}
	return owner
}

// overlap reports whether two ConfigSets use the same store namespace, and one's prefix contains the other's.
func overlap(a, b *v1.ConfigSet) bool {
	return configsync.ClusterKey(a, a.Spec.Cluster) == configsync.ClusterKey(b, b.Spec.Cluster) &&
		storeNamespace(a) == storeNamespace(b) &&
		(strings.HasPrefix(a.Spec.Prefix, b.Spec.Prefix) || strings.HasPrefix(b.Spec.Prefix, a.Spec.Prefix))
}

// isFinalized reports whether a ConfigSet is being deleted, and only other controllers' finalizers keep it.
func isFinalized(set *v1.ConfigSet) bool {
	return set.DeletionTimestamp != nil && !slices.Contains(set.Finalizers, v1.FinalizerKeys)
}

func storeNamespace(set *v1.ConfigSet) string { return cmp.Or(set.Spec.Namespace, set.Namespace) }
