package configset

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// A deploy succeeds once every workload that reads the keys through an export of a ConfigChannel runs them.
// conditions.go gives the result of one channel, and this file combines the results of all. The worst counts.

// maxChannels is the limit of status.channels, and of the channels in a store namespace.
const maxChannels = 256

// verdict is what deploy tools learn about a ConfigSet's keys. Its reason is "" if they should only read Ready.
type verdict struct {
	configsync.ConditionReason
	// err is the first error of a read.
	err error
	// channels, unusedCopies and digest are for status.channels, status.unusedCopies and status.deliveredDigest.
	channels     []v1.ChannelOfKeys
	unusedCopies []string
	digest       string
	// hasFailedBake is set if deploy tools should give up on the reason ContentRejected.
	hasFailedBake bool
	// changesOnlyLayers is that of the delivery that gave the reason.
	changesOnlyLayers bool
	// laterReason is the true reason behind Baking, if only resources of a later sync wave keep the keys from the pods.
	laterReason string
}

// worstFirst orders the reasons of the channels' results.
var worstFirst = []string{
	v1.ReasonKeysRefused, v1.ReasonKeysWithdrawn, v1.ReasonContentRejected,
	v1.ReasonChannelMissing, v1.ReasonChannelMismatch, v1.ReasonDeliveryBlocked,
	v1.ReasonDelivering, v1.ReasonBaking, v1.ReasonDelivered,
}

// affectsVerdict reports whether a ConfigSet needs a reconcile after a change of another resource.
func affectsVerdict(changed, resource client.Object) bool {
	set, _ := resource.(*v1.ConfigSet)
	if metav1.IsControlledBy(changed, set) || configsync.Declares(set, changed) {
		return true
	}
	switch changed := changed.(type) {
	case *v1.ConfigSet:
		return len(importsFrom(changed, set, set.Status.Channels)) > 0
	case *v1.ConfigChannel:
		return isNamedBy(set, changed) || rollsOutKeysOf(changed, set)
	case *v1.ConfigExport:
		source := &changed.Spec.Source
		overlaps := func(layer string) bool {
			return strings.HasPrefix(layer, set.Spec.Prefix) || strings.HasPrefix(set.Spec.Prefix, layer)
		}
		concerns := func(c v1.ChannelOfKeys) bool {
			return c.Name == source.Channel || remedy.IsTypo(source.Channel, c.Name) ||
				slices.ContainsFunc(ownLayers(source), overlaps)
		}
		// An export that blocks the verdict may name none of these channels.
		last := meta.FindStatusCondition(set.Status.Conditions, v1.ConditionStalled)
		isBlocked := last != nil && last.Reason == v1.ReasonDeliveryBlocked
		mayBlock := changed.Namespace == set.Namespace &&
			(isBlocked || (source.Channel != "" && slices.ContainsFunc(ownLayers(source), overlaps)))
		return sharesStore(set, changed, changed.Spec.Cluster, source.Namespace) &&
			(mayBlock || slices.ContainsFunc(set.Status.Channels, concerns))
	}
	return false
}

func isNamedBy(set *v1.ConfigSet, channel *v1.ConfigChannel) bool {
	return channel.Namespace == set.Namespace && channel.Name == set.Spec.WaitFor
}

func listsChannel(channels []v1.ChannelOfKeys, name string) bool {
	return slices.ContainsFunc(channels, func(c v1.ChannelOfKeys) bool { return c.Name == name })
}

// listChannels returns the cached ConfigChannels that roll out a part of the ConfigSet's prefix, sorted by name. A
// ConfigChannel of another Kubernetes namespace must own its channel, or any team could hold up the verdict.
func (o *observed) listChannels(ctx context.Context, cache client.Reader) ([]v1.ConfigChannel, error) {
	var all v1.ConfigChannelList
	err := cache.List(ctx, &all, client.UnsafeDisableDeepCopy)
	channels := configsync.Keep(all.Items, func(c *v1.ConfigChannel) bool {
		ownsChannel := c.Status.ClusterID != "" && !isRefused(&c.Status.SyncStatus)
		isLeaving := c.DeletionTimestamp != nil || o.isRetired(c)
		return rollsOutKeysOf(c, o.set) && !isLeaving && (c.Namespace == o.set.Namespace || ownsChannel)
	})
	slices.SortFunc(channels, func(a, b v1.ConfigChannel) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Namespace, b.Namespace))
	})
	return channels, err
}

// isRefused reports whether a resource lacks an access rule, or an entry in the RaftCluster's spec.configFrom.
func isRefused(status *v1.SyncStatus) bool {
	reason := configsync.ReadyReason(status)
	return reason == v1.ReasonForbidden || reason == v1.ReasonNamespaceNotAllowed
}

