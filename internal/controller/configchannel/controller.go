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
		return finalize(ctx, d, resource)
	}
	if err := setFinalizer(ctx, d.Client, resource,
		resource.Spec.Retention.WhenDeleted == v1.RetentionDelete); err != nil {
		return "", err
	}
	p, err := c.observe(ctx, d, resource, state)
	if err != nil {
		return "", err
	}
	next := decision.Decide(&p.Observed)
	for i := 0; i < decision.MaxActions && next.Action != decision.None; i++ {
		p.Status = next.Status
		err := p.act(ctx, next)
		if err == nil && !slices.Equal(p.readPrefixes, p.prefixes()) {
			err = p.read(ctx, state) // The channel has other layers now, and so other keys.
		}
		if errors.Is(err, store.ErrChanged) {
			d.Enqueue(key, 0) // Another client changed the channel.
			return v1.ReasonProgressing, nil
		} else if err != nil {
			p.Failure = decision.ConditionReason(configsync.Explain(err))
		}
		next = decision.Decide(&p.Observed)
	}
	if next.Query != nil {
		state.checks.start(ctx, c.prometheus, next.Query, p.Round, func() { d.Enqueue(key, 0) })
	}
	if len(next.Passed)+len(next.Pending) > 0 && p.postChecks(ctx, next) == nil {
		state.checks.markPosted(p.Round)
	}
	p.wakeOthers(ctx, state)
	after := resource.DeepCopy()
	after.Status = next.Status
	if err = d.Report(ctx, resource, after, &after.Status.SyncStatus, truncateMessage(next.Ready)); err == nil {
		p.recordEvents(next)
	}
	c.schedule(p, state, after, next)
	return next.Ready.Reason, err
}

