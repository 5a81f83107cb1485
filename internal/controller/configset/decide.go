package configset

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet declares all keys under its prefix, and deletes any others. So it must first own the prefix, which
// it does while its status.clusterID equals the store's cluster ID. It can't take ownership while another
// ConfigSet has it, or while the prefix has undeclared keys that it may not delete. A successor is a ConfigSet
// that names this one in spec.replaces.

// decision is the next step: a transaction, which may be empty, and the state to record once it has succeeded.
type decision struct {
	// txn is sent only if it has operations.
	txn store.Txn
	// schemas are changed after txn.
	schemas []schemaChange
	// schemaDigests is the next status.schemaDigests, or nil to keep that field.
	schemaDigests map[string][]string
	// ready is the reason and message of the condition Ready.
	ready configsync.ConditionReason
	// ownedClusterID is the next status.clusterID: the cluster in which the ConfigSet owns its prefix, or "".
	ownedClusterID string
	// needsFinalizer is set if the keys must still be deleted together with the ConfigSet.
	needsFinalizer bool
}

func (d *decision) writesKeys() bool { return len(d.txn.Then) > 0 }

func (d *decision) writes() bool { return d.writesKeys() || len(d.schemas) > 0 }

// decide returns the next step, and whether the ConfigSet needs its finalizer. It does no I/O.
func decide(o *observed) decision {
	set := o.set
	d := decideKeys(o)
	// Only an owner deletes its keys. A replaced ConfigSet may still be the owner, but its keys pass to its
	// successor.
	ownsKeys := d.ownedClusterID != "" && d.ready.Reason != v1.ReasonReplaced
	d.needsFinalizer = ownsKeys && set.Spec.Retention.WhenDeleted == v1.RetentionDelete
	if set.DeletionTimestamp == nil {
		return d
	}

	// A deleted ConfigSet declares no keys, so d.txn deletes the stored keys. leaveKeys has neither that transaction
	// nor the finalizer.
	leaveKeys := decision{ready: d.ready}
	switch {
	case !d.needsFinalizer:
		return leaveKeys
	case d.ownedClusterID != set.Status.ClusterID:
		// The ConfigSet would only now claim the prefix, so the keys aren't its own.
		return leaveKeys
	case set.Spec.ReconcilePolicy == v1.ReconcilePaused, d.ready.Reason == v1.ReasonClusterMissing:
		// It may not write, or has no store to write to.
		return leaveKeys
	}
	// Once the transaction has deleted the last keys, the ConfigSet may go.
	d.needsFinalizer = d.ready.Reason != v1.ReasonSynced
	return d
}

// decideKeys decides whether the ConfigSet owns its prefix, and which keys to write or delete.
func decideKeys(o *observed) decision {
	set := o.set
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
	switch {
	case set.Spec.ReconcilePolicy == v1.ReconcilePaused:
		d.ready = configsync.Paused()
	case o.dataFailure.Reason != "":
		d.ready = o.dataFailure
	case o.declaredBytes() > v1.MaxConfigBytes:
		d.ready = configsync.TooLarge()
	case d.ownedClusterID == "":
		return decideClaim(o)
	default:
		return decideWrite(o)
	}
	return d
}

// decideClaim decides whether a ConfigSet takes ownership of a prefix that no other ConfigSet keeps from it. It
// writes no key: the next reconcile does, once the status has recorded the claim.
//
// The first ConfigSet that may write gets the prefix, and not the oldest. Otherwise a ConfigSet without permission
// could block all others.
func decideClaim(o *observed) decision {
	if len(o.foreign) > 0 {
		return decision{ready: keysInTheWay(o.foreign)}
	}
	if o.exceedsOneTxn() { // The unread keys may be foreign.
		return decision{ready: keysInTheWay(o.undeclared)}
	}
	return decision{
		ownedClusterID: o.clusterID,
		ready:          configsync.Reasonf(v1.ReasonSyncing, "Took ownership of prefix %q.", o.set.Spec.Prefix),
	}
}

// decideWrite plans the next transaction of a ConfigSet that owns its prefix.
func decideWrite(o *observed) decision {
	d := decision{ownedClusterID: o.clusterID}
	if !o.schemas.isRecordedIn(&o.set.Status) {
		// After a crash, only the status would show that an attached schema is the ConfigSet's.
		d.schemaDigests = o.schemas.interimDigests
		d.ready = configsync.Reasonf(v1.ReasonSyncing, "Attaching the schemas.")
		return d
	}
	if o.exceedsOneTxn() {
		batchSize := min(len(o.undeclared), maxOperations)
		d.txn = o.syncTxn(o.undeclared[:batchSize])
		d.ready = configsync.Reasonf(v1.ReasonSyncing, "Deleting undeclared keys in several steps.")
		return d
	}
	declared := slices.Sorted(maps.Keys(o.declared))
	d.txn = o.syncTxn(append(declared, o.undeclared...))
	d.schemas = o.schemas.changes
	d.schemaDigests = o.schemas.digests
	d.ready = configsync.Reasonf(v1.ReasonSynced, "Prefix %q of store namespace %s matches the spec.",
		o.set.Spec.Prefix, storeNamespace(o.set))
	for _, name := range slices.Sorted(maps.Keys(o.schemas.digests)) {
		prefix := o.set.Spec.Prefix + name
		if len(o.keysUnder(prefix)) == 0 {
			d.ready = configsync.Reasonf(v1.ReasonSynced, "%s spec.schemas[%q] covers no key, because none starts with %q.",
				d.ready.Message, name, prefix)
		}
	}
	if keys := o.invalidJSON(); len(keys) > 0 {
		d.ready = configsync.Reasonf(v1.ReasonSynced, "%s The keys %s hold invalid JSON, so exports that parse them may fail. "+
			"Format Files without overlays copies them as they are, and source.keys accepts comments. Otherwise correct them, or set spec.mediaTypes.",
			d.ready.Message, configsync.QuoteSome(keys))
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
		if other.Status.ClusterID != o.clusterID || !o.competesWith(other) {
			continue
		}
		if owner == nil || isOlder(other, owner) {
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
	sameCluster := configsync.ClusterKey(a, a.Spec.Cluster) == configsync.ClusterKey(b, b.Spec.Cluster)
	if !sameCluster || storeNamespace(a) != storeNamespace(b) {
		return false
	}
	return strings.HasPrefix(a.Spec.Prefix, b.Spec.Prefix) || strings.HasPrefix(b.Spec.Prefix, a.Spec.Prefix)
}

// isFinalized reports whether a ConfigSet is being deleted, and only other controllers' finalizers keep it.
func isFinalized(set *v1.ConfigSet) bool {
	return set.DeletionTimestamp != nil && !slices.Contains(set.Finalizers, v1.FinalizerKeys)
}

func storeNamespace(set *v1.ConfigSet) string { return cmp.Or(set.Spec.Namespace, set.Namespace) }
