package configchannel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A channel in the store gives its readers a release, which is a snapshot of some keys. A rollout moves them in
// steps from the stable release to a new one. This controller starts a rollout when the keys under the channel's
// prefix change. Package decision chooses each action.

// channelLevel is the feature level that ConfigChannels need.
const channelLevel = 5

// Setup adds the ConfigChannel controller to a manager.
func Setup(mgr manager.Manager, options configsync.Options, server PrometheusOptions) error {
	if err := registerMetrics(); err != nil {
		return err
	}
	c := &controller{prometheus: newPrometheus(server), states: map[client.ObjectKey]*channelState{}}
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigChannels, Object: &v1.ConfigChannel{}, Reconcile: c.reconcile,
		Level: channelLevel, Measure: recordMetrics, Watched: watchedKinds,
		NewList: func() client.ObjectList { return new(v1.ConfigChannelList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigChannel).Spec.Cluster },
		Awaited: map[client.Object]func(client.Object) string{&v1.ConfigSet{}: channelStalledBy},
		Awaits:  client.Object.GetName,
	})
}

type controller struct {
	prometheus *prometheus

	mu     sync.Mutex
	states map[client.ObjectKey]*channelState
}

// channelState is kept in memory between the reconciles of one resource. Losing it only restarts the wait for
// unchanged keys, and the checks' counts and timeouts.
type channelState struct {
	keys   keySummary
	checks checkRunner
	// readers was listed at readersAt, when the channel had the revision readersRevision.
	readers         store.ReaderPage
	readersAt       time.Time
	readersRevision uint64
	// wokeExportsFor is the last channel revision for which exports were woken, and wokeSetsFor the last key
	// revision for which ConfigSets were.
	wokeExportsFor, wokeSetsFor uint64
}

// stateFor returns a resource's state. If the resource is gone, it drops the state and returns nil.
func (c *controller) stateFor(key client.ObjectKey, gone bool) *channelState {
	c.mu.Lock()
	defer c.mu.Unlock()
	if gone {
		delete(c.states, key)
	} else if c.states[key] == nil {
		c.states[key] = new(channelState)
	}
	return c.states[key]
}

// reconcile observes one ConfigChannel, decides and acts until no action is left, and then writes the status.
func (c *controller) reconcile(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	resource := new(v1.ConfigChannel)
	err := d.Live.Get(ctx, key, resource)
	if client.IgnoreNotFound(err) != nil {
		return "", err
	}
	state := c.stateFor(key, err != nil || resource.DeletionTimestamp != nil)
	if state == nil {
		// The resource is gone, or is being deleted.
		return finalize(ctx, d, resource)
	}
	if err := setFinalizer(ctx, d.Client, resource,
		resource.Spec.Retention.WhenDeleted == v1.RetentionDelete); err != nil {
		return "", err
	}
	r, err := c.observe(ctx, d, resource, state)
	if err != nil {
		return "", err
	}
	next := decision.Decide(&r.Observed)
	// Each action changes the channel, so decide again after it. For example, a new channel needs SetPolicy and
	// then Start.
	for i := 0; i < decision.MaxActions && next.Action != decision.None; i++ {
		r.Status = next.Status
		err := r.act(ctx, next)
		if err == nil && !slices.Equal(r.observedPrefixes, r.prefixes()) {
			err = r.read(ctx, state) // The channel has other layers now, and so other keys.
		}
		if errors.Is(err, store.ErrChanged) {
			d.Enqueue(key, 0) // Another client changed the channel.
			return v1.ReasonProgressing, nil
		} else if err != nil {
			r.Failure = decision.ConditionReason(configsync.Explain(err))
		}
		next = decision.Decide(&r.Observed)
	}
	// A round runs each of the spec's Prometheus checks once. Start the next round, and send the results of the
	// last one to the store's leader. If that fails, the round stays unposted for the next reconcile.
	if next.Query != nil {
		state.checks.start(ctx, c.prometheus, next.Query, r.Round, func() { d.Enqueue(key, 0) })
	}
	if len(next.Passed)+len(next.Pending) > 0 && r.postChecks(ctx, next) == nil {
		state.checks.markPosted(r.Round)
	}
	r.wakeExportsAndSets(ctx, state)
	after := resource.DeepCopy()
	after.Status = next.Status
	if err = d.Report(ctx, resource, after, &after.Status.SyncStatus, truncateMessage(next.Ready)); err == nil {
		r.recordEvents(next)
	}
	c.scheduleNextReconcile(r, state, after, next)
	return next.Ready.Reason, err
}

