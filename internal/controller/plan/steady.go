package plan

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// isBrieflyUnreachable reports whether the operator has only just lost contact with the leader, and nothing
// shows that the cluster is unavailable.
func isBrieflyUnreachable(o *Observed, plan Plan) bool {
	return o.LeaderSeenLately && available(o, plan).Status == metav1.ConditionUnknown
}

// keepPrevious returns the previous condition if the new one only says that the leader didn't
// answer. Otherwise one slow answer would make several conditions flap to Unknown and back.
func keepPrevious(o *Observed, now metav1.Condition) metav1.Condition {
	before := meta.FindStatusCondition(o.Cluster.Status.Conditions, now.Type)
	waits := now.Type == v1.ConditionReconciling && now.Reason == v1.ReasonWaitingForLeader
	if before == nil || before.ObservedGeneration != o.Cluster.Generation || now.Status != metav1.ConditionUnknown && !waits {
		return now
	}
	return *before
}
