package raftcluster

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// reconcileState holds the results that later reconciles need. The zero value is ready to use. It isn't
// persisted: a restarted operator learns the results again.
type reconcileState struct {
	leaders           leaderTracker
	refusedExpansions objectResults[plan.RefusedExpansion]  // by the PVC's UID
	applyResults      objectResults[plan.ApplyResult]       // by the object's UID
	refusedServices   objectResults[plan.RefusedService]    // by the RaftCluster's UID
	storeFailures     objectResults[plan.StoreFailure]      // by the RaftCluster's UID
	bundleChecks      objectResults[map[string]bundleCheck] // by the RaftCluster's UID, then by namespace
	accessFailures    objectResults[plan.StoreFailure]      // by the RaftCluster's UID
	memberFailures    objectResults[plan.Failures]          // by the RaftCluster's UID
	failingSteps      objectResults[time.Time]              // the first of the failures in a row, by the same UID
	failingGuards     objectResults[time.Time]              // the same for updates of the eviction guard
	syncs             objectResults[plan.SyncState]         // by the RaftCluster's UID
}

// addTo copies the remembered results for the observed objects into the observation.
func (s *reconcileState) addTo(o *plan.Observed) {
	key := client.ObjectKeyFromObject(o.Cluster)
	o.LeaderSeenLately = s.leaders.seenRecently(key, o.Now)
	o.RefusedExpansions = s.refusedExpansions.retain(key, uids(o.Claims))
	o.ApplyResults = s.applyResults.retain(key, uids(o.Owned))
	o.RefusedService = s.refusedServices.ofCluster(o.Cluster)
	o.StoreFailure = s.storeFailures.ofCluster(o.Cluster)
	o.Sync = s.syncs.ofCluster(o.Cluster)
	o.AccessFailure = s.accessFailures.ofCluster(o.Cluster)
}

// trackFailures sets o.Failures, and remembers the value. The rest of the observation must be complete.
func (s *reconcileState) trackFailures(o *plan.Observed) {
	o.Failures = plan.TrackFailures(o, s.memberFailures.ofCluster(o.Cluster))
	s.memberFailures.set(client.ObjectKeyFromObject(o.Cluster), o.Cluster.UID, o.Failures)
}

// forget drops a deleted cluster.
func (s *reconcileState) forget(cluster types.NamespacedName) {
	s.leaders.forget(cluster)
	s.refusedExpansions.forget(cluster)
	s.applyResults.forget(cluster)
	s.refusedServices.forget(cluster)
	s.storeFailures.forget(cluster)
	s.accessFailures.forget(cluster)
	s.memberFailures.forget(cluster)
	s.failingSteps.forget(cluster)
	s.failingGuards.forget(cluster)
	s.syncs.forget(cluster)
	s.bundleChecks.forget(cluster)
}

// objectResults holds one value for each object of each cluster, by the object's UID.
type objectResults[T any] struct {
	mu        sync.Mutex
	byCluster map[types.NamespacedName]map[types.UID]T
}

// set stores the value for an object.
func (r *objectResults[T]) set(cluster types.NamespacedName, uid types.UID, value T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byCluster == nil {
		r.byCluster = map[types.NamespacedName]map[types.UID]T{}
	}
	if r.byCluster[cluster] == nil {
		r.byCluster[cluster] = map[types.UID]T{}
	}
	r.byCluster[cluster][uid] = value
}

// retain drops the values of objects that no longer exist, and returns a copy of the rest.
func (r *objectResults[T]) retain(cluster types.NamespacedName, existing iter.Seq[types.UID]) map[types.UID]T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byCluster[cluster] == nil {
		return nil
	}
	retained := map[types.UID]T{}
	for uid := range existing {
		if value, ok := r.byCluster[cluster][uid]; ok {
			retained[uid] = value
		}
	}
	r.byCluster[cluster] = retained
	return maps.Clone(retained)
}

// ofCluster returns the value that is stored under the RaftCluster's own UID, or the zero value. It drops the
// value of a deleted RaftCluster with the same name.
func (r *objectResults[T]) ofCluster(cluster *v1.RaftCluster) T {
	retained := r.retain(client.ObjectKeyFromObject(cluster), slices.Values([]types.UID{cluster.UID}))
	return retained[cluster.UID]
}

// forget drops a cluster that is gone.
func (r *objectResults[T]) forget(cluster types.NamespacedName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byCluster, cluster)
}

// uids iterates over the objects' UIDs.
func uids[O client.Object](objects map[string]O) iter.Seq[types.UID] {
	return func(yield func(types.UID) bool) {
		for _, object := range objects {
			if !yield(object.GetUID()) {
				return
			}
		}
	}
}

// leaderGrace is how long a leader that stops responding is assumed to be merely slow. It spans two polls.
const leaderGrace = 10 * time.Second

// leaderTracker remembers when each cluster's leader was last seen. The zero value is ready to use. A restart of
// the operator loses only the grace period.
type leaderTracker struct {
	mu   sync.Mutex
	last map[types.NamespacedName]time.Time
}

// markSeen records that the cluster has a leader with a quorum.
func (s *leaderTracker) markSeen(cluster types.NamespacedName, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[types.NamespacedName]time.Time{}
	}
	s.last[cluster] = now
}

// seenRecently reports whether a leader was seen within leaderGrace.
func (s *leaderTracker) seenRecently(cluster types.NamespacedName, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.last[cluster]
	return ok && now.Sub(last) < leaderGrace
}

// forget drops a cluster that is gone.
func (s *leaderTracker) forget(cluster types.NamespacedName) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.last, cluster)
}
