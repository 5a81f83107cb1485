package decision

import (
	"fmt"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Deletion is the input for deciding whether a channel is deleted together with its ConfigChannel.
type Deletion struct {
	// Resource, Others, Failure, ClusterID and Channel are as in Observed.
	Resource  *v1.ConfigChannel
	Others    []v1.ConfigChannel
	Failure   ConditionReason
	ClusterID string
	Channel   *store.Channel
	// Exports are the ConfigExports that read the channel's store namespace.
	Exports []v1.ConfigExport
	// Reader names a reader that still reports, if any. Incomplete says why the leader's list of readers may be
	// incomplete.
	Reader, Incomplete string

	Now time.Time
	// Grace is how long after the deletion a ConfigSet may still take the channel over for an environment. It is 0 if
	// no ConfigSet writes the channel's keys, unless LostOwner is set.
	Grace time.Duration
	// LostOwner is set if the ConfigChannel is an environment's, and goes with its ConfigSet.
	LostOwner bool
}

// DeletionOutcome is the decision about the channel of a deleted ConfigChannel.
type DeletionOutcome int

const (
	// Undecided needs another attempt later.
	Undecided DeletionOutcome = iota
	// Unclaimed keeps the channel without an event: the resource asks for no deletion, or doesn't own a channel.
	Unclaimed
	// Kept keeps the channel, with a warning.
	Kept
	// Deleted deletes the channel and its unused releases.
	Deleted
)

// DeletesChannel reports whether a ConfigChannel's channel goes with it. That is the default, because an environment
// that returns would otherwise start on its retired values. The API server sets no default without spec.retention.
func DeletesChannel(resource *v1.ConfigChannel) bool {
	return resource.Spec.Retention.WhenDeleted != v1.RetentionRetain
}

// Outcome decides a deletion, with a reason for Undecided and Kept. After the deadline it never returns Undecided.
//
// A channel that is in use stays. Otherwise a GitOps tool that prunes the ConfigChannel by mistake would leave every
// new pod without its configuration.
func (d *Deletion) Outcome() (DeletionOutcome, ConditionReason) {
	resource := d.Resource
	// status.clusterID is empty unless this resource has claimed the channel by setting its policy.
	if !DeletesChannel(resource) || resource.Status.ClusterID == "" {
		return Unclaimed, ConditionReason{}
	}
	if blocker := d.permanentBlocker(); blocker != "" {
		return Kept, d.keptReason(blocker)
	}
	blocker := d.temporaryBlocker()
	switch {
	case blocker == "" && d.awaitsCommit():
		return Undecided, reasonf(v1.ReasonProgressing, "The deletion waits for the other resources of its commit.")
	case blocker == "":
		return Deleted, ConditionReason{}
	case d.Now.Before(d.deadline()):
		return Undecided, reasonf(v1.ReasonProgressing, "The deletion waits up to %v, and then keeps the channel. %s",
			d.silence(), blocker)
	}
	return Kept, d.keptReason(blocker)
}

// deadline is when the deletion stops waiting, and keeps the channel. By then, a reader that has left no longer counts.
func (d *Deletion) deadline() time.Time {
	return d.Resource.DeletionTimestamp.Add(d.silence())
}

// awaitsCommit reports whether Grace is still running. A deploy tool may prune a ConfigChannel and its export just
// before it applies their successors. A spec that asks for the deletion doesn't wait, so that a reinstall can follow.
// An environment's spec always asks for it, but Argo CD renames a ConfigSet by deleting the old one first.
func (d *Deletion) awaitsCommit() bool {
	end := d.Resource.DeletionTimestamp.Add(min(d.Grace, d.silence()))
	return (d.Resource.Spec.Retention.WhenDeleted == "" || d.LostOwner) && d.Now.Before(end)
}

// IsActiveReader reports whether a reader still uses the channel. It is false for exports, whose last report
// outlives them; Exports lists those instead.
func (d *Deletion) IsActiveReader(reader *store.Reader) bool {
	age := time.Duration(reader.AgeMillis) * time.Millisecond
	return reader.Kind != store.KindExport && reader.State != store.ReaderLeaving && age < d.silence()
}

// silence returns spec.silence, the time without a report after which a reader no longer counts. The field is
// never nil, because the API server sets a default.
func (d *Deletion) silence() time.Duration {
	return d.Resource.Spec.Silence.Duration
}

// permanentBlocker returns a reason to keep the channel that waiting can't resolve, or "".
func (d *Deletion) permanentBlocker() string {
	switch {
	case d.Resource.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return "The ConfigChannel was paused."
	case d.Failure.Reason == v1.ReasonClusterMissing:
		return "The operator doesn't find the RaftCluster."
	case d.Failure.Reason != "":
		// The store wasn't read, so the remaining cases can't be checked.
		return ""
	case d.Resource.Status.ClusterID != d.ClusterID:
		return "The store was replaced or restored since the ConfigChannel last set the channel."
	case d.Channel != nil && len(d.Channel.Policy.Approvers) > 0:
		return "It has approvers."
	}
	return ""
}

// temporaryBlocker returns a reason to keep the channel that may end soon, as when its readers are being
// uninstalled too. It returns "" if there is none.
func (d *Deletion) temporaryBlocker() string {
	if d.Failure.Reason != "" {
		return d.Failure.Message
	}
	if d.Channel == nil {
		return "" // Only releases are left.
	}
	for i := range d.Others {
		if other := &d.Others[i]; d.isNextOwner(other) {
			return fmt.Sprintf("ConfigChannel %s/%s names it too.", other.Namespace, other.Name)
		}
	}
	for i := range d.Exports {
		if export := &d.Exports[i]; export.Spec.Source.Channel == d.Resource.Name {
			return fmt.Sprintf("ConfigExport %s/%s names it.", export.Namespace, export.Name)
		}
	}
	if d.Reader != "" {
		return fmt.Sprintf("Reader %q still reports.", d.Reader)
	}
	if d.Incomplete != "" {
		return fmt.Sprintf("Its readers are unknown: %s.", d.Incomplete)
	}
	return ""
}

// isNextOwner reports whether a ConfigChannel of another Kubernetes namespace is about to take the channel over.
func (d *Deletion) isNextOwner(other *v1.ConfigChannel) bool {
	own := d.Resource
	sameChannel := other.Name == own.Name && storeNamespace(other) == storeNamespace(own) &&
		clusterOf(other) == clusterOf(own)
	return sameChannel && other.Namespace != own.Namespace && other.DeletionTimestamp == nil
}

func clusterOf(resource *v1.ConfigChannel) v1.ClusterReference {
	cluster := resource.Spec.Cluster
	if cluster.Namespace == "" {
		cluster.Namespace = resource.Namespace
	}
	return cluster
}

func (d *Deletion) keptReason(blocker string) ConditionReason {
	return reasonf("ChannelKept", "The store keeps the channel until you run conclave channel delete %s %s. %s",
		storeNamespace(d.Resource), d.Resource.Name, blocker)
}