// readChannels returns a delivery with the ConfigChannel and the exports for each channel of the keys, beginning with
// that of spec.waitFor. It reads only from Kubernetes. A verdict must not rest on a cached stable release.
func (o *observed) readChannels(ctx context.Context, live, cache client.Reader) (all []delivery, digest string) {
	listed, err := o.listChannels(ctx, cache)
	if err != nil {
		return []delivery{{err: err}}, ""
	}
	named := client.ObjectKey{Namespace: o.set.Namespace, Name: o.set.Spec.WaitFor}
	var keys []client.ObjectKey
	if named.Name != "" {
		keys = append(keys, named)
	}
	for i := range listed {
		if !isNamedBy(o.set, &listed[i]) {
			keys = append(keys, client.ObjectKeyFromObject(&listed[i]))
		}
	}
	for _, key := range keys {
		d := o.readExports(ctx, cache, key.Name)
		d.isNamed = key == named
		channel := new(v1.ConfigChannel)
		err := live.Get(ctx, key, channel)
		d.err = cmp.Or(d.err, client.IgnoreNotFound(err))
		if err == nil {
			d.channel = o.visibleChannel(channel)
			d.exports = slices.DeleteFunc(d.exports, func(e v1.ConfigExport) bool { return o.isExcluded(&e, channel) })
		}
		if d.isNamed || d.channel != nil || d.err != nil {
			all = append(all, d)
		}
	}
	digest = o.deliveryDigest(all)
	for i := range all {
		all[i].wasDelivered = o.isDeliveredDigest(digest)
		o.dropFailingPassiveExports(&all[i])
	}
	return all, digest
}

// readVerdict returns the verdict on the keys, once any transaction of a decision is done.
func (o *observed) readVerdict(ctx context.Context, d *configsync.Driver, s *configsync.Store, next decision) verdict {
	ready := next.ready
	all, digest := o.readChannels(ctx, d.Live, d.Cache)
	if ready.Reason != v1.ReasonSynced {
		return verdict{ConditionReason: o.verdictWithoutKeys(ready, all), channels: o.set.Status.Channels}
	}
	// A channel without keys or a release has nothing to deliver, as for a future environment.
	all = slices.DeleteFunc(all, func(c delivery) bool {
		return !c.isNamed && c.err == nil && c.channel.Status.Stable == "" && len(o.keysOf(c.channel)) == 0
	})
	// The keys are newer than the status if the operator was stopped between its two writes.
	hasNewKeys := next.writesKeys() || o.isNewerThanStatus(slices.Collect(maps.Keys(o.declared)))
	isNewChange := hasNewKeys && !o.wasApplied(&o.set.Status)
	for i, c := range all {
		if c.channel != nil {
			all[i] = o.readDelivery(ctx, d.Live, d.Cache, s, c)
			hasChangedKeys := o.wasChanged(c.channel)
			if isNewChange {
				hasChangedKeys = o.isNewerThanStatus(o.keysOf(c.channel))
			}
			all[i].isChanged = hasChangedKeys || all[i].isUnderWay()
		}
	}
	if err := o.findAbandonedChannels(ctx, d.Cache, s); err != nil {
		all = append(all, delivery{err: err})
	}
	v := o.combineWaves(all, o.otherExports(ctx, d.Cache, all), ready)
	if v.err != nil && !isNewChange {
		v.channels = o.set.Status.Channels
	}
	if o.childVerdict.Reason != "" { // The statuses that gave the verdict may describe other specs.
		v = verdict{ConditionReason: o.childVerdict, err: v.err, channels: v.channels}
	}
	v.digest = digest
	v.warn(o.importersLeftBehind(v.channels)...)
	v.ConditionReason = o.withImportNotes(v.ConditionReason)
	return v
}

// verdictWithoutKeys returns the verdict while the store doesn't have the declared keys.
func (o *observed) verdictWithoutKeys(ready configsync.ConditionReason, all []delivery) configsync.ConditionReason {
	switch {
	case slices.Contains(mistakes, ready.Reason) && !o.awaitsSourceRelease:
		return ready
	case len(all) > 0:
		return deliveryCondition(o.set, ready, all[0])
	case len(o.set.Spec.Environments) > 0: // Their channels come only after the first write.
		return deliveryCondition(o.set, ready, delivery{})
	case o.isSpecInvalid && ready == o.dataFailure, o.harms != nil:
		// Flux applies no further commit while it waits for a resource, and only a commit can correct the spec.
		return configsync.Reasonf(v1.ReasonKeysRefused, "%s", ready.Message)
	case o.awaitsSourceRelease:
		return configsync.Reasonf(v1.ReasonDelivering, "%s", ready.Message)
	}
	return configsync.ConditionReason{}
}