// observe reads the cache and the store. It records an error from the store in Failure, instead of returning it.
func (c *controller) observe(
	ctx context.Context, d *configsync.Driver, resource *v1.ConfigChannel, state *channelState,
) (p *reconciler, err error) {
	var all v1.ConfigChannelList
	if err := d.Cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	var sets v1.ConfigSetList
	if err := d.Cache.List(ctx, &sets, client.InNamespace(resource.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	p = &reconciler{
		driver: d,
		Observed: decision.Observed{
			Resource:      resource,
			Status:        resource.Status,
			Others:        all.Items,
			Quiet:         d.Period,
			HasPrometheus: c.prometheus != nil,
		},
	}
	p.Status.Awaited = isAwaited(resource, sets.Items)
	p.Status.Conditions = conditionsWithStalled(resource, sets.Items)
	if p.store, err = d.Open(ctx, resource, resource.Spec.Namespace, resource.Spec.Prefix); err == nil {
		err = p.read(ctx, state)
	}
	p.Failure = decision.ConditionReason(configsync.Explain(err))
	if record := resource.Status.Rollout; record != nil && record.State == string(store.RolloutWithdrawn) {
		p.Exports, err = listExports(ctx, d.ListCached, resource)
		return p, err
	}
	return p, nil
}

// reconciler holds the state of one reconcile of a resource.
type reconciler struct {
	decision.Observed
	driver *configsync.Driver
	store  *configsync.Store
	// readPrefixes are the prefixes that Keys describes.
	readPrefixes []string
}

// prefixes returns the sorted prefixes that the channel rolls out. An existing channel's layers count until the
// spec's layers have been applied to it.
func (p *reconciler) prefixes() []string {
	policy := store.ChannelPolicy{Prefix: p.Resource.Spec.Prefix, Layers: p.Resource.Spec.Layers}
	if p.Channel != nil {
		policy.Layers = p.Channel.Policy.Layers
	}
	return slices.Sorted(slices.Values(policy.Prefixes()))
}

func truncateMessage(condition decision.ConditionReason) configsync.ConditionReason {
	return configsync.Reasonf(condition.Reason, "%s", condition.Message)
}

// recordEvents emits a decision's events.
func (p *reconciler) recordEvents(next decision.Next) {
	for _, condition := range next.Notices {
		p.driver.Record(p.Resource, nil, corev1.EventTypeNormal, truncateMessage(condition))
	}
	for _, condition := range next.Warnings {
		p.driver.Record(p.Resource, nil, corev1.EventTypeWarning, truncateMessage(condition))
	}
}

// act executes a decision's action, unless the channel has changed since it was read.
func (p *reconciler) act(ctx context.Context, next decision.Next) (err error) {
	s, name, channel, write := p.store, p.Resource.Name, p.Channel,
		store.ChannelWriteOptions{Prefix: p.Resource.Spec.Prefix}
	if channel != nil {
		write.IfRevision = channel.Revision
	}
	running := store.RolloutOptions{ChannelWriteOptions: write, Cause: next.Cause}
	switch next.Action {
	case decision.SetPolicy:
		if channel, err = s.SetChannel(ctx, s.Namespace, name, next.Policy, write); err == nil {
			p.Status.ClusterID = p.ClusterID
		} else if errors.Is(err, store.CodeTooMany) {
			err = p.namespaceFull("channel", err)
		} else if errors.Is(err, store.CodeForbidden) && len(next.Policy.Approvers) > 0 {
			err = configsync.Reasonf(v1.ReasonForbidden, "The channel has approvers, so only the access permission changes its policy. No rollout starts until the spec and the channel agree: "+
				"revert the spec, or make the same change with conclave channel set %s. The store says: %s",
				p.CommandArgs(), configsync.Explain(err).Message)
		}
	case decision.Start, decision.StartNow:
		next.Warnings = append(next.Warnings, p.withdrawnWarnings(ctx)...)
		channel, err = p.start(ctx, store.StartOptions{
			ChannelWriteOptions: write,
			Revision:            p.Keys.Revision,
			Now:                 next.Action == decision.StartNow,
		})
		if err == nil {
			p.Matches = true
			next.Notices = append(next.Notices, decision.ConditionReason{
				Reason:  "RolloutStarted",
				Message: fmt.Sprintf("Rollout %d of release %s started.", channel.Rollout.ID, channel.Rollout.Release),
			})
		}
	case decision.Retry:
		channel, err = s.RetryRollout(ctx, s.Namespace, name, next.Retry, running)
		if err == nil {
			next.Notices = append(next.Notices, decision.ConditionReason{
				Reason:  "RolloutRetried",
				Message: fmt.Sprintf("Rollout %d tries release %s again.", channel.Rollout.ID, channel.Rollout.Release),
			})
		}
	case decision.Promote:
		channel, err = s.PromoteRollout(ctx, s.Namespace, name, running)
	case decision.Withdraw:
		channel, err = s.WithdrawRollout(ctx, s.Namespace, name, next.Reason, running)
	case decision.FailCheck:
		channel, err = s.FailCheck(ctx, s.Namespace, name, next.Reason, running)
	case decision.Undo:
		channel, err = s.UndoRollout(ctx, s.Namespace, name, running)
	case decision.Hold:
		channel, err = s.HoldChannel(ctx, s.Namespace, name, next.Reason, write)
	case decision.None:
	}
	if err != nil {
		return err
	}
	// The stable release has changed, so the observations about the old one no longer apply.
	if p.Channel != nil && channel.Stable != p.Channel.Stable {
		p.MatchesStable, p.Readers = p.Matches && channel.Stable == channel.Rollout.Release, store.ReaderPage{}
	}
	p.Channel = channel
	p.recordEvents(next)
	return nil
}

// postChecks reports to the leader which checks passed, and which need more time. The next reconcile repeats it
// after an error.
func (p *reconciler) postChecks(ctx context.Context, next decision.Next) (err error) {
	s, options := p.store, store.RolloutOptions{
		ChannelWriteOptions: store.ChannelWriteOptions{Prefix: p.Resource.Spec.Prefix},
		ID:                  p.Round.Rollout,
	}
	for _, check := range next.Passed {
		err = cmp.Or(err, s.PassCheck(ctx, s.Namespace, p.Resource.Name, check, p.Round.Step, options))
	}
	for _, check := range next.Pending {
		if pendErr := s.PendCheck(ctx, s.Namespace, p.Resource.Name, check, p.Round.Step,
			options); !errors.Is(pendErr, store.CodeMalformed) {
			err = cmp.Or(err, pendErr) // A member of 0.3.0 doesn't know the action.
		}
	}
	return err
}

// read observes the store. It reads the channel before the keys, so they are never older than its rollout.
func (p *reconciler) read(ctx context.Context, state *channelState) (err error) {
	s, prefix := p.store, p.Resource.Spec.Prefix
	p.ClusterID, p.Level, p.Round = s.ClusterID, s.Level, state.checks.last()
	p.Channel, err = s.Channel(ctx, s.Namespace, p.Resource.Name, store.ChannelOptions{Prefix: prefix})
	if err != nil && !errors.Is(err, store.CodeNoChannel) {
		return err
	}
	p.readPrefixes = p.prefixes()
	if state.keys, err = readKeys(ctx, s, p.readPrefixes, state.keys, p.Quiet); err != nil {
		return err
	}
	p.Keys, p.Now = state.keys.Keys, time.Now()
	if p.Channel == nil || p.Channel.Rollout == nil || p.Channel.Policy.Prefix != prefix {
		return nil
	}
	p.readReaders(ctx, state)
	if r := p.Channel.Rollout; r.ReleaseRevision != 0 {
		if p.Matches, err = p.hasKeys(ctx, r.Release); err != nil || r.Release == p.Channel.Stable {
			p.MatchesStable = p.Matches
			return err
		}
	}
	if p.Channel.Stable != "" {
		p.MatchesStable, err = p.hasKeys(ctx, p.Channel.Stable)
	}
	return err
}

// readReaders lists the readers once a period, after each change of the channel, and always after a withdrawal.
// An error leaves them unknown, so that it can't stop the checks or the hold.
func (p *reconciler) readReaders(ctx context.Context, state *channelState) {
	mayNeedRetry := p.Channel.Rollout.State == store.RolloutWithdrawn
	if mayNeedRetry || state.readersRevision != p.Channel.Revision || p.Now.Sub(state.readersAt) >= p.Quiet*9/10 {
		options := store.ReadersOptions{
			Prefix:  p.Resource.Spec.Prefix,
			Channel: p.Resource.Name,
			State:   store.ReaderAccepted,
			Limit:   decision.MaxReaders,
		}
		page, err := p.store.Readers(ctx, p.store.Namespace, options)
		if err != nil {
			log.FromContext(ctx).Error(err, "Could not list the channel's readers")
			page = new(store.ReaderPage)
		}
		state.readers, state.readersAt, state.readersRevision = *page, p.Now, p.Channel.Revision
	}
	p.Readers = state.readers
}

// hasKeys reports whether a release has the keys' content.
func (p *reconciler) hasKeys(ctx context.Context, release string) (bool, error) {
	for _, prefix := range p.readPrefixes {
		options := store.DiffOptions{Prefix: prefix, FromRelease: release, To: p.Keys.Revision}
		// The first difference or error decides.
		for _, err := range p.store.Diff(ctx, p.store.Namespace, options) {
			if configsync.IsOutsideRelease(err) {
				return false, nil
			}
			return false, err
		}
	}
	return true, nil
}
