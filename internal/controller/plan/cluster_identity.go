package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file decides which Raft cluster the existing objects and PVCs belong to, and whether this RaftCluster may
// use them. It stops the operator where going on could mix two clusters' data, or form an empty cluster in place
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
	explanation
	stalled bool
	// remedy is the step that removes the blocker, if there is one.
	remedy Step
}

func stalled(reason, format string, args ...any) *blocker {
	return &blocker{explanation: explainf(reason, format, args...), stalled: true}
}

func waiting(reason, format string, args ...any) *blocker {
	return &blocker{explanation: explainf(reason, format, args...)}
}

// checkOwners returns a blocker unless this RaftCluster controls every object in o.Owned, and none
// is being deleted.
func checkOwners(o *Observed) *blocker {
	var foreign, leaving []string
	var orphans []Object
	for _, key := range sortedNames(o.Owned) {
		object := o.Owned[key]
		if _, policy := object.(*networkingv1.NetworkPolicy); policy &&
			o.Cluster.Spec.NetworkPolicy.Mode == v1.NetworkPolicyDisabled {
			continue // The user may have their own policy of this name.
		}
		if _, cron := object.(*batchv1.CronJob); cron {
			continue // A conflict over the CronJob stops only backups, and BackupsCurrent reports it.
		}
		switch controller := metav1.GetControllerOf(object); {
		// This RaftCluster controls the object, as it should.
		case controller != nil && controller.UID == o.Cluster.UID && object.GetDeletionTimestamp() == nil:
		case isOrphan(o.Cluster, object) && object.GetDeletionTimestamp() == nil:
			orphans = append(orphans, object)
		// The object is about to disappear. After the two cases above, an owned or orphaned object is being
		// deleted. An owner with this name but another UID is a deleted RaftCluster.
		case controller != nil && controller.UID == o.Cluster.UID,
			refersToClusterName(controller, o.Cluster), isOrphan(o.Cluster, object):
			leaving = append(leaving, Describe(object))
		default:
			foreign = append(foreign, Describe(object))
		}
	}
	if len(foreign) > 0 {
		return stalled(v1.ReasonNameConflict, "%s already exists and doesn't belong to this RaftCluster. Give this RaftCluster another name, or delete the object if nothing needs it",
			strings.Join(foreign, ", "))
	}
	if len(leaving) > 0 {
		return waiting(v1.ReasonWaitingForDeletion, "%s is being deleted", strings.Join(leaving, ", "))
	}
	if len(orphans) > 0 {
		return planAdoption(o, orphans)
	}
	return nil
}

// refersToClusterName reports whether an owner reference is to a RaftCluster with this one's name. It doesn't
// compare UIDs, so it also matches a deleted predecessor.
func refersToClusterName(owner *metav1.OwnerReference, cluster *v1.RaftCluster) bool {
	return owner != nil && owner.Kind == v1.KindRaftCluster && owner.Name == cluster.Name &&
		strings.HasPrefix(owner.APIVersion, v1.GroupVersion.Group+"/")
}

// Describe returns an object's kind and name, for messages.
func Describe(object Object) string {
	kind := fmt.Sprintf("%T", object)
	return kind[strings.LastIndex(kind, ".")+1:] + " " + object.GetName()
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
	id := identity{clusterID: strings.ReplaceAll(string(o.Cluster.UID), "-", ""), podCount: impliedPodCount(o)}
	// At most one ID is left.
	for known := range idSources {
		id.clusterID = known
	}
	if len(idSources) == 0 && o.Cluster.Status.ClusterID != "" {
		id.clusterID = o.Cluster.Status.ClusterID
	}
	id.bootstrapped = wasBootstrapped(o)
	if members, ok := recordedPodCount(o); ok {
		id.podCount = members
	}
	if o.AwaitsRestore() {
		// A restore starts with one member, and scales out once that member leads.
		id.podCount = 1
	}
	return id, nil
}

// conflictAdvice tells a user how to resolve different cluster IDs without losing data.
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
		// A pending restore sets AnnotationBootstrapped before there is a leader, so that an older operator
		// forms no empty cluster. The annotation proves nothing in that case.
		annotations := object.GetAnnotations()
		if annotations[v1.AnnotationBootstrapped] == "true" &&
			annotations[v1.AnnotationRestore] != string(resources.RestorePending) {
			return true
		}
	}
	for _, claim := range o.Claims {
		if claim.Annotations[v1.AnnotationClusterID] != "" && !isRetained(claim) {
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
		members, err := strconv.ParseInt(object.GetAnnotations()[v1.AnnotationMembers], 10, 32)
		if err == nil && members > 0 && members <= v1.MaxReplicas {
			return int32(members), true
		}
	}
	return 0, false
}

// impliedPodCount returns the number of pods if no annotation records it: enough for every PVC with
// a cluster ID, and for every member in the status. Without either, it is spec.replicas.
func impliedPodCount(o *Observed) int32 {
	var members int32
	for name, claim := range o.Claims {
		if ordinal, ok := resources.ClaimOrdinal(o.Cluster.Name, name); ok &&
			claim.Annotations[v1.AnnotationClusterID] != "" && !isRetained(claim) {
			members = max(members, ordinal+1)
		}
	}
	for _, member := range o.Cluster.Status.Members {
		if ordinal, ok := resources.PodOrdinal(o.Cluster.Name, member.Name); ok {
			members = max(members, ordinal+1)
		}
	}
	return cmp.Or(members, o.Cluster.Spec.Replicas)
}

