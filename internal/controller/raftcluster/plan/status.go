package plan

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Status derives the RaftCluster's status from an observation and its plan.
func Status(o *Observed, plan Plan) v1.RaftClusterStatus {
	cluster := o.Cluster
	status := *cluster.Status.DeepCopy()
	status.ObservedGeneration = cluster.Generation
	if plan.identity.clusterID != "" {
		status.ClusterID = plan.identity.clusterID
	}
	status.Selector = metav1.FormatLabelSelector(&metav1.LabelSelector{
		MatchLabels: resources.SelectorLabels(cluster.Name),
	})
	status.Endpoint = resources.ClientURL(cluster.Name, cluster.Namespace, o.UsesTLS())
	status.Replicas, status.ReadyReplicas = 0, 0
	if set := o.StatefulSet(); set != nil {
		status.Replicas = set.Status.Replicas
	}
	for _, pod := range o.Pods {
		if PodReady(pod) {
			status.ReadyReplicas++
		}
	}
	status.Leader = plan.view.followedLeader
	if plan.view.leader != nil {
		status.Leader = plan.view.leader.Name
	}
	if status.Leader == "" && isBrieflyUnreachable(o, plan) {
		status.Leader = cluster.Status.Leader
	}
	status.Members = plan.view.memberStatuses(o)
	recordStaleBeforeUpdate(o, plan.identity, status.Members)
	status.CurrentVersion = currentVersion(status.Members)
	status.TargetVersion = targetVersion(o, plan.identity)
	status.Store = storeStatus(o, plan)
	status.Access = accessStatus(o, plan)
	status.Backup = backupStatus(o)
	status.Restore = restoreStatus(o, plan)
	removeUnusedConditions(o, &status)
	status.Voters, status.Learners = 0, 0
	for _, member := range status.Members {
		if member.Role == v1.MemberVoter {
			status.Voters++
		} else {
			status.Learners++
		}
	}
	for _, condition := range conditionsOf(o, plan) {
		condition.LastTransitionTime = metav1.NewTime(o.Now) // or SetStatusCondition would read the clock
		meta.SetStatusCondition(&status.Conditions, condition)
	}
	status.SinglePointOfFailure = singlePointOfFailureStatus(o, plan, &status)
	return status
}

// removeUnusedConditions removes the conditions of the optional features that the cluster no longer uses.
func removeUnusedConditions(o *Observed, status *v1.RaftClusterStatus) {
	cluster := o.Cluster
	if cluster.Spec.Backup == nil {
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionBackupsCurrent)
	}
	if cluster.Spec.Encryption == nil {
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionEncryptionCurrent)
	}
	if len(o.BundleNamespaces()) == 0 {
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionCABundlesCurrent)
	}
	if !o.UsesIdentity() {
		meta.RemoveStatusCondition(&status.Conditions, v1.ConditionIdentityReady)
	}
}

// currentVersion returns the oldest version that a member is known to run, or "" if none is known.
func currentVersion(members []v1.MemberStatus) string {
	oldest := ""
	for _, member := range members {
		if member.Version != "" && (oldest == "" || isOlder(member.Version, oldest)) {
			oldest = member.Version
		}
	}
	return oldest
}

// targetVersion returns the version that the pods with the current template report, because an image
// name doesn't reveal it. It is empty until the first of them responds. If they all stop responding,
// it keeps its last value.
func targetVersion(o *Observed, id identity) string {
	set := o.StatefulSet()
	if set == nil || set.Status.ObservedGeneration != set.Generation {
		return ""
	}
	outdated := map[string]bool{}
	for _, pod := range outdatedPods(o, id, set) {
		outdated[pod.Name] = true
	}
	newest := ""
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status == nil || status.Version == "" || outdated[name] {
			continue
		}
		if newest == "" || isOlder(newest, status.Version) {
			newest = status.Version
		}
	}
	if newest == "" && len(outdated) < len(o.Pods) {
		return o.Cluster.Status.TargetVersion
	}
	return newest
}

// isOlder compares semantic versions. Other strings count as older than any semantic version, and
// are compared alphabetically among themselves.
func isOlder(a, b string) bool {
	x, errX := version.ParseSemantic(a)
	y, errY := version.ParseSemantic(b)
	switch {
	case errX == nil && errY == nil && !x.EqualTo(y):
		return x.LessThan(y)
	case (errX == nil) != (errY == nil):
		return errX != nil
	}
	return strings.Compare(a, b) < 0
}
