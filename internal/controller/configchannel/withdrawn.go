package configchannel

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// withdrawnWarnings names the withdrawn or undone changes that a rollout of the keys brings
// back. An error doesn't stop the rollout, which may be the way out of an outage.
func (p *reconciler) withdrawnWarnings(ctx context.Context) []decision.ConditionReason {
	if p.Matches { // The last rollout had the same keys, so no withdrawn change returns unnoticed.
		return nil
	}
	keys := store.StartOptions{
		ChannelWriteOptions: store.ChannelWriteOptions{Prefix: p.Resource.Spec.Prefix},
		Revision:            p.Keys.Revision,
	}
	found, err := p.store.Withdrawn(ctx, p.store.Namespace, p.Resource.Name, keys)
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
