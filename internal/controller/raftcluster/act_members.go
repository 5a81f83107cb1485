package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// This file executes the steps that call a Raft member, and writes status.operation. That field records a change
// of several steps, such as a member's replacement, so that a restarted operator can resume it. errOutdated
// means that nothing was changed, and the next reconcile decides again.

// changeTimeout limits a change request to the leader. After a timeout, the members' next status shows whether
// the change took effect.
const changeTimeout = 5 * time.Second

// readUnchanged reads the RaftCluster live. It returns errOutdated if the spec or
// status.operation has changed since the observation.
func (r *Reconciler) readUnchanged(ctx context.Context, observed *v1.RaftCluster) (*v1.RaftCluster, error) {
	live := &v1.RaftCluster{}
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(observed), live); err != nil {
		return nil, fmt.Errorf("read the resource: %w", err)
	}
	if live.UID != observed.UID || live.Generation != observed.Generation ||
		!plan.SameOperation(live.Status.Operation, observed.Status.Operation) {
		return nil, errOutdated
	}
	return live, nil
}

// writeOperation sets status.operation, or clears it if operation is nil. It returns errOutdated if the spec or
// the recorded operation has changed since the observation.
func (r *Reconciler) writeOperation(ctx context.Context, o *plan.Observed, operation *v1.Operation) error {
	live, err := r.readUnchanged(ctx, o.Cluster)
	if err != nil {
		return err
	}
	after := live.DeepCopy()
	if operation != nil {
		operation = operation.DeepCopy()
		if operation.StartedTime.IsZero() {
			operation.StartedTime = metav1.Now().Rfc3339Copy()
		}
	}
	// Clearing a quorum recovery completes it. The same patch records it in status.recovery.
	if ended := plan.ActiveRecovery(live); ended != nil && operation == nil {
		after.Status.Recovery = &v1.RecoveryStatus{
			Survivor:      ended.Target,
			FromClusterID: ended.FromClusterID,
			CompletedTime: metav1.Now().Rfc3339Copy(),
		}
	}
	after.Status.Operation = operation
	patch := client.MergeFromWithOptions(live, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Status().Patch(ctx, after, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("write the operation: %w", err)
	}
	// The reconcile's final status patch must be based on this version.
	o.Cluster = after
	return nil
}

// changeMembership asks the leader for one membership change. The leader refuses it if the membership has
// changed since the plan was made.
func (r *Reconciler) changeMembership(ctx context.Context, o *plan.Observed, step plan.ChangeMembership) error {
	return r.callMember(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		return r.Members.ChangeMembership(ctx, baseURL, access, step.Change)
	})
}

func (r *Reconciler) transferLeadership(ctx context.Context, o *plan.Observed, step plan.TransferLeadership) error {
	return r.callMember(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		return r.Members.TransferLeadership(ctx, baseURL, access, step.Successor)
	})
}

// changeStore asks the leader to change the store's settings. It remembers a failure, to report it in the status
// and to delay the retry.
func (r *Reconciler) changeStore(ctx context.Context, o *plan.Observed, step plan.ChangeStore) error {
	return r.callMember(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		err := r.Members.ChangeStore(ctx, baseURL, access, step.StoreChange)
		r.recordStoreOutcome(o, step.StoreChange, err)
		return err
	})
}

// recordStoreOutcome stores a change's failure twice: in the observation for this reconcile's status, and in
// r.state for later reconciles. A nil err clears both.
func (r *Reconciler) recordStoreOutcome(o *plan.Observed, change admin.StoreChange, err error) {
	var failure plan.StoreFailure
	if err != nil {
		failure = plan.StoreFailure{Change: change, At: o.Now}
	}
	if problem, ok := errors.AsType[*admin.Problem](err); ok && problem.Outcome != admin.OutcomeUnknown {
		failure.Refusal = problem.Error()
	}
	// Failures of the access mode are kept apart, because another condition reports them.
	key := client.ObjectKeyFromObject(o.Cluster)
	if change.AccessMode != "" {
		o.AccessFailure = failure
		r.state.accessFailures.set(key, o.Cluster.UID, failure)
	} else {
		o.StoreFailure = failure
		r.state.storeFailures.set(key, o.Cluster.UID, failure)
	}
}

// memberError is a member's error response. It is reported in the status, and the request is retried later.
type memberError struct {
	name    string
	problem *admin.Problem
}

func (e *memberError) Error() string {
	return fmt.Sprintf("%s refused the request: %s (%s)", e.name, e.problem.Title, e.problem.Code)
}

// callMember calls ask with a member's URL and current credentials. It first checks that the spec and
// status.operation, which justify the request, are unchanged. It returns the member's error response as a
// memberError.
func (r *Reconciler) callMember(
	ctx context.Context,
	o *plan.Observed,
	member string,
	ask func(ctx context.Context, baseURL string, access Access) error,
) error {
	if _, err := r.readUnchanged(ctx, o.Cluster); err != nil {
		return err
	}
	// observeSecrets also writes to the observation. Only the credentials are needed, so give it a scratch one.
	access, err := r.observeSecrets(ctx, r.Live, &plan.Observed{Cluster: o.Cluster, Owned: maps.Clone(o.Owned)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = ask(ctx, o.OpsURL(member), access.forPod(o.Pods[member]))
	if problem, ok := errors.AsType[*admin.Problem](err); ok {
		return &memberError{name: member, problem: problem}
	}
	return err
}
