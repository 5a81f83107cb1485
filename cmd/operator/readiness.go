package main

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
)

// cacheReadiness makes the operator ready once the RaftCluster controller's cache has synced. It also
// fills that cache, so a standby is prepared when it acquires the Lease.
type cacheReadiness struct {
	cache  cache.Cache
	synced atomic.Bool
}

// Start waits for the cache. It implements manager.Runnable.
func (r *cacheReadiness) Start(ctx context.Context) error {
	err := wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		for _, kind := range raftcluster.CachedKinds() {
			// GetInformer blocks until the kind has synced, and fails while its CRD is missing.
			if _, err := r.cache.GetInformer(ctx, kind); err != nil {
				return false, nil
			}
		}
		return true, nil
	})
	r.synced.Store(err == nil)
	return nil
}

// NeedLeaderElection returns false, because a standby must become ready too.
func (*cacheReadiness) NeedLeaderElection() bool { return false }

// check is the readiness probe.
func (r *cacheReadiness) check(*http.Request) error {
	if !r.synced.Load() {
		return errors.New("the caches have not synced; check the CRDs and the operator's roles")
	}
	return nil
}
