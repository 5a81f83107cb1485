package configset

import (
	"cmp"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A prefix moves from one ConfigSet to another of the same Kubernetes namespace without a gap, in two ways. A
// successor names the owner in spec.replaces, and takes over at once. Any other overlapping ConfigSet (a next
// owner) waits, and takes over when the owner is deleted.
//
// A ConfigSet owns its prefix while its status.clusterID is the store's ID, o.clusterID. o.set is the ConfigSet
// that is being reconciled.

func isOlder(a, b *v1.ConfigSet) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID)) < 0
}

// canTakeOver reports whether next could take over keys of old.
func canTakeOver(next, old *v1.ConfigSet) bool {
	if next.UID == old.UID || next.DeletionTimestamp != nil {
		return false
	}
	return next.Namespace == old.Namespace && overlap(next, old)
}

// replaces reports whether next is a successor of old.
func replaces(next, old *v1.ConfigSet) bool {
	namesOld := next.Spec.Replaces != "" && next.Spec.Replaces == old.Name
	if !namesOld || !canTakeOver(next, old) {
		return false
	}
	if old.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return false // A successor would overwrite the emergency edit for which old was paused.
	}
	if old.Spec.Replaces == next.Name {
		return isOlder(old, next) // The two name each other, so the newer one is the successor.
	}
	return true
}

func (o *observed) successorsOf(old *v1.ConfigSet) (successors []*v1.ConfigSet) {
	for i := range o.allSets {
		next := &o.allSets[i]
		if next.UID == o.set.UID {
			next = o.set // The cache may be behind.
		}
		if replaces(next, old) {
			successors = append(successors, next)
		}
	}
	return successors
}

// yieldToSuccessors returns the decision for a replaced ConfigSet. It writes nothing more, but keeps its
// ownership until every successor has claimed its prefix. Otherwise a third ConfigSet could take the prefix in
// between.
func yieldToSuccessors(set *v1.ConfigSet, successors []*v1.ConfigSet) decision {
	first := slices.MinFunc(successors, func(a, b *v1.ConfigSet) int { return cmp.Compare(a.Name, b.Name) })
	d := decision{
		ready: configsync.Reasonf(v1.ReasonReplaced, "ConfigSet %s replaces this one, which writes and deletes nothing. Delete this one, or delete %[1]s if you have reverted the rename.",
			first.Name),
	}
	if slices.ContainsFunc(successors, func(next *v1.ConfigSet) bool { return next.Status.ClusterID == "" }) {
		d.ownedClusterID = set.Status.ClusterID
	}
	return d
}

// competesWith reports whether another ConfigSet wants keys of o.set, and doesn't yield them to o.set.
func (o *observed) competesWith(other *v1.ConfigSet) bool {
	if other.UID == o.set.UID || isFinalized(other) || !overlap(o.set, other) {
		return false
	}
	// other yields only if it has been replaced, and o.set has spec.replaces and could take over its keys. o.set
	// needn't name other itself: if c replaces b and b replaces a, then a also yields to c.
	yields := o.set.Spec.Replaces != "" && canTakeOver(o.set, other) && len(o.successorsOf(other)) > 0
	return !yields
}

// authorConfigSet returns the name of the ConfigSet that last wrote a key. ok is false unless the author is a
// ConfigSet of o.set's Kubernetes namespace.
func (o *observed) authorConfigSet(e *store.Entry) (name string, ok bool) {
	return strings.CutPrefix(e.Author, remedy.ConfigSetAuthor+o.set.Namespace+"/")
}

// inherits reports whether o.set may claim its prefix although the prefix has the undeclared key e, which o.set
// would then delete.
func (o *observed) inherits(e *store.Entry) bool {
	return o.replacesOwnerOf(e.Key) || o.isAbandoned(e)
}

// replacesOwnerOf reports whether o.set is a successor of the ConfigSet that owns a key.
func (o *observed) replacesOwnerOf(key string) bool {
	for i := range o.allSets {
		other := &o.allSets[i]
		ownsKey := other.Status.ClusterID == o.clusterID && strings.HasPrefix(key, other.Spec.Prefix)
		if ownsKey && replaces(o.set, other) {
			return true
		}
	}
	return false
}

// isAbandoned reports whether a ConfigSet of o.set's Kubernetes namespace wrote a key, and is gone or no longer
// competes with o.set. A restore drops the owner's status, so without this check o.set could delete the owner's keys.
func (o *observed) isAbandoned(e *store.Entry) bool {
	author, byConfigSet := o.authorConfigSet(e)
	if !byConfigSet {
		return false
	}
	for i := range o.allSets {
		other := &o.allSets[i]
		isAuthor := other.Name == author && other.Namespace == o.set.Namespace
		if isAuthor && o.competesWith(other) {
			return false
		}
	}
	return true
}

// leavesToNextOwner reports whether a key stays although o.set is being deleted. A key that a next owner may
// declare stays, so that readers never miss it. So does a key that the next owner inherits, and will delete in
// its first transaction. Any other key must go, because it would block the next owner's claim.
func (o *observed) leavesToNextOwner(e *store.Entry) bool {
	_, byConfigSet := o.authorConfigSet(e)
	return slices.ContainsFunc(o.nextOwners, func(nextOwner *v1.ConfigSet) bool {
		name, inside := strings.CutPrefix(e.Key, nextOwner.Spec.Prefix)
		if !inside {
			return false
		}
		// findNextOwners has put all keys of a next owner into Spec.Data. It has left the references to
		// ConfigMaps and Secrets (the sources) only if it couldn't read them, and then any key may be declared.
		_, declared := nextOwner.Spec.Data[name]
		hasUnreadSources := hasSources(nextOwner)
		return declared || hasUnreadSources || byConfigSet
	})
}

// takeoverAdvice tells the user how to resolve the conflict between set and the owner of an overlapping prefix.
func takeoverAdvice(set, owner *v1.ConfigSet) string {
	switch {
	case set.Namespace != owner.Namespace:
		return "Delete one of the two."
	case owner.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return "It is paused. Delete one of the two, or resume it and name it in spec.replaces."
	case renamesChildren(set, owner):
		return "Delete one of the two, or name it in spec.replaces. " +
			"To keep its channels and ConfigMaps, first give each entry of spec.environments the old names in channel.name and export.name."
	}
	return "Delete one of the two, or name it in spec.replaces."
}

// renamesChildren reports whether both ConfigSets have an environment, but name its channel or its export differently.
func renamesChildren(set, owner *v1.ConfigSet) bool {
	for _, old := range configsync.Environments(owner) {
		for _, e := range configsync.Environments(set) {
			if e.Name == old.Name && (e.Channel != old.Channel || e.Export != old.Export) {
				return true
			}
		}
	}
	return false
}