// observe reads the cache and the store. It records an error from the store in Failure, instead of returning it.
func (c *controller) observe(
	ctx context.Context, d *configsync.Driver, resource *v1.ConfigChannel, state *channelState,
) (r *reconciler, err error) {
	var all v1.ConfigChannelList
	if err := d.Cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	var sets v1.ConfigSetList
	if err := d.Cache.List(ctx, &sets, client.InNamespace(resource.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	r = &reconciler{
		driver: d,
		Observed: decision.Observed{
			Resource:      resource,
			Status:        resource.Status,
			Others:        all.Items,
			Quiet:         d.Period,
			HasPrometheus: c.prometheus != nil,
		},
	}
	r.Status.Awaited = isAwaited(resource, sets.Items)
	r.Status.Conditions = conditionsWithStalled(resource, sets.Items)
	if r.store, err = d.Open(ctx, resource, resource.Spec.Namespace, resource.Spec.Prefix); err == nil {
		err = r.read(ctx, state)
	}
	r.Failure = decision.ConditionReason(configsync.Explain(err))
	// Only the decision to retry a withdrawn rollout needs the exports.
	if record := resource.Status.Rollout; record != nil && record.State == string(store.RolloutWithdrawn) {
		r.Exports, err = listExports(ctx, d.ListCached, resource)
		return r, err
	}
	return r, nil
}

// reconciler holds the state of one reconcile of a resource.
type reconciler struct {
	decision.Observed
	driver *configsync.Driver
	store  *configsync.Store
	// observedPrefixes are the prefixes that Keys describes.
	observedPrefixes []string
}

// prefixes returns the sorted prefixes that the channel rolls out. An existing channel's layers count until the
// spec's layers have been applied to it.
func (r *reconciler) prefixes() []string {
	policy := store.ChannelPolicy{Prefix: r.Resource.Spec.Prefix, Layers: r.Resource.Spec.Layers}
	if r.Channel != nil {
		policy.Layers = r.Channel.Policy.Layers
	}
	return slices.Sorted(slices.Values(policy.Prefixes()))
}

// truncateMessage converts a decision's reason for the driver. Reasonf cuts the message to fit an event.
func truncateMessage(condition decision.ConditionReason) configsync.ConditionReason {
	return configsync.Reasonf(condition.Reason, "%s", condition.Message)
}

// recordEvents emits a decision's events.
func (r *reconciler) recordEvents(next decision.Next) {
	for _, condition := range next.Notices {
		r.driver.Record(r.Resource, nil, corev1.EventTypeNormal, truncateMessage(condition))
	}
	for _, condition := range next.Warnings {
		r.driver.Record(r.Resource, nil, corev1.EventTypeWarning, truncateMessage(condition))
	}
}

// act executes a decision's action, and updates r's observations for the next decision. It returns
// store.ErrChanged if the channel has changed since it was read.
func (r *reconciler) act(ctx context.Context, next decision.Next) (err error) {
	s, name, channel, writeOptions := r.store, r.Resource.Name, r.Channel,
		store.ChannelWriteOptions{Prefix: r.Resource.Spec.Prefix}
	if channel != nil {
		writeOptions.IfRevision = channel.Revision
	}
	rolloutOptions := store.RolloutOptions{ChannelWriteOptions: writeOptions, Cause: next.Cause}
	switch next.Action {
	case decision.SetPolicy:
		if channel, err = s.SetChannel(ctx, s.Namespace, name, next.Policy, writeOptions); err == nil {
			// Setting the policy claims the channel, against ConfigChannels of the same name in other
			// namespaces.
			r.Status.ClusterID = r.ClusterID
		} else if errors.Is(err, store.CodeTooMany) {
			err = r.namespaceFull("channel", err)
		} else if errors.Is(err, store.CodeForbidden) && len(next.Policy.Approvers) > 0 {
			err = configsync.Reasonf(v1.ReasonForbidden, "The channel has approvers, so only the access permission changes its policy. No rollout starts until the spec and the channel agree: "+
				"revert the spec, or make the same change with conclave channel set %s. The store says: %s",
				r.CommandArgs(), configsync.Explain(err).Message)
		}
	case decision.Start, decision.StartNow:
		next.Warnings = append(next.Warnings, r.withdrawnWarnings(ctx)...)
		channel, err = r.start(ctx, store.StartOptions{
			ChannelWriteOptions: writeOptions,
			Revision:            r.Keys.Revision,
			Now:                 next.Action == decision.StartNow,
		})
		if err == nil {
			// The new rollout's release was made from the keys.
			r.MatchesLastRollout = true
			next.Notices = append(next.Notices, decision.ConditionReason{
				Reason:  "RolloutStarted",
				Message: fmt.Sprintf("Rollout %d of release %s started.", channel.Rollout.ID, channel.Rollout.Release),
			})
		}
	case decision.Retry:
		channel, err = s.RetryRollout(ctx, s.Namespace, name, next.Retry, rolloutOptions)
		if err == nil {
			next.Notices = append(next.Notices, decision.ConditionReason{
				Reason:  "RolloutRetried",
				Message: fmt.Sprintf("Rollout %d tries release %s again.", channel.Rollout.ID, channel.Rollout.Release),
			})
		}
	case decision.Promote:
		channel, err = s.PromoteRollout(ctx, s.Namespace, name, rolloutOptions)
	case decision.Withdraw:
		channel, err = s.WithdrawRollout(ctx, s.Namespace, name, next.Reason, rolloutOptions)
	case decision.FailCheck:
		channel, err = s.FailCheck(ctx, s.Namespace, name, next.Reason, rolloutOptions)
	case decision.Undo:
		channel, err = s.UndoRollout(ctx, s.Namespace, name, rolloutOptions)
	case decision.Hold:
		channel, err = s.HoldChannel(ctx, s.Namespace, name, next.Reason, writeOptions)
	case decision.None:
	}
	if err != nil {
		return err
	}
	// If the action has changed the stable release, two observations are outdated. The readers' reports were
	// about the old release, so drop them. MatchesStable says whether the stable release has the content of the
	// keys. Without another read, that is known only if the last rollout's release had it, and is now the stable
	// one.
	if r.Channel != nil && channel.Stable != r.Channel.Stable {
		r.MatchesStable, r.Readers = r.MatchesLastRollout && channel.Stable == channel.Rollout.Release, store.ReaderPage{}
	}
	r.Channel = channel
	r.recordEvents(next)
	return nil
}

// postChecks reports to the leader which checks passed, and which need more time. The next reconcile repeats it
// after an error.
func (r *reconciler) postChecks(ctx context.Context, next decision.Next) (err error) {
	s, options := r.store, store.RolloutOptions{
		ChannelWriteOptions: store.ChannelWriteOptions{Prefix: r.Resource.Spec.Prefix},
		ID:                  r.Round.Rollout,
	}
	for _, check := range next.Passed {
		err = cmp.Or(err, s.PassCheck(ctx, s.Namespace, r.Resource.Name, check, r.Round.Step, options))
	}
	for _, check := range next.Pending {
		if pendErr := s.PendCheck(ctx, s.Namespace, r.Resource.Name, check, r.Round.Step,
			options); !errors.Is(pendErr, store.CodeMalformed) {
			err = cmp.Or(err, pendErr) // A store node of 0.3.0 doesn't know the action, and calls it malformed.
		}
	}
	return err
}

// read observes the store. It reads the channel before the keys, so they are never older than its rollout.
func (r *reconciler) read(ctx context.Context, state *channelState) (err error) {
	s, prefix := r.store, r.Resource.Spec.Prefix
	r.ClusterID, r.Level, r.Round = s.ClusterID, s.Level, state.checks.last()
	r.Channel, err = s.Channel(ctx, s.Namespace, r.Resource.Name, store.ChannelOptions{Prefix: prefix})
	if err != nil && !errors.Is(err, store.CodeNoChannel) {
		return err
	}
	r.observedPrefixes = r.prefixes()
	if state.keys, err = readKeys(ctx, s, r.observedPrefixes, state.keys, r.Quiet); err != nil {
		return err
	}
	r.Keys, r.Now = state.keys.Keys, time.Now()
	// There is nothing to compare the keys with before the first rollout, or while the channel has another
	// prefix.
	if r.Channel == nil || r.Channel.Rollout == nil || r.Channel.Policy.Prefix != prefix {
		return nil
	}
	r.readReaders(ctx, state)
	// Compare the keys with the last rollout's release, unless that is deleted (ReleaseRevision is 0), and with
	// the stable release. If both are the same release, one comparison is enough.
	if rollout := r.Channel.Rollout; rollout.ReleaseRevision != 0 {
		if r.MatchesLastRollout, err = r.releaseMatchesKeys(ctx, rollout.Release); err != nil ||
			rollout.Release == r.Channel.Stable {
			r.MatchesStable = r.MatchesLastRollout
			return err
		}
	}
	if r.Channel.Stable != "" {
		r.MatchesStable, err = r.releaseMatchesKeys(ctx, r.Channel.Stable)
	}
	return err
}

// readReaders lists the readers once a period, after each change of the channel, and always after a withdrawal.
// An error only leaves them unknown, so that it can't stop the checks, or the protection of readers after a
// restore.
func (r *reconciler) readReaders(ctx context.Context, state *channelState) {
	mayNeedRetry := r.Channel.Rollout.State == store.RolloutWithdrawn
	// Quiet is also the polling period. With 9/10 of it, a poll that comes slightly early still lists the
	// readers.
	if mayNeedRetry || state.readersRevision != r.Channel.Revision || r.Now.Sub(state.readersAt) >= r.Quiet*9/10 {
		options := store.ReadersOptions{
			Prefix:  r.Resource.Spec.Prefix,
			Channel: r.Resource.Name,
			State:   store.ReaderAccepted,
			Limit:   decision.MaxReaders,
		}
		page, err := r.store.Readers(ctx, r.store.Namespace, options)
		if err != nil {
			log.FromContext(ctx).Error(err, "Could not list the channel's readers")
			page = new(store.ReaderPage)
		}
		state.readers, state.readersAt, state.readersRevision = *page, r.Now, r.Channel.Revision
	}
	r.Readers = state.readers
}

// releaseMatchesKeys reports whether a release has the content of the current keys.
func (r *reconciler) releaseMatchesKeys(ctx context.Context, release string) (bool, error) {
	for _, prefix := range r.observedPrefixes {
		options := store.DiffOptions{Prefix: prefix, FromRelease: release, To: r.Keys.Revision}
		// The first difference or error decides.
		for _, err := range r.store.Diff(ctx, r.store.Namespace, options) {
			// A release that doesn't cover this prefix differs from the keys.
			if configsync.IsOutsideRelease(err) {
				return false, nil
			}
			return false, err
		}
	}
	return true, nil
}
