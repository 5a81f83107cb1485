package plan

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// Status derives the RaftCluster's status from an observation and its plan.
func Status(o *Observed, plan Plan) v1.RaftClusterStatus {
	cluster := o.Cluster
	status := *cluster.Status.DeepCopy()
	status.ObservedGeneration = cluster.Generation
	if plan.identity.clusterID != "" {
		status.ClusterID = plan.identity.clusterID
	}
	status.Selector = metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: resources.SelectorLabels(cluster.Name)})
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
	status.Leader = plan.view.followed
	if plan.view.leader != nil {
		status.Leader = plan.view.leader.Name
	}
	if status.Leader == "" && isBrieflyUnreachable(o, plan) {
		status.Leader = cluster.Status.Leader
	}
	status.Members = plan.view.members(o)
	recordStaleBeforeUpdate(o, plan.identity, status.Members)
	status.CurrentVersion, status.TargetVersion = currentVersion(status.Members), targetVersion(o, plan.identity)
	status.Store = storeStatus(o, plan)
	status.Backup, status.Restore = backupStatus(o), restoreStatus(o, plan)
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
