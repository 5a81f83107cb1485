package configset

import (
	"context"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// A ConfigChannel may never start a rollout of the keys: the store refuses its start, or the
// change has failed in the channel of its spec.after. A pipeline should end then, and not at its timeout.

// readBlocker returns the verdict on keys for which a channel starts no rollout until somebody acts. It returns the
// zero value if the rollout may still come.
func (o *observed) readBlocker(
	ctx context.Context, live, cache client.Reader, s *configsync.Store, channel *v1.ConfigChannel,
) (configsync.ConditionReason, error) {
	var none configsync.ConditionReason
	first, err := o.firstInLine(ctx, live, cache, channel)
	if err != nil {
		return none, err
	}
	if !o.isSeenBy(first) {
		return none, nil
	}
	switch {
	case readyReason(first) == v1.ReasonLayerEmptied:
		// The same commit may still drop the layer, or delete the ConfigChannel.
		return configsync.Reasonf(v1.ReasonDeliveryBlocked, "ConfigChannel %s: %s", first.Name, readyMessage(first)), nil
	case readyReason(first) == v1.ReasonRolloutRefused:
		return configsync.Reasonf(v1.ReasonKeysRefused, "ConfigChannel %s: %s", first.Name, readyMessage(first)), nil
	case readyReason(first) == v1.ReasonAfterWithdrawn:
		// No ConfigChannel owns the channel that withdrew the change, so no retry comes.
		return withdrawnEarlier(first.Spec.After, "", channel), nil
	case first == channel || !isFinalWithdrawal(&first.Status):
		return none, nil
	}
	// A fix that only deletes a key raises no revision, so compare the content too.
	withdrawn, err := o.compareWithRelease(ctx, s, first, first.Status.Rollout.Release)
	if withdrawn != sameContent {
		return none, err
	}
	earlier := o.readExports(ctx, cache, first.Name)
	earlier.channel = first
	return withdrawnEarlier(first.Name, earlier.failedPodMessage(), channel), earlier.err
}

// withdrawnEarlier returns the verdict on a change that was withdrawn before it reached a channel.
// failedPod may be empty.
func withdrawnEarlier(withdrawnIn, failedPod string, channel *v1.ConfigChannel) configsync.ConditionReason {
	details := strings.TrimSpace(failedPod + " ConfigChannel " + channel.Name + ": " + readyMessage(channel))
	return configsync.Reasonf(v1.ReasonKeysWithdrawn, "The change was withdrawn in channel %s. %s", withdrawnIn, details)
}

// firstInLine follows spec.after from a channel, as long as each ConfigChannel waits for the next, and returns the
// last one. For example, it returns dev if prod waits for staging, and staging for dev.
func (o *observed) firstInLine(
	ctx context.Context, live, cache client.Reader, channel *v1.ConfigChannel,
) (*v1.ConfigChannel, error) {
	if !awaitsOtherChannel(channel) {
		return channel, nil
	}
	var all v1.ConfigChannelList
	if err := cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	// Outdated statuses may form a cycle, so bound the steps.
	for range all.Items {
		i := slices.IndexFunc(all.Items, func(other v1.ConfigChannel) bool {
			ownsChannel := other.Name == channel.Spec.After && other.Status.ClusterID == o.clusterID
			return ownsChannel && sharesStore(o.set, &other, other.Spec.Cluster, other.Spec.Namespace)
		})
		if i < 0 || !awaitsOtherChannel(channel) {
			break
		}
		// Read it from the API server, so that its next change wakes an idle ConfigSet.
		channel = new(v1.ConfigChannel)
		if err := live.Get(ctx, client.ObjectKeyFromObject(&all.Items[i]), channel); err != nil {
			return nil, err
		}
		channel = o.visibleChannel(channel)
	}
	return channel, nil
}

// isSeenBy reports whether a channel's status describes its current spec, and the ConfigSet's keys.
func (o *observed) isSeenBy(channel *v1.ConfigChannel) bool {
	status := &channel.Status
	sawKeys := status.Revision >= int64(o.lastWrite(o.keysOf(channel)))
	return sawKeys && status.ObservedGeneration == channel.Generation
}

func awaitsOtherChannel(channel *v1.ConfigChannel) bool {
	reason := readyReason(channel)
	return reason == v1.ReasonAwaitingChannel || reason == v1.ReasonAfterWithdrawn
}

func readyReason(channel *v1.ConfigChannel) string {
	return configsync.ReadyReason(&channel.Status.SyncStatus)
}
