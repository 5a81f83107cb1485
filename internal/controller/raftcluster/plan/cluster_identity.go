package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides which Raft cluster the existing objects and PVCs belong to, and whether this RaftCluster may
// use them. It stops the operator where continuing could mix two clusters' data, or form an empty cluster in place
// of an existing one.

// identity says which Raft cluster a RaftCluster resource manages.
type identity struct {
	// clusterID is 32 hexadecimal digits.
	clusterID string
	// bootstrapped is true once the cluster has had a leader. Nothing makes it
	// false again.
	bootstrapped bool
	// podCount is the number of pods that the StatefulSet must run now. It starts at the initial size, and
	// follows spec.replicas one pod at a time. AnnotationMembers records it. Decide raises it if a voter would
	// otherwise have no pod.
	podCount int32
}

// blocker ends a reconcile early. The operator waits, executes the remedy or, if stalled is set, needs a person
// to act.
type blocker struct {
	why     explanation
	stalled bool
	// remedy is the step that removes the blocker, if there is one.
	remedy Step
}

func stalled(reason, format string, args ...any) *blocker {
	return &blocker{why: explainf(reason, format, args...), stalled: true}
}

func waiting(reason, format string, args ...any) *blocker {
	return &blocker{why: explainf(reason, format, args...)}
}

// identify determines the cluster's identity. An ID on existing objects or PVCs wins, then
// the one in the status. Only a cluster with neither gets a new ID.
//
// A new ID is the resource's UID, so two reconciles that race to create the cluster choose the same one.
func identify(o *Observed) (identity, *blocker) {
	// Without the ConfigMap and the StatefulSet, any PVCs may be left from an earlier cluster.
	if len(ownedConfigMapAndSet(o)) == 0 {
		if blocked := checkExistingClaims(o); blocked != nil {
			return identity{}, blocked
		}
	}
	idSources := collectIDs(o)
	// A quorum recovery gives the cluster a new ID. Objects keep the old ID until the recovery has updated or
	// deleted them, so the old ID is no conflict.
	if op := ActiveRecovery(o.Cluster); op != nil {
		delete(idSources, op.FromClusterID)
		idSources[op.ClusterID] = append(idSources[op.ClusterID], "status.operation")
	}
	if len(idSources) > 1 {
		return identity{}, stalled(v1.ReasonClusterIDConflict,
			"objects carry different cluster IDs: %s. %s", describeIDs(idSources), conflictAdvice)
	}
	return identity{
		clusterID:    chooseClusterID(o, idSources),
		bootstrapped: wasBootstrapped(o),
		podCount:     currentPodCount(o),
	}, nil
}

// chooseClusterID returns the one ID in idSources or, if idSources is empty, the ID in the status, or else a new one.
func chooseClusterID(o *Observed, idSources map[string][]string) string {
	if ids := sortedNames(idSources); len(ids) > 0 {
		return ids[0]
	}
	if o.Cluster.Status.ClusterID != "" {
		return o.Cluster.Status.ClusterID
	}
	return strings.ReplaceAll(string(o.Cluster.UID), "-", "")
}

// currentPodCount returns the number of pods that the StatefulSet must run now.
func currentPodCount(o *Observed) int32 {
	if o.AwaitsRestore() {
		// A restore starts with one member, and scales out once that member leads.
		return 1
	}
	if count, ok := recordedPodCount(o); ok {
		return count
	}
	return impliedPodCount(o)
}

// conflictAdvice explains to a user how to resolve different cluster IDs without losing data.
const conflictAdvice = "Compare the annotation " + v1.AnnotationClusterID +
	` with the file "identity" on each volume, ` +
	"and correct it. Retain another cluster's volume before you remove its claim; see docs/operate/volumes.md"

// collectIDs maps each cluster ID to the objects and PVCs that are annotated with it.
func collectIDs(o *Observed) map[string][]string {
	idSources := map[string][]string{}
	note := func(object Object) {
		if id := object.GetAnnotations()[v1.AnnotationClusterID]; id != "" {
			idSources[id] = append(idSources[id], Describe(object))
		}
	}
	for _, object := range ownedConfigMapAndSet(o) {
		note(object)
	}
	for _, name := range sortedNames(o.Claims) {
		// A running cluster shouldn't stall over the ID of a PVC that is about to disappear. Without the
		// ConfigMap and the StatefulSet, however, that PVC may be the only object with the ID.
		deleting := o.Claims[name].DeletionTimestamp != nil && len(ownedConfigMapAndSet(o)) > 0
		if !isRetained(o.Claims[name]) && !deleting {
			note(o.Claims[name])
		}
	}
	return idSources
}

