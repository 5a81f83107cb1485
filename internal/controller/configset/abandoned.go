package configset

import (
	"context"
	"errors"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// If a ConfigChannel is renamed or deleted while an export names it, the store keeps its channel. That channel is
// abandoned: it serves its last release, and gets no more changes. Its exports look healthy, so the verdict fails.

// findAbandonedChannels sets o.abandonedChannels. It reads the store only for a channel without a ConfigChannel.
func (o *observed) findAbandonedChannels(ctx context.Context, cache client.Reader, s *configsync.Store) error {
	exports, err := o.listExports(ctx, cache)
	if err != nil {
		return err
	}
	var resources v1.ConfigChannelList
	if err := cache.List(ctx, &resources, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	o.abandonedChannels = map[string]bool{}
	for i := range exports {
		name := exports[i].Spec.Source.Channel
		isOwner := func(c v1.ConfigChannel) bool {
			return c.Name == name && c.DeletionTimestamp == nil && sharesStore(o.set, &c, c.Spec.Cluster, c.Spec.Namespace)
		}
		_, isKnown := o.abandonedChannels[name]
		if name == "" || isKnown || exports[i].Namespace != o.set.Namespace || slices.ContainsFunc(resources.Items, isOwner) {
			continue
		}
		if o.abandonedChannels[name], err = o.wasRunByOperator(ctx, s, name); err != nil {
			return err
		}
	}
	return nil
}

// wasRunByOperator reports whether a channel has some of the keys, and a ConfigChannel started its last rollout. If a
// person did, that person runs the channel.
func (o *observed) wasRunByOperator(ctx context.Context, s *configsync.Store, name string) (bool, error) {
	channel, err := s.Channel(ctx, s.Namespace, name, store.ChannelOptions{Prefix: o.set.Spec.Prefix})
	if errors.Is(err, store.CodeNoChannel) {
		// The channel may have a wider prefix. Looking there needs more permissions.
		channel, err = s.Channel(ctx, s.Namespace, name, store.ChannelOptions{})
	}
	if errors.Is(err, store.CodeNoChannel) || errors.Is(err, store.CodeForbidden) {
		return false, nil
	}
	if err != nil || channel.Rollout == nil {
		return false, err
	}
	hasKeys := len(o.declaredUnder(channel.Policy.Prefixes())) > 0
	return hasKeys && strings.HasPrefix(channel.Rollout.By, remedy.ConfigChannelAuthor), nil
}

// isStranded reports whether an export's pods read the keys through an abandoned channel.
func (o *observed) isStranded(export *v1.ConfigExport) bool {
	channel := export.Spec.Source.Channel
	isInUse := export.Spec.ReconcilePolicy != v1.ReconcilePaused && !export.Status.Unused
	return o.abandonedChannels[channel] && isInUse && o.isReadBy(export, channel)
}

func strandedVerdict(export *v1.ConfigExport) configsync.ConditionReason {
	return configsync.Reasonf(v1.ReasonDeliveryBlocked, "ConfigExport %s follows channel %s, whose ConfigChannel was "+
		"renamed or deleted, so no change reaches its pods. Correct its spec.source.channel, or restore the ConfigChannel.",
		export.Name, export.Spec.Source.Channel)
}
