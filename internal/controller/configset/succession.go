package configset

import (
	"cmp"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A prefix moves from one ConfigSet to another of the same Kubernetes namespace without a gap, in two ways. A
// successor names the owner in spec.replaces, and takes over at once. Any other overlapping ConfigSet (a next
// owner) waits, and takes over when the owner is deleted.

func older(a, b *v1.ConfigSet) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID)) < 0
}

// canTakeOver reports whether next could take over keys of old.
func canTakeOver(next, old *v1.ConfigSet) bool {
	return next.UID != old.UID && next.Namespace == old.Namespace && next.DeletionTimestamp == nil && overlap(next, old)
}

// replaces reports whether next is a successor of old. If two name each other, the newer wins.
func replaces(next, old *v1.ConfigSet) bool {
	return next.Spec.Replaces != "" && next.Spec.Replaces == old.Name && canTakeOver(next, old) &&
		old.Spec.ReconcilePolicy != v1.ReconcilePaused && (old.Spec.Replaces != next.Name || older(old, next))
}

func (o *observed) successorsOf(old *v1.ConfigSet) (successors []*v1.ConfigSet) {
	for i := range o.others {
		next := &o.others[i]
		if next.UID == o.set.UID {
			next = o.set // The cache may be behind.
		}
		if replaces(next, old) {
			successors = append(successors, next)
		}
	}
	return successors
}

// yieldToSuccessors returns the decision for a replaced ConfigSet. It stays an owner until every successor is
// one, so that no third ConfigSet gets the prefix.
func yieldToSuccessors(set *v1.ConfigSet, successors []*v1.ConfigSet) decision {
	first := slices.MinFunc(successors, func(a, b *v1.ConfigSet) int { return cmp.Compare(a.Name, b.Name) })
	d := decision{
		ready: configsync.Reasonf(v1.ReasonReplaced, "ConfigSet %s replaces this one, which writes and deletes nothing. Delete this one.",
			first.Name),
	}
	// An empty status.clusterID means that a ConfigSet doesn't own its prefix.
	if slices.ContainsFunc(successors, func(next *v1.ConfigSet) bool { return next.Status.ClusterID == "" }) {
		d.ownedClusterID = set.Status.ClusterID
	}
	return d
}

// competesWith reports whether another ConfigSet wants keys of o.set. A replaced ConfigSet yields to all
// successors, so that in a chain of renames the last one wins.
func (o *observed) competesWith(other *v1.ConfigSet) bool {
	if other.UID == o.set.UID || isFinalized(other) || !overlap(o.set, other) {
		return false
	}
	// They compete, unless o.set is a successor and other has been replaced.
	return o.set.Spec.Replaces == "" || !canTakeOver(o.set, other) || len(o.successorsOf(other)) == 0
}

// writer returns the name of the ConfigSet of o.set's Kubernetes namespace that wrote a key.
func (o *observed) writer(e *store.Entry) (name string, ok bool) {
	return strings.CutPrefix(e.Author, "configset:"+o.set.Namespace+"/")
}

// inherits reports whether o.set may take a prefix that has this undeclared key.
// It may if its predecessor owns the key, or if a ConfigSet of its namespace wrote
// the key and no longer wants the prefix.
func (o *observed) inherits(e *store.Entry) bool {
	writer, inherited := o.writer(e)
	for i := range o.others {
		other := &o.others[i]
		if replaces(o.set, other) && other.Status.ClusterID == o.clusterID && strings.HasPrefix(e.Key, other.Spec.Prefix) {
			return true
		}
		if inherited && other.Name == writer && other.Namespace == o.set.Namespace && o.competesWith(other) {
			inherited = false
		}
	}
	return inherited
}

// leavesToNextOwner reports whether a key stays although o.set is being deleted. The next owner then overwrites
// or deletes it in its first transaction.
func (o *observed) leavesToNextOwner(e *store.Entry) bool {
	_, byConfigSet := o.writer(e)
	return slices.ContainsFunc(o.nextOwners, func(nextOwner *v1.ConfigSet) bool {
		name, inside := strings.CutPrefix(e.Key, nextOwner.Spec.Prefix)
		_, declared := nextOwner.Spec.Data[name]
		mayDeclare := hasSources(nextOwner) // keysOnly leaves the sources only if they couldn't be read.
		return inside && (declared || mayDeclare || byConfigSet)
	})
}

func takeoverAdvice(set, owner *v1.ConfigSet) string {
	switch {
	case set.Namespace != owner.Namespace:
		return "Delete one of the two."
	case owner.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return "It is paused. Delete one of the two, or resume it and name it in spec.replaces."
	}
	return "Delete one of the two, or name it in spec.replaces."
}