func describeIDs(idSources map[string][]string) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(idSources)) {
		parts = append(parts, fmt.Sprintf("cluster ID %s on %s", id, strings.Join(idSources[id], ", ")))
	}
	return strings.Join(parts, "; ")
}

// ownedConfigMapAndSet returns the ConfigMap and the StatefulSet, in that order, each if it exists and this
// RaftCluster controls it. Their annotations record the cluster's identity.
func ownedConfigMapAndSet(o *Observed) []Object {
	var objects []Object
	if config := o.ConfigMap(); config != nil && metav1.IsControlledBy(config, o.Cluster) {
		objects = append(objects, config)
	}
	if set := o.StatefulSet(); set != nil && metav1.IsControlledBy(set, o.Cluster) {
		objects = append(objects, set)
	}
	return objects
}

// recordedAnnotation returns an annotation of the ConfigMap or, failing that, of the StatefulSet.
func recordedAnnotation(o *Observed, annotation string) (value string) {
	for _, object := range ownedConfigMapAndSet(o) {
		value = cmp.Or(value, object.GetAnnotations()[annotation])
	}
	return value
}

// wasBootstrapped reports whether anything shows that the cluster has had a leader. Besides the
// annotation, a cluster ID on a PVC and members in the status prove it, because the operator
// writes both only after the first leader.
func wasBootstrapped(o *Observed) bool {
	for _, object := range ownedConfigMapAndSet(o) {
		// A pending restore sets AnnotationBootstrapped before there is a leader, because its member must not
		// form an empty cluster. The annotation proves nothing in that case.
		annotations := object.GetAnnotations()
		if annotations[v1.AnnotationBootstrapped] == "true" &&
			annotations[v1.AnnotationRestore] != string(resources.RestorePending) {
			return true
		}
	}
	for _, claim := range o.Claims {
		if heldMemberData(claim) {
			return true
		}
	}
	return len(o.Cluster.Status.Members) > 0
}

// recordedPodCount returns the number of pods from the members annotation. The StatefulSet's value
// wins, because a resize changes it first.
func recordedPodCount(o *Observed) (int32, bool) {
	objects := ownedConfigMapAndSet(o)
	slices.Reverse(objects)
	for _, object := range objects {
		count, err := strconv.ParseInt(object.GetAnnotations()[v1.AnnotationMembers], 10, 32)
		if err == nil && count > 0 && count <= v1.MaxReplicas {
			return int32(count), true
		}
	}
	return 0, false
}

// impliedPodCount returns the number of pods if no annotation records it: enough for every PVC with
// a cluster ID, and for every member in the status. Without either, it is spec.replicas.
func impliedPodCount(o *Observed) int32 {
	var count int32
	for name, claim := range o.Claims {
		if ordinal, ok := resources.ClaimOrdinal(o.Cluster.Name, name); ok && heldMemberData(claim) {
			count = max(count, ordinal+1)
		}
	}
	for _, member := range o.Cluster.Status.Members {
		if ordinal, ok := resources.PodOrdinal(o.Cluster.Name, member.Name); ok {
			count = max(count, ordinal+1)
		}
	}
	return cmp.Or(count, o.Cluster.Spec.Replicas)
}

// podsOfVoters returns how many pods it takes to run every voter. The voters come from the leader or, without a leader,
// from the status.
//
// The operator removes a member before its pod, so it never records fewer pods than this. A lower members
// annotation must be an external edit, and Decide overrides it with this result.
func podsOfVoters(o *Observed, view raftView) int32 {
	var voters []string
	if view.leader != nil {
		for _, voter := range view.voters() {
			voters = append(voters, voter.Name)
		}
	} else {
		for _, member := range o.Cluster.Status.Members {
			if member.Role == v1.MemberVoter {
				voters = append(voters, member.Name)
			}
		}
	}
	var pods int32
	for _, name := range voters {
		if ordinal, ok := resources.PodOrdinal(o.Cluster.Name, name); ok {
			pods = max(pods, ordinal+1)
		}
	}
	return pods
}
