package configset

import (
	"context"
	"errors"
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

// Setup adds the ConfigSet controller to a manager.
func Setup(mgr manager.Manager, options configsync.Options) error {
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigSets, Object: &v1.ConfigSet{}, Pass: new(controller).pass,
		NewList: func() client.ObjectList { return new(v1.ConfigSetList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigSet).Spec.Cluster },
	})
}

type controller struct {
	// claiming is held from the search for other owners until the cache shows the claim.
	claiming sync.Mutex
}

func (c *controller) pass(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	set := new(v1.ConfigSet)
	if err := d.Live.Get(ctx, key, set); err != nil || abandoned(set) {
		return "", client.IgnoreNotFound(err)
	}
	o := newObserved(set)
	s, err := d.Open(ctx, set, set.Spec.Namespace, set.Spec.Prefix)
	if err == nil {
		err = o.read(ctx, s)
	}
	o.failure = configsync.Explain(err)
	mayClaim := err == nil && set.Status.ClusterID != o.clusterID
	if mayClaim {
		c.claiming.Lock()
		defer c.claiming.Unlock()
	}
	var all v1.ConfigSetList
	if err := d.Cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return "", err
	}
	o.others = all.Items
	next := decide(o)
	reason, err := act(ctx, d, s, o, next)
	if err == nil && mayClaim && next.ownsIn != "" {
		err = awaitClaim(ctx, d.Cache, set, next.ownsIn)
	}
	if reason == v1.ReasonSyncing {
		d.Enqueue(key, 0)
	}
	return reason, err
}

// read lists the prefix at one revision. It first checks the right to write, or a
// reader could own a prefix by declaring its current values.
func (o *observed) read(ctx context.Context, s *configsync.Store) error {
	prefix := o.set.Spec.Prefix
	permission, err := s.CanI(ctx, access.Need{Right: access.Write, Namespace: s.Namespace, Name: prefix, Prefix: true}, store.CanIOptions{})
	if err != nil {
		return err
	}
	if !permission.Allowed && (permission.Mode == access.Enforced || !s.Local()) {
		return configsync.Because(v1.ReasonForbidden, "%s needs read and write on prefix %q. An admin can add a rule with: conclave access edit %s",
			permission.Who, prefix, s.Namespace)
	}
	var standing store.Standing
	for entry, err := range s.Entries(ctx, s.Namespace, store.ListOptions{Prefix: prefix, Values: true, ReadOptions: store.ReadOptions{Standing: &standing}}) {
		if err != nil {
			return err
		}
		if o.add(entry); o.overflows() {
			break
		}
	}
	o.clusterID, o.revision = s.ClusterID, standing.Revision
	return nil
}

// act carries out a decision and reports the result.
func act(ctx context.Context, d *configsync.Driver, s *configsync.Store, o *observed, next decision) (string, error) {
	set, writes := o.set, len(next.txn.Then) > 0
	if writes {
		result, err := s.Txn(ctx, next.txn)
		switch {
		case errors.Is(err, store.ErrChanged):
			return v1.ReasonSyncing, nil
		case err != nil:
			o.failure = configsync.Explain(err)
			next = decide(o)
		default:
			o.revision = result.Revision
			recordWrite(d, set, next.txn, result.Revision)
		}
	}
	if err := setFinalizer(ctx, d.Client, set, next.finalizer); err != nil || set.DeletionTimestamp != nil && !next.finalizer {
		return "", err
	}
	after := set.DeepCopy()
	status := &after.Status
	if status.ClusterID != next.ownsIn {
		status.ClusterID, status.AppliedGeneration = next.ownsIn, 0
	}
	if next.why.Reason == v1.ReasonSynced && (writes || status.AppliedGeneration != set.Generation) {
		status.Revision, status.AppliedGeneration = int64(o.revision), set.Generation
	}
	return next.why.Reason, d.Report(ctx, set, after, &status.SyncStatus, next.why)
}

func recordWrite(d *configsync.Driver, set *v1.ConfigSet, txn store.Txn, revision uint64) {
	var keys []string
	for _, operation := range txn.Then {
		keys = append(keys, operation.Key)
	}
	eventType, reason := corev1.EventTypeNormal, "Applied"
	if set.Status.AppliedGeneration == set.Generation {
		eventType, reason = corev1.EventTypeWarning, "DriftCorrected"
	}
	d.Record(set, eventType, configsync.Because(reason, "Revision %d changed %s.", revision, configsync.NameSome(keys)))
}

func setFinalizer(ctx context.Context, c client.Client, set *v1.ConfigSet, wanted bool) error {
	before, change := set.DeepCopy(), controllerutil.RemoveFinalizer
	if wanted {
		change = controllerutil.AddFinalizer
	}
	if !change(set, v1.FinalizerKeys) {
		return nil
	}
	return c.Patch(ctx, set, configsync.Locked(before))
}

// awaitClaim waits until the cache shows that a ConfigSet owns its prefix, or is gone.
func awaitClaim(ctx context.Context, cache client.Reader, set *v1.ConfigSet, clusterID string) error {
	return wait.PollUntilContextCancel(ctx, 2*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		cached := new(v1.ConfigSet)
		err := cache.Get(ctx, client.ObjectKeyFromObject(set), cached)
		return cached.UID != set.UID || cached.Status.ClusterID == clusterID, client.IgnoreNotFound(err)
	})
}
