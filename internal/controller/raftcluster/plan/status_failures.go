package plan

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file reports the operator's failed requests in the status. The owner of a RaftCluster often can't read the
// operator's log.

// failureGrace is how long requests must fail before the status says so. A single conflict or timeout is normal.
const failureGrace = 10 * time.Second

// errorBytesMax limits a quoted error, so that the remedy behind it fits into the condition's message.
const errorBytesMax = 700

// budgetRemedy follows the error of a request that a policy about PodDisruptionBudgets may have refused.
const budgetRemedy = ". If a policy about PodDisruptionBudgets is the cause, exempt this cluster from it, " +
	"or set spec.disruptionBudget.mode to Disabled"

// FailingSince returns the plan with the error of a request, if such requests have failed for long enough. The
// conditions Ready and Reconciling then quote it.
func (p Plan) FailingSince(o *Observed, since time.Time, message string) Plan {
	if o.Now.Sub(since) >= failureGrace {
		p.failures += fmt.Sprintf("; a request of the operator keeps failing: %s", message)
	}
	return p
}

// DescribeRefusal returns the message for an object that the API server refused to apply. It names
// spec.disruptionBudget if that field would get the operator past the rejection. The operator never weakens the PDB
// by itself, because a drain could then cost the quorum.
func DescribeRefusal(o *Observed, object Object, err error) string {
	message := shorten(err.Error(), errorBytesMax)
	switch object := object.(type) {
	case *policyv1.PodDisruptionBudget:
		return message + budgetRemedy
	case *appsv1.StatefulSet:
		// A common policy refuses a workload whose PDB allows no eviction.
		if allowsNoEviction(o.disruptionBudget(), *object.Spec.Replicas) {
			return message + budgetRemedy
		}
	}
	return message
}

// allowsNoEviction reports whether a PDB, which may be nil, needs all of a number of pods.
func allowsNoEviction(pdb *policyv1.PodDisruptionBudget, pods int32) bool {
	if pdb == nil || pdb.Spec.MinAvailable == nil {
		return false
	}
	return resources.GuardOf(pdb).Closed || pdb.Spec.MinAvailable.IntValue() >= int(pods)
}
