package decision

import (
	"fmt"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Deletion is what the fate of a channel depends on, once its ConfigChannel is being deleted.
type Deletion struct {
	// Resource, Others, Failure, ClusterID and Channel are as in Observed.
	Resource  *v1.ConfigChannel
	Others    []v1.ConfigChannel
	Failure   Why
	ClusterID string
	Channel   *store.Channel
	// Exports are the ConfigExports that read the channel's store namespace.
	Exports []v1.ConfigExport
	// Reader names a reader that still reports, if any. Incomplete says why the leader may not know of one.
	Reader, Incomplete string

	Now time.Time
}

// Fate is what happens to the channel of a deleted ConfigChannel.
type Fate int

const (
	// Undecided holds the finalizer.
	Undecided Fate = iota
	// Unclaimed lets the resource go in silence: it asks for no deletion, or never had a channel.
	Unclaimed
	// Kept lets the resource go with a warning that the channel stays.
	Kept
	// Deleted lets the resource go once the channel and its spare releases are deleted.
	Deleted
)

// Fate decides a deletion, and explains Undecided and Kept. After Deadline it is never Undecided.
func (d *Deletion) Fate() (Fate, Why) {
	resource := d.Resource
	if resource.Spec.Retention.WhenDeleted != v1.RetentionDelete || resource.Status.ClusterID == "" {
		return Unclaimed, Why{}
	}
	if obstacle := d.lastingObstacle(); obstacle != "" {
		return Kept, d.kept(obstacle)
	}
	obstacle := d.passingObstacle()
	switch {
	case obstacle == "":
		return Deleted, Why{}
	case d.Now.Before(d.Deadline()):
		return Undecided, because(v1.ReasonProgressing, "The deletion waits up to %v, and then keeps the channel. %s", d.silence(), obstacle)
	}
	return Kept, d.kept(obstacle)
}

// Deadline is when the finalizer stops waiting. A restart of the operator doesn't move it.
func (d *Deletion) Deadline() time.Time {
	return d.Resource.DeletionTimestamp.Add(d.silence())
}

// Reports says whether a reader still uses the channel. An export counts by its resource instead,
// because its last report outlives it.
func (d *Deletion) Reports(reader *store.Reader) bool {
	age := time.Duration(reader.AgeMillis) * time.Millisecond
	return reader.Kind != store.KindExport && reader.State != store.ReaderLeaving && age < d.silence()
}

// silence is never nil in a resource from the API server, which sets the default.
func (d *Deletion) silence() time.Duration {
	return d.Resource.Spec.Silence.Duration
}

// lastingObstacle returns a reason to keep the channel that no wait ends, or "".
func (d *Deletion) lastingObstacle() string {
	switch {
	case d.Resource.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return "The ConfigChannel was paused."
	case d.Failure.Reason == v1.ReasonClusterMissing:
		return "The operator doesn't find the RaftCluster."
	case d.Failure.Reason != "":
		return ""
	case d.Resource.Status.ClusterID != d.ClusterID:
		return "The store was replaced or restored since the ConfigChannel last set the channel."
	case d.Channel != nil && len(d.Channel.Policy.Approvers) > 0:
		return "It has approvers."
	}
	return ""
}

// passingObstacle returns a reason to keep the channel that may end with the rest of the same deployment, or "".
func (d *Deletion) passingObstacle() string {
	if d.Failure.Reason != "" {
		return d.Failure.Message
	}
	if d.Channel == nil {
		return "" // Only releases are left.
	}
	for i := range d.Others {
		if other := &d.Others[i]; d.isHeir(other) {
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

// isHeir reports whether a ConfigChannel of another Kubernetes namespace is about to take the channel over.
func (d *Deletion) isHeir(other *v1.ConfigChannel) bool {
	own := d.Resource
	sameChannel := other.Name == own.Name && storeNamespace(other) == storeNamespace(own) && clusterOf(other) == clusterOf(own)
	return sameChannel && other.Namespace != own.Namespace && other.DeletionTimestamp == nil
}

func clusterOf(resource *v1.ConfigChannel) v1.ClusterReference {
	cluster := resource.Spec.Cluster
	if cluster.Namespace == "" {
		cluster.Namespace = resource.Namespace
	}
	return cluster
}

func (d *Deletion) kept(obstacle string) Why {
	return because("ChannelKept", "The store keeps the channel until you run conclave channel delete %s %s. %s", storeNamespace(d.Resource), d.Resource.Name, obstacle)
}
