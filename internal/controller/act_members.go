package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/plan"
)

// changeTimeout is how long a leader has to carry out a change. What isn't known
// to be done by then shows in the next status.
const changeTimeout = 5 * time.Second

// readUnchanged reads the RaftCluster live. It returns errOutdated if the spec or
// the journal has changed since the observation.
func (r *Reconciler) readUnchanged(ctx context.Context, observed *v1.RaftCluster) (*v1.RaftCluster, error) {
	live := &v1.RaftCluster{}
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(observed), live); err != nil {
		return nil, fmt.Errorf("read the resource: %w", err)
	}
	if live.UID != observed.UID || live.Generation != observed.Generation || !plan.SameOperation(live.Status.Operation, observed.Status.Operation) {
		return nil, errOutdated
	}
	return live, nil
}

// writeOperation writes the journal, if the one that the plan was based on still
// stands and nobody has changed what is asked.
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
	if ended := plan.ActiveRecovery(live); ended != nil && operation == nil {
		after.Status.Recovery = &v1.RecoveryStatus{Survivor: ended.Target, FromClusterID: ended.FromClusterID, CompletedTime: metav1.Now().Rfc3339Copy()}
	}
	after.Status.Operation = operation
	patch := client.MergeFromWithOptions(live, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Status().Patch(ctx, after, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("write the operation: %w", err)
	}
	// The status that this pass writes last is a change of what is there now.
	o.Cluster = after
	return nil
}

// changeMembership asks the leader for one change of the membership that the plan
// was based on; of any other the leader refuses it.
func (r *Reconciler) changeMembership(ctx context.Context, o *plan.Observed, step plan.ChangeMembership) error {
	return r.askLeader(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		return r.Members.ChangeMembership(ctx, baseURL, access, step.Change)
	})
}

func (r *Reconciler) transferLeadership(ctx context.Context, o *plan.Observed, step plan.TransferLeadership) error {
	return r.askLeader(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		return r.Members.TransferLeadership(ctx, baseURL, access, step.Successor)
	})
}

// changeStore notes a failure, for the status and to pause before the retry.
func (r *Reconciler) changeStore(ctx context.Context, o *plan.Observed, step plan.ChangeStore) error {
	return r.askLeader(ctx, o, step.Leader, func(ctx context.Context, baseURL string, access Access) error {
		err := r.Members.ChangeStore(ctx, baseURL, access, step.StoreChange)
		failure, failures := &o.StoreFailure, &r.memory.storeFailures
		if step.AccessMode != "" {
			failure, failures = &o.AccessFailure, &r.memory.accessFailures
		}
		*failure = plan.StoreFailure{}
		if err != nil {
			*failure = plan.StoreFailure{Change: step.StoreChange, At: o.Now}
		}
		if problem := (*admin.Problem)(nil); errors.As(err, &problem) && problem.Outcome != admin.OutcomeUnknown {
			failure.Refusal = problem.Error()
		}
		failures.note(client.ObjectKeyFromObject(o.Cluster), o.Cluster.UID, *failure)
		return err
	})
}

// refusedByMember is a member's refusal of what the operator asked for. It is
// part of what a status tells, and worth another try a little later.
type refusedByMember struct {
	name    string
	problem *admin.Problem
}

func (e *refusedByMember) Error() string {
	return fmt.Sprintf("%s refused the request: %s (%s)", e.name, e.problem.Title, e.problem.Code)
}

// askLeader makes a request to the leader, after a look at whether the journal
// that stands for it is still there.
func (r *Reconciler) askLeader(ctx context.Context, o *plan.Observed, leader string, ask func(ctx context.Context, baseURL string, access Access) error) error {
	if _, err := r.readUnchanged(ctx, o.Cluster); err != nil {
		return err
	}
	access, err := r.observeSecrets(ctx, r.Live, &plan.Observed{Cluster: o.Cluster, Owned: maps.Clone(o.Owned)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = ask(ctx, o.OpsURL(leader), access.to(o.Pods[leader]))
	if problem := (*admin.Problem)(nil); errors.As(err, &problem) {
		return &refusedByMember{leader, problem}
	}
	return err
}
