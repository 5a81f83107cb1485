package configset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file observes an import's own channels: the ConfigChannels of the ConfigSet's namespace that roll out one of
// its keys. They give the verdict on a candidate, whatever spec.waitFor names.

// ownChannels returns the cached ConfigChannels that roll out one of the keys, with their resource versions.
func ownChannels(
	ctx context.Context, cache client.Reader, set *v1.ConfigSet, keys []string,
) (map[string]string, error) {
	var all v1.ConfigChannelList
	err := cache.List(ctx, &all, client.InNamespace(set.Namespace), client.UnsafeDisableDeepCopy)
	versions := map[string]string{}
	for i := range all.Items {
		channel := &all.Items[i]
		for _, prefix := range configsync.RolledOutPrefixes(channel, set) {
			hasPrefix := func(key string) bool { return strings.HasPrefix(key, prefix) }
			if rollsOutKeysOf(channel, set) && slices.ContainsFunc(keys, hasPrefix) {
				versions[channel.Name] = channel.ResourceVersion
			}
		}
	}
	return versions, err
}

// readOwnChannels reads the named ConfigChannels from the API server. A verdict must not rest on a cached stable
// release.
func (o *observed) readOwnChannels(
	ctx context.Context, live client.Reader, names []string,
) ([]*v1.ConfigChannel, error) {
	var channels []*v1.ConfigChannel
	for _, name := range names {
		channel := new(v1.ConfigChannel)
		if err := live.Get(ctx, client.ObjectKey{Namespace: o.set.Namespace, Name: name}, channel); err != nil {
			return nil, err
		}
		channels = append(channels, channel)
	}
	return channels, nil
}

// readProgress compares the keys at o.revision with the stable releases of the own channels. keys lists the keys of
// one import.
func (o *observed) readProgress(
	ctx context.Context, cache client.Reader, s *configsync.Store, channels []*v1.ConfigChannel, keys []string,
) (ownProgress, error) {
	p := ownProgress{bakes: totalBakes(channels)}
	for _, channel := range channels {
		p.channels = append(p.channels, channel.Name)
		if err := o.findPending(ctx, s, channel, keys, &p); err != nil {
			return p, err
		}
		if o.hasGivenUp(channel, keys) {
			p.withdrawal = o.describeWithdrawal(ctx, cache, channel)
		}
	}
	return p, nil
}

// findPending records in p which keys differ from a channel's stable release. If that release is unknown, as before
// the first rollout or after a restore, only the import counts as pending: it then neither takes a candidate nor
// gives one up.
func (o *observed) findPending(
	ctx context.Context, s *configsync.Store, channel *v1.ConfigChannel, keys []string, p *ownProgress,
) error {
	status := &channel.Status
	if status.Stable == "" || status.CaughtUpClusterID != o.clusterID {
		p.isImportPending = true
		return nil
	}
	policy := store.ChannelPolicy{Prefix: channel.Spec.Prefix, Layers: channel.Spec.Layers}
	for _, prefix := range policy.Prefixes() {
		options := store.DiffOptions{Prefix: prefix, FromRelease: status.Stable, To: o.revision}
		for difference, err := range s.Diff(ctx, s.Namespace, options) {
			switch {
			case errors.Is(err, store.CodeNoRelease), configsync.IsOutsideRelease(err):
				p.isImportPending = true
			case err != nil:
				return err
			case slices.Contains(keys, difference.Key):
				p.isImportPending = true
				p.olderRelease = status.Stable
			default:
				p.areOthersPending = true
			}
		}
	}
	return nil
}

// readOlder reads the imported keys from a release of an own channel. It omits the keys that the release lacks.
func (o *observed) readOlder(
	ctx context.Context, s *configsync.Store, name string, keys []string,
) (sourceRelease, error) {
	older := sourceRelease{name: name, message: "returned to release " + name + ", because the import's source fails"}
	for _, key := range keys {
		entry, err := s.Get(ctx, s.Namespace, key, store.ReadOptions{Release: name})
		if errors.Is(err, store.CodeNotFound) {
			continue
		}
		if err != nil {
			return older, err
		}
		older.puts = append(older.puts, store.Operation{Op: store.OpPut, Key: key, Value: entry.Value, Type: entry.Type})
	}
	older.isStored = len(o.changedBy(older.puts)) == 0
	return older, nil
}

// hasGivenUp reports whether a channel has permanently withdrawn the current keys, and blames them. An inconclusive
// withdrawal may come from the team's own deploy.
func (o *observed) hasGivenUp(channel *v1.ConfigChannel, keys []string) bool {
	status := &channel.Status
	sawKeys := status.ClusterID == o.clusterID && status.Revision >= int64(o.lastWrite(keys))
	if !sawKeys || !isFinalWithdrawal(status) {
		return false
	}
	r := status.Rollout
	return r.State != string(store.RolloutRunning) && r.Cause != string(store.CauseInconclusive)
}

// describeWithdrawal says why a channel has withdrawn its last rollout, and how a pod failed. It doesn't quote the
// channel's Ready message, whose advice is for a team's own change, and is outdated once the import returns.
func (o *observed) describeWithdrawal(ctx context.Context, cache client.Reader, channel *v1.ConfigChannel) string {
	r := channel.Status.Rollout
	text := fmt.Sprintf("Release %s of ConfigChannel %s was %s: %s.", r.Release, channel.Name, r.State, r.Reason)
	for _, export := range o.readExports(ctx, cache, channel.Name).exports {
		if tried := export.Status.Rollout; tried != nil && tried.Release == r.Release && tried.Failure != "" {
			return fmt.Sprintf("%s ConfigExport %s: %s", text, export.Name, tried.Failure)
		}
	}
	return text
}

// totalBakes returns how long the channels bake a change. They work concurrently, unless one names another in
// spec.after.
func totalBakes(channels []*v1.ConfigChannel) (longest time.Duration) {
	for _, channel := range channels {
		var sum time.Duration
		for range channels { // spec.after may form a cycle, so bound the steps.
			sum += bakesOf(channel)
			earlier := slices.IndexFunc(channels, func(c *v1.ConfigChannel) bool { return c.Name == channel.Spec.After })
			if earlier < 0 {
				break
			}
			channel = channels[earlier]
		}
		longest = max(longest, sum)
	}
	return longest
}

// bakesOf returns how long a channel bakes a change. The step "1" bakes twice if the channel has several exports.
func bakesOf(channel *v1.ConfigChannel) time.Duration {
	bakes := len(channel.Spec.Steps)
	if slices.Contains(channel.Spec.Steps, "1") {
		bakes++
	}
	return time.Duration(bakes) * channel.Spec.Bake.Duration // The API server sets a default.
}
