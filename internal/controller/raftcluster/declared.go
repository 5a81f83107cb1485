package raftcluster

import (
	"context"
	"encoding/json"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/declared"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// syncTimeout limits how long a sync delays the rest of a reconcile. The next sync continues its work.
const syncTimeout = 20 * time.Second

// StoreOpener connects to a member's client port.
type StoreOpener interface {
	// OpenStore returns a client of the member at baseURL.
	OpenStore(baseURL string, access Access) (*store.Client, error)
}

// syncDeclared syncs spec.access.rules and spec.store.namespaces if a sync is due. It returns the plan for the
// state afterwards, in which the access mode may rise.
func (r *Reconciler) syncDeclared(ctx context.Context, o *plan.Observed, next plan.Plan) plan.Plan {
	request, due := plan.DueSync(o, next)
	if due {
		result, err := r.runSync(ctx, o, request)
		if err != nil {
			ctrl.LoggerFrom(ctx).Info("Could not finish the declared rules and namespaces", "error", err.Error())
		}
		r.recordEvents(o.Cluster, plan.SyncEvents(o, next, result)...)
		o.Sync = o.Sync.After(request, result, err)
		r.state.syncs.set(client.ObjectKeyFromObject(o.Cluster), o.Cluster.UID, o.Sync)
		next = plan.Decide(o, r.DefaultImage)
	}
	if request.Leader != "" && o.Sync.Failed() {
		next.RequeueAfter = min(next.RequeueAfter, plan.RequeueStarting)
	}
	return next
}

// runSync runs a sync as the admin. The operator's own token may not change rules, and no rule binds the admin.
func (r *Reconciler) runSync(ctx context.Context, o *plan.Observed, request plan.SyncRequest) (plan.SyncResult, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	// Rules from an outdated spec could bring back a revoked right.
	if _, err := r.readUnchanged(ctx, o.Cluster); err != nil {
		return plan.SyncResult{}, err
	}
	secretName := resources.AdminSecretName(o.Cluster.Name)
	secret, err := r.observeSecret(ctx, o, secretName)
	if err != nil {
		return plan.SyncResult{}, err
	}
	if secret == nil || firstToken(secret) == "" {
		return plan.SyncResult{}, plan.NoTokenError(secretName)
	}
	credentials := Access{Token: firstToken(secret), Authorities: string(o.Certificates.Bundle())}
	url := resources.MemberClientURL(o.Cluster.Name, o.Cluster.Namespace, request.Leader, o.UsesTLS())
	leader, err := r.Stores.OpenStore(url, credentials.forPod(o.Pods[request.Leader]))
	if err != nil {
		return plan.SyncResult{}, err
	}
	return declared.Sync(ctx, declared.Target{
		Store: leader,
		LogReplaced: func(field plan.Field, rules []access.Rule) {
			text, _ := json.Marshal(rules) // Lists of strings always encode.
			ctrl.LoggerFrom(ctx).Info("Replacing access rules", "field", field.String(), "previous", string(text))
		},
	}, request)
}