// podsOfVoters returns how many pods it takes to run every voter. The voters come from the leader or, without
// one, from the status.
//
// The operator removes a member before its pod, so it never records fewer pods than this. A lower members
// annotation must be an external edit, and Decide overrides it with this result.
func podsOfVoters(o *Observed, v raftView) int32 {
	var voters []string
	if v.leader != nil {
		for _, voter := range v.voters() {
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

// isRetained reports whether a PVC was retained when its member was removed.
func isRetained(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Annotations[v1.AnnotationRemovedMember] != ""
}

// ownedByStatefulSet reports whether a StatefulSet owns a PVC, which is then deleted with it. A
// StatefulSet from an older operator may own PVCs until this operator applies it again.
func ownedByStatefulSet(claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.Kind == "StatefulSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String()
	})
}

// isOrphan reports whether an object has the cluster's labels and no owner. Backup
// tools such as Velero restore objects that way.
func isOrphan(cluster *v1.RaftCluster, object Object) bool {
	labels := object.GetLabels()
	return len(object.GetOwnerReferences()) == 0 &&
		labels[v1.LabelCluster] == cluster.Name && labels[resources.LabelManagedBy] == resources.ManagedBy
}

// planAdoption returns a blocker whose remedy adopts all orphans. If they may not belong with the existing PVCs,
// it returns a stalled blocker instead, and none is adopted.
func planAdoption(o *Observed, orphans []Object) *blocker {
	if problem := adoptionProblem(o); problem != "" {
		return stalled(v1.ReasonNameConflict,
			"the operator can't adopt the objects of an earlier cluster: %s. Restore the volume claims that belong to them. %s. "+
				"Delete the objects only if you don't need their CA and tokens: %s",
			problem, adoptionAdvice, describeAll(orphans))
	}
	adopting := waiting(v1.ReasonAdoptingObjects, "adopting objects that have no owner: %s", describeAll(orphans))
	adopting.remedy = AdoptObjects{orphans}
	return adopting
}

// adoptionProblem explains why the orphans can't be adopted. It returns "" if the PVCs carry one cluster ID and
// no object carries another. Of the objects, only the ConfigMap and the StatefulSet have an ID.
func adoptionProblem(o *Observed) string {
	ids := map[string][]string{}
	note := func(object Object) {
		if id := object.GetAnnotations()[v1.AnnotationClusterID]; id != "" {
			ids[id] = append(ids[id], Describe(object))
		}
	}
	for _, name := range memberClaims(o) {
		if claim := o.Claims[name]; !isRetained(claim) && !belongsToEarlierCluster(o.Cluster, claim) {
			note(claim)
		}
	}
	if len(ids) == 0 {
		return "no volume claim carries a cluster ID"
	}
	for _, key := range sortedNames(o.Owned) {
		note(o.Owned[key])
	}
	if len(ids) > 1 {
		return fmt.Sprintf("the cluster IDs differ (%s)", describeIDs(ids))
	}
	return ""
}

// blockCopiedCluster stops all membership changes in a cluster whose volumes were copied from another namespace,
// such as from prod to staging. Its log still holds the addresses in prod, so any member that it adds would dial
// the original. A recovery that the spec asks for goes ahead: it gives the copy a cluster ID and addresses of
// its own.
func (p Plan) blockCopiedCluster(o *Observed) Plan {
	origin := copiedFrom(o, p.identity.clusterID)
	recovering := ActiveRecovery(o.Cluster) != nil || p.membership.Reason == v1.ReasonRecoveringQuorum ||
		p.membership.Reason == v1.ReasonRecoveryBlocked
	alone := len(p.view.voters()) == 1
	if origin == "" || recovering || (alone && p.membership.stable) { // A single member has no peers to dial.
		return p
	}
	remedy := "To make it a separate cluster, set spec.recovery.quorumLoss.survivor to the member with the newest log (see Available) " +
		"and confirmClusterID to " + p.identity.clusterID
	if p.view.leader != nil { // a recovery is refused while there is a leader
		remedy = "Its membership can't change. Keep spec.replicas as it was, or export the data and import it into a new RaftCluster"
	}
	p.membership = memberAction{
		operation: o.Cluster.Status.Operation,
		stalled:   true,
		explanation: explainf(v1.ReasonCopiedFromNamespace,
			"the volumes in namespace %s are a copy, and their membership has the addresses of namespace %s. %s",
			o.Cluster.Namespace, origin, remedy),
	}
	// Also cancel the leadership transfer that a rolling update may have planned.
	p.update.leaderTransfer = memberAction{}
	return p
}

// copiedFrom returns the namespace from which the volumes were copied, or "". They are a copy if some member
// reports a membership whose addresses are all in one namespace, and that isn't the RaftCluster's.
func copiedFrom(o *Observed, clusterID string) string {
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status == nil || status.ClusterID != clusterID || len(status.Members) == 0 {
			continue
		}
		origin := namespaceOf(o.Cluster.Name, status.Members[0])
		outsideOrigin := func(member admin.Member) bool { return namespaceOf(o.Cluster.Name, member) != origin }
		if origin != "" && origin != o.Cluster.Namespace && !slices.ContainsFunc(status.Members, outsideOrigin) {
			return origin
		}
	}
	return ""
}

// namespaceOf returns NAMESPACE from a member's address POD.CLUSTER-peers.NAMESPACE.svc, or "" if the address
// has another form.
func namespaceOf(cluster string, member admin.Member) string {
	rest, isPod := strings.CutPrefix(member.Address, member.Name+"."+resources.PeersServiceName(cluster)+".")
	namespace, _, isService := strings.Cut(rest, ".svc")
	if !isPod || !isService {
		return ""
	}
	return namespace
}
