package configchannel

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// withdrawnWarnings returns a warning if a rollout of the current keys would bring back changes that were
// withdrawn or undone. For example, a bad timeout stays in the keys after its withdrawal, so a later change of
// another key rolls it out again. An error is only logged, since the rollout may be the way out of an outage.
func (r *reconciler) withdrawnWarnings(ctx context.Context) []decision.ConditionReason {
	if r.observed.MatchesLastRollout { // The last rollout had the same keys, so no withdrawn change returns unnoticed.
		return nil
	}
	options := store.StartOptions{
		ChannelWriteOptions: store.ChannelWriteOptions{Prefix: r.observed.Resource.Spec.Prefix},
		Revision:            r.observed.Keys.Revision,
	}
	found, err := r.store.Withdrawn(ctx, r.store.Namespace, r.observed.Resource.Name, options)
	if err != nil {
		log.FromContext(ctx).Info("Could not check the rollout for withdrawn changes", "cause", err.Error())
		return nil
	}
	if found.Warning == "" {
		return nil
	}
	return []decision.ConditionReason{
		{Reason: "WithdrawnChangesReturn", Message: "The store warns: " + found.Warning + "."},
	}
}
