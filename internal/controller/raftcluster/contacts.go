package raftcluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/silence"
)

// ContactPoller long-polls a leader for its contacts: which members it hears from. Calls run concurrently.
type ContactPoller interface {
	// AwaitContacts calls admin.Client.AwaitContacts on the member at baseURL.
	AwaitContacts(ctx context.Context, baseURL string, access Access, after string) (admin.Contacts, error)
}

// contactWatchers runs a silence.Watcher for each RaftCluster. The zero value runs none.
type contactWatchers struct {
	poller ContactPoller
	// clusterQueue and serviceQueue start a reconcile of the Reconciler and the serviceReconciler.
	clusterQueue, serviceQueue queueSource

	running sync.WaitGroup

	mu        sync.Mutex
	byCluster map[types.NamespacedName]*clusterWatcher
	stopped   bool
}

// clusterWatcher is the watcher of one RaftCluster.
type clusterWatcher struct {
	*silence.Watcher
	stop context.CancelFunc
	// endpoints holds the members that can be polled, by name.
	endpoints atomic.Pointer[map[string]opsEndpoint]
}

// opsEndpoint is a member's operations port, with the credentials for it.
type opsEndpoint struct {
	baseURL string
	access  Access
}

// Start implements manager.Runnable. It stops all watchers when ctx ends.
func (c *contactWatchers) Start(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.stopped = true
	for _, watcher := range c.byCluster {
		watcher.stop()
	}
	c.mu.Unlock()
	c.running.Wait()
	return nil
}

// update gives a cluster's watcher the current pods and credentials, and starts it if necessary.
func (c *contactWatchers) update(o *plan.Observed, access Access) {
	key := client.ObjectKeyFromObject(o.Cluster)
	if o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused || o.Cluster.DeletionTimestamp != nil {
		c.forget(key)
		return
	}
	watcher := c.findOrStart(key)
	if watcher == nil {
		return
	}
	endpoints := map[string]opsEndpoint{}
	if len(o.Pods) > 1 && access.Token != "" { // A sole member has no peers to report on.
		for name, pod := range o.Pods {
			if pod.Status.PodIP != "" && plan.ContainerRuns(pod) {
				endpoints[name] = opsEndpoint{baseURL: o.OpsURL(name), access: access.forPod(pod)}
			}
		}
	}
	watcher.endpoints.Store(&endpoints)
	watcher.SetMembers(slices.Collect(maps.Keys(endpoints)))
}

// findOrStart returns a cluster's watcher. It returns nil if no manager runs the watchers.
func (c *contactWatchers) findOrStart(key types.NamespacedName) *clusterWatcher {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.poller == nil || c.stopped {
		return nil
	}
	if watcher := c.byCluster[key]; watcher != nil {
		return watcher
	}
	ctx, stop := context.WithCancel(context.Background())
	watcher := &clusterWatcher{stop: stop}
	poll := func(ctx context.Context, member, after string) (admin.Contacts, error) {
		endpoint, ok := (*watcher.endpoints.Load())[member]
		if !ok {
			return admin.Contacts{}, fmt.Errorf("pod %s is no longer polled", member)
		}
		return c.poller.AwaitContacts(ctx, endpoint.baseURL, endpoint.access, after)
	}
	// The callback runs when the watcher finds or loses a leader, and when the leader's contacts change.
	watcher.Watcher = silence.NewWatcher(poll, func() {
		c.serviceQueue.add(key)
		// A cut-off member stays Ready, so no Kubernetes event would update the PDB.
		c.clusterQueue.add(key)
	})
	if c.byCluster == nil {
		c.byCluster = map[types.NamespacedName]*clusterWatcher{}
	}
	c.byCluster[key] = watcher
	c.running.Go(func() { watcher.Run(ctx) })
	return watcher
}

// find returns a cluster's watcher, or nil.
func (c *contactWatchers) find(key types.NamespacedName) *clusterWatcher {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byCluster[key]
}

// setFallback gives the watcher the contacts that a reconcile has derived from the leader's status. The watcher
// uses them while no long poll works.
func (c *contactWatchers) setFallback(key types.NamespacedName, contacts admin.Contacts) {
	if watcher := c.find(key); watcher != nil {
		watcher.SetFallback(contacts)
		c.serviceQueue.add(key)
	}
}

// forget stops a cluster's watcher.
func (c *contactWatchers) forget(key types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if watcher := c.byCluster[key]; watcher != nil {
		watcher.stop()
		delete(c.byCluster, key)
	}
}
