package configset

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet writes only while it owns its prefix. It claims the prefix by setting status.clusterID to the
// store's cluster ID, so an empty status.clusterID means that it owns nothing. Ownership passes to a successor,
// which names the owner in spec.replaces, or to a next owner, which waits for the owner's deletion.
//
// The Driver has two Kubernetes readers: d.Live asks the API server, and d.Cache may be behind.

// Setup adds the ConfigSet controller to a manager.
func Setup(mgr manager.Manager, options configsync.Options) error {
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigSets, Object: &v1.ConfigSet{}, Reconcile: new(controller).reconcile,
		NewList: func() client.ObjectList { return new(v1.ConfigSetList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigSet).Spec.Cluster },
		Watched: watchedKinds,
		// Reconcile a ConfigSet when the channel in its spec.waitFor changes, or an export of that channel does.
		Awaited: map[client.Object]func(client.Object) string{
			&v1.ConfigChannel{}: client.Object.GetName,
			&v1.ConfigExport{}:  func(o client.Object) string { return o.(*v1.ConfigExport).Spec.Source.Channel },
		},
		Awaits: func(o client.Object) string { return o.(*v1.ConfigSet).Spec.WaitFor },
	})
}

type controller struct {
	// ownershipMu keeps two ConfigSets from taking overlapping prefixes at once. It is held from the search for
	// other owners until the cache shows the new owner.
	ownershipMu sync.Mutex
}

// reconcile reads a ConfigSet and its prefix, decides, and acts. It returns Ready's reason, or "" if the
// ConfigSet is gone.
func (c *controller) reconcile(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	set := new(v1.ConfigSet)
	if err := d.Live.Get(ctx, key, set); err != nil || isFinalized(set) {
		if err = client.IgnoreNotFound(err); err == nil {
			err = wakeWaiting(ctx, d, key)
		}
		return "", err
	}
	o := newObserved(set)
	if err := o.findNextOwners(ctx, d); err != nil {
		return "", err
	}
	// Reading the prefix needs the other ConfigSets, to tell which undeclared keys this one may take over.
	if err := o.listAllSets(ctx, d.Cache); err != nil {
		return "", err
	}
	s, err := d.Open(ctx, set, set.Spec.Namespace, set.Spec.Prefix)
	if err == nil {
		o.clusterID = s.ClusterID
		o.readSources(ctx, d.Live)
		err = o.readPrefix(ctx, s)
	}
	// An error of the store doesn't end the reconcile: decide reports it in the condition Ready.
	o.storeFailure = configsync.Explain(err)
	mayClaim := err == nil && set.Status.ClusterID != o.clusterID
	if mayClaim {
		c.ownershipMu.Lock()
		defer c.ownershipMu.Unlock()
	}
	// List again, because ownership may have changed during the read. A successor writes only after the cache
	// shows its claim. So if the read saw a successor's writes, this list has that successor, and decide won't
	// revert them.
	if err := o.listAllSets(ctx, d.Cache); err != nil {
		return "", err
	}
	next := decide(o)
	reason, err := act(ctx, d, s, o, next)
	if err == nil && mayClaim && next.ownedClusterID != "" {
		err = awaitCache(ctx, d.Cache, set, func(cached *v1.ConfigSet) bool {
			return cached.Status.ClusterID == next.ownedClusterID
		})
		// The replaced ConfigSet can give up its ownership now.
		if set.Spec.Replaces != "" && reason == v1.ReasonSyncing {
			d.Enqueue(client.ObjectKey{Namespace: set.Namespace, Name: set.Spec.Replaces}, 0)
		}
	}
	switch reason {
	case v1.ReasonSyncing:
		d.Enqueue(key, 0)
	case v1.ReasonSynced:
		idleWhileSynced(d, o)
	}
	return reason, err
}

// listAllSets sets o.allSets from the cache. The items share memory with the cache, so they are read-only.
func (o *observed) listAllSets(ctx context.Context, cache client.Reader) error {
	var all v1.ConfigSetList
	err := cache.List(ctx, &all, client.UnsafeDisableDeepCopy)
	o.allSets = all.Items
	return err
}