// keysOf returns the declared keys that a channel rolls out.
func (o *observed) keysOf(channel *v1.ConfigChannel) []string {
	return o.declaredUnder(configsync.RolledOutPrefixes(channel, o.set))
}

// isNewerThanStatus reports whether one of some keys was written after the revision of the ConfigSet's status.
func (o *observed) isNewerThanStatus(keys []string) bool {
	return o.lastWrite(keys) > uint64(o.set.Status.Revision)
}

// wasChanged reports whether the status says that the last change concerns a channel. For a channel that the status
// doesn't list yet, it asks whether the channel has a key of the last write.
func (o *observed) wasChanged(channel *v1.ConfigChannel) bool {
	if listed := o.set.Status.Channels; listsChannel(listed, channel.Name) {
		return slices.Contains(listed, v1.ChannelOfKeys{Name: channel.Name, Changed: true})
	}
	return o.lastWrite(o.keysOf(channel)) == o.lastWrite(slices.Collect(maps.Keys(o.declared)))
}

// combineChannels returns the worst result of the channels that count, with the warnings of all.
func (o *observed) combineChannels(all []delivery, ready configsync.ConditionReason) (v verdict) {
	var names, warnings []string
	var counted delivery
	for _, d := range all {
		v.err = cmp.Or(v.err, d.err)
		if d.channel != nil && len(v.channels) < maxChannels {
			v.channels = append(v.channels, v1.ChannelOfKeys{Name: d.channel.Name, Changed: d.isChanged})
		}
		result := deliveryCondition(o.set, ready, d)
		if !d.counts(result, all) {
			if d.isWithdrawn() || (d.isPaused() && !podsRunKeys(result)) {
				warnings = append(warnings,
					fmt.Sprintf("ConfigChannel %s lacks the keys, and says %s.", d.channel.Name, readyReason(d.channel)))
			}
			continue
		}
		if d.channel != nil {
			names = append(names, d.channel.Name)
		}
		if podsRunKeys(result) {
			parts := strings.Split(result.Message, warningPrefix)
			result.Message = parts[0]
			warnings = append(warnings, parts[1:]...)
		}
		if v.Reason == "" || slices.Index(worstFirst, result.Reason) < slices.Index(worstFirst, v.Reason) {
			v.ConditionReason, v.changesOnlyLayers = result, d.changesOnlyLayers
		}
		counted.exports = append(counted.exports, d.exports...)
	}
	if len(all) > 0 && v.Reason == "" {
		v.ConditionReason = configsync.Reasonf(v1.ReasonDelivered, "The store has the keys.")
	}
	if v.Reason == v1.ReasonDelivered && len(names) > 1 {
		v.Message = fmt.Sprintf("The stable releases of the ConfigChannels %s have the keys.", configsync.QuoteSome(names))
	}
	v.warn(warnings...)
	v.unusedCopies = counted.unusedCopies()
	v.hasFailedBake = counted.hasFailedBake()
	return v
}

// counts reports whether a channel's result is a part of the verdict. all has the deliveries of all channels.
func (d delivery) counts(result configsync.ConditionReason, all []delivery) bool {
	first := all[0]
	failures := []string{
		v1.ReasonKeysRefused, v1.ReasonKeysWithdrawn, v1.ReasonContentRejected, v1.ReasonDeliveryBlocked,
	}
	switch {
	case d.isNamed, d.err != nil:
		return true
	case d.isSkipped:
		return false
	case d.isChanged && (slices.Contains(failures, result.Reason) || d.isInFirstRetry()):
		return true
	case d.isPaused():
		return podsRunKeys(result) && !first.isNamed // A person starts its rollouts.
	case !first.isNamed:
		// The withdrawal of an earlier change fails no change that concerns only other channels.
		return d.isChanged || !d.isWithdrawn() || !slices.ContainsFunc(all, func(c delivery) bool { return c.isChanged })
	}
	return d.isChanged && !first.isChanged // The channel of spec.waitFor then proves nothing about this change.
}

// warningPrefix precedes each warning in the message of a success.
const warningPrefix = " Warning: "

// warn adds warnings to a success.
func (v *verdict) warn(warnings ...string) {
	if podsRunKeys(v.ConditionReason) {
		sentences := append([]string{v.Message}, warnings...)
		v.ConditionReason = configsync.Reasonf(v.Reason, "%s", strings.Join(sentences, warningPrefix))
	}
}