// findNextOwners sets o.nextOwners to the ConfigSets that wait for the prefix of o.set, if o.set is being
// deleted. Keys that they will take over must survive the deletion.
func (o *observed) findNextOwners(ctx context.Context, d *configsync.Driver) error {
	if o.set.DeletionTimestamp == nil {
		return nil
	}
	// A rename creates the new ConfigSet just before it deletes the old one, so the cache may lack the new one.
	// The cache gets events in order: once it shows the deletion, it has every ConfigSet that was created
	// before.
	if err := awaitCache(ctx, d.Cache, o.set,
		func(cached *v1.ConfigSet) bool { return cached.DeletionTimestamp != nil }); err != nil {
		return err
	}
	if err := o.listAllSets(ctx, d.Cache); err != nil {
		return err
	}
	for i := range o.allSets {
		if !canTakeOver(&o.allSets[i], o.set) {
			continue
		}
		nextOwner := new(v1.ConfigSet)
		if err := d.Live.Get(ctx, client.ObjectKeyFromObject(&o.allSets[i]), nextOwner); err == nil {
			o.nextOwners = append(o.nextOwners, keysOnly(ctx, d.Live, nextOwner))
		} else if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// keysOnly returns a ConfigSet with all its keys in spec.data and no values, to save memory. Its dataFrom and
// secretData remain only if they couldn't be read, as a sign that it may have more keys.
func keysOnly(ctx context.Context, live client.Reader, set *v1.ConfigSet) *v1.ConfigSet {
	o := newObserved(set)
	o.readSources(ctx, live)
	spec := v1.ConfigSetSpec{Prefix: set.Spec.Prefix, Data: map[string]string{}}
	for key := range o.declared {
		spec.Data[strings.TrimPrefix(key, spec.Prefix)] = ""
	}
	if o.dataFailure.Reason != "" {
		spec.DataFrom, spec.SecretData = set.Spec.DataFrom, set.Spec.SecretData
	}
	return &v1.ConfigSet{Spec: spec}
}

// wakeWaiting enqueues the ConfigSets that may have waited for the prefix of a deleted ConfigSet.
func wakeWaiting(ctx context.Context, d *configsync.Driver, gone client.ObjectKey) error {
	var neighbors v1.ConfigSetList
	err := d.Cache.List(ctx, &neighbors, client.InNamespace(gone.Namespace), client.UnsafeDisableDeepCopy)
	for i := range neighbors.Items {
		if set := &neighbors.Items[i]; set.Name != gone.Name && set.DeletionTimestamp == nil && set.Status.ClusterID == "" {
			d.Enqueue(client.ObjectKeyFromObject(set), 0)
		}
	}
	return err
}

// checkAccess checks that the ConfigSet may write its prefix, and that the store treats its keys from Secrets as
// sensitive. A ConfigSet that declares the current values sends no write that the store could refuse. So without
// this check, the read permission would be enough to own a prefix.
func (o *observed) checkAccess(ctx context.Context, s *configsync.Store) error {
	prefix := o.set.Spec.Prefix
	permission, err := s.CanI(ctx, access.Need{Right: access.Write, Namespace: s.Namespace, Name: prefix, Prefix: true},
		store.CanIOptions{})
	if err != nil {
		return err
	}
	// Access rules always bind a ConfigSet outside the RaftCluster's Kubernetes namespace. Inside it (s.Local),
	// they bind only in the mode Enforced.
	if !permission.Allowed && (permission.Mode == access.Enforced || !s.Local()) {
		return configsync.Reasonf(v1.ReasonForbidden, "%s needs read and write on prefix %q. An admin can add a rule with: conclave access edit %s",
			permission.Who, prefix, s.Namespace)
	}
	return o.checkSensitive(ctx, s)
}

// readPrefix checks access, and records the stored keys of the prefix in o, all at one revision. It stops early
// if there are more than one transaction can correct.
func (o *observed) readPrefix(ctx context.Context, s *configsync.Store) error {
	prefix := o.set.Spec.Prefix
	if err := o.checkAccess(ctx, s); err != nil {
		return err
	}
	var readMeta store.Standing
	for entry, err := range s.Entries(ctx, s.Namespace, store.ListOptions{
		Prefix:      prefix,
		Values:      true,
		ReadOptions: store.ReadOptions{Standing: &readMeta},
	}) {
		if err != nil {
			return err
		}
		o.addEntry(entry)
		if o.exceedsOneTxn() {
			break
		}
	}
	o.revision = readMeta.Revision
	return nil
}

// act executes a decision and writes the status. It returns Ready's reason.
func act(ctx context.Context, d *configsync.Driver, s *configsync.Store, o *observed, next decision) (string, error) {
	set, writes := o.set, len(next.txn.Then) > 0
	if writes {
		result, err := s.Txn(store.WithReason(ctx, o.writeMessage(s.Level)), next.txn)
		switch {
		case errors.Is(err, store.ErrChanged):
			// A key has changed since the read. This reason causes another reconcile at once.
			return v1.ReasonSyncing, nil
		case err != nil:
			// The decision assumed that the transaction would succeed. Decide again to get the status for its
			// failure.
			o.storeFailure = o.explainTxnError(err)
			next = decide(o)
		default:
			o.revision = result.Revision
			for _, operation := range next.txn.Then {
				o.revisions[operation.Key] = result.Revision
			}
			recordWrite(d, o, next.txn, result.Revision)
		}
	}
	// A deleted ConfigSet may vanish as soon as its finalizer is removed, so it gets no status.
	if err := setFinalizer(ctx, d.Client, set, next.needsFinalizer); err != nil ||
		(set.DeletionTimestamp != nil && !next.needsFinalizer) {
		return "", err
	}
	after := set.DeepCopy()
	status := &after.Status
	status.ObservedClusterID = o.clusterID
	// After a change of ownership, the record of what was applied no longer holds.
	if status.ClusterID != next.ownedClusterID {
		status.ClusterID, status.AppliedGeneration, status.AppliedDigest = next.ownedClusterID, 0, ""
	}
	if next.ready.Reason == v1.ReasonSynced && (writes || !o.wasApplied(status)) {
		status.Revision, status.AppliedGeneration, status.AppliedDigest = int64(o.revision), set.Generation, o.sourceDigest
	}
	var delivered delivery
	if set.Spec.WaitFor != "" && next.ready.Reason == v1.ReasonSynced {
		delivered = o.readDelivery(ctx, d.Live, d.Cache, s)
	}
	if delivered.err != nil {
		d.Enqueue(client.ObjectKeyFromObject(set), d.Period)
	}
	status.UnusedCopies = delivered.unusedCopies()
	setDeliveryConditions(after, deliveryCondition(set, next.ready, delivered), o.sourceDigest)
	return next.ready.Reason, d.Report(ctx, set, after, &status.SyncStatus, next.ready)
}

// wasApplied reports whether status records a sync of the current spec, ConfigMaps and Secrets. If so, any
// difference in the store comes from another writer.
func (o *observed) wasApplied(status *v1.ConfigSetStatus) bool {
	return status.AppliedGeneration == o.set.Generation && status.AppliedDigest == o.sourceDigest
}

// messageLevel is the feature level from which a write may have a message.
const messageLevel = 5

// writeMessage returns the message that the history records for the next write. spec.message is used only for a
// change of the spec.
func (o *observed) writeMessage(level int64) string {
	switch status := &o.set.Status; {
	case level < messageLevel:
		return ""
	case o.set.DeletionTimestamp != nil:
		return "the ConfigSet was deleted"
	case o.wasApplied(status):
		return "reverted a change that the ConfigSet doesn't declare"
	case status.AppliedGeneration == o.set.Generation:
		return "a ConfigMap or Secret of the ConfigSet changed"
	}
	return o.set.Spec.Message
}

// recordWrite records an event for a transaction. It is a warning if the write only reverted a manual change.
func recordWrite(d *configsync.Driver, o *observed, txn store.Txn, revision uint64) {
	var keys []string
	for _, operation := range txn.Then {
		keys = append(keys, operation.Key)
	}
	eventType, reason := corev1.EventTypeNormal, "Applied"
	if o.wasApplied(&o.set.Status) {
		eventType, reason = corev1.EventTypeWarning, "DriftCorrected"
	}
	d.Record(o.set, nil, eventType,
		configsync.Reasonf(reason, "Revision %d changed %s.", revision, configsync.QuoteSome(keys)))
}

func setFinalizer(ctx context.Context, c client.Client, set *v1.ConfigSet, wanted bool) error {
	before, change := set.DeepCopy(), controllerutil.RemoveFinalizer
	if wanted {
		change = controllerutil.AddFinalizer
	}
	if !change(set, v1.FinalizerKeys) {
		return nil
	}
	return c.Patch(ctx, set, configsync.OptimisticPatch(before))
}

// awaitCache waits until the cached ConfigSet meets a condition, or is gone.
func awaitCache(
	ctx context.Context, cache client.Reader, set *v1.ConfigSet, met func(cached *v1.ConfigSet) bool,
) error {
	return wait.PollUntilContextCancel(ctx, 2*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		cached := new(v1.ConfigSet)
		err := cache.Get(ctx, client.ObjectKeyFromObject(set), cached)
		return cached.UID != set.UID || met(cached), client.IgnoreNotFound(err)
	})
}
