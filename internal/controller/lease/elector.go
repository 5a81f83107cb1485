package lease

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
	runtimeelection "sigs.k8s.io/controller-runtime/pkg/leaderelection"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Name names the Lease for leader election among an installation's replicas.
const Name = "conclave-operator"

const (
	// leaseDuration is how long a standby must see the Lease unchanged before it takes it.
	leaseDuration = 15 * time.Second
	// actingTime is how long a renewal lets the holder act. The rest of leaseDuration is for its requests in
	// flight.
	actingTime = 12 * time.Second
	// retryPeriod is the time between two attempts to acquire or renew the Lease.
	retryPeriod = 2 * time.Second
	// renewDeadline is how long client-go retries a renewal. Each of its requests may take half of that.
	renewDeadline = actingTime - retryPeriod
	// stopTimeout is how long the controllers may take to stop after a lost Lease.
	stopTimeout = time.Minute
)

// Controllers describes what runs during a term.
type Controllers struct {
	// Setup adds new controllers to a manager, which runs them for one term.
	Setup func(manager.Manager) error
	// Stopped, if set, is called after they have stopped.
	Stopped func()
}

// Elector is a manager.Runnable that campaigns for the Lease, and runs controllers while it holds it.
type Elector struct {
	mgr         manager.Manager
	controllers Controllers
	// lock keeps its identity across terms. So if no standby has taken a lost Lease, the next campaign needn't
	// wait for it to expire.
	lock resourcelock.Interface
}

// NewElector returns an Elector for the Lease in a namespace or, if namespace is empty, in the pod's namespace. The
// manager must run no leader election of its own, and its rest.Config must be wrapped with Fence.
func NewElector(mgr manager.Manager, namespace string, controllers Controllers) (*Elector, error) {
	// NewResourceLock sets a timeout in its argument, which would end the controllers' watches.
	config := rest.CopyConfig(mgr.GetConfig())
	lock, err := runtimeelection.NewResourceLock(config, mgr, runtimeelection.Options{
		LeaderElection:          true,
		LeaderElectionID:        Name,
		LeaderElectionNamespace: namespace,
		RenewDeadline:           renewDeadline,
	})
	if err != nil {
		return nil, fmt.Errorf("set up the leader election: %w", err)
	}
	return &Elector{mgr: mgr, controllers: controllers, lock: lock}, nil
}

// Start campaigns until ctx ends, and then releases the Lease. It returns an error if a controller fails.
func (e *Elector) Start(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := e.campaign(ctx); err != nil {
			// A controller may still run, so leave the Lease to expire.
			return err
		}
	}
	if err := e.release(context.WithoutCancel(ctx)); err != nil {
		klog.FromContext(ctx).Error(err, "Could not release the Lease; it expires by itself")
	}
	return nil
}

// campaign waits for the Lease, and runs the controllers until the term or ctx ends.
func (e *Elector) campaign(ctx context.Context) error {
	current := newTerm(e.lock)
	acquired := make(chan struct{})
	// ReleaseOnCancel stays off. It also releases after a failed renewal, and then doesn't check who holds the
	// Lease by now.
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name:          Name,
		Lock:          current,
		LeaseDuration: leaseDuration,
		RenewDeadline: renewDeadline,
		RetryPeriod:   retryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { close(acquired) },
			OnStoppedLeading: current.end,
		},
	})
	if err != nil {
		return fmt.Errorf("set up the leader election: %w", err)
	}
	// The elector ignores ctx, so that it keeps renewing the Lease while the controllers shut down.
	electorStopped := make(chan struct{})
	go func() {
		defer close(electorStopped)
		elector.Run(current.ended)
	}()
	defer func() {
		current.end()
		<-electorStopped
	}()
	select {
	case <-ctx.Done():
		return nil
	case <-acquired:
		return e.lead(ctx, current)
	}
}

// lead runs new controllers until the term or ctx ends, and waits for them to stop.
func (e *Elector) lead(ctx context.Context, current *term) error {
	termCtx, cancel := context.WithCancel(context.WithValue(ctx, termKey{}, current))
	defer cancel()
	mgr := &termManager{Manager: e.mgr, ctx: termCtx}
	if err := e.controllers.Setup(mgr); err != nil {
		return err
	}
	stopped := make(chan error, 1)
	go func() {
		err := mgr.run()
		if e.controllers.Stopped != nil {
			e.controllers.Stopped()
		}
		stopped <- err
	}()
	select {
	case err := <-stopped:
		return err
	case <-current.ended.Done():
	}
	cancel()
	klog.FromContext(ctx).Info("Lost the Lease; stopping the controllers and campaigning again")
	select {
	case err := <-stopped:
		return err
	case <-time.After(stopTimeout):
		return errors.New("the controllers still run " + stopTimeout.String() + " after the loss of the Lease")
	}
}

// release lets a standby take the Lease at once, if this process holds it.
func (e *Elector) release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, renewDeadline)
	defer cancel()
	for {
		record, _, err := e.lock.Get(ctx)
		if apierrors.IsNotFound(err) {
			return nil
		}
		if err != nil || record.HolderIdentity != e.lock.Identity() {
			return err
		}
		now := metav1.Now()
		err = e.lock.Update(ctx, resourcelock.LeaderElectionRecord{
			LeaseDurationSeconds: 1,
			AcquireTime:          now,
			RenewTime:            now,
			LeaderTransitions:    record.LeaderTransitions,
		})
		// A conflict may come from this process's last renewal, which was cancelled but still took effect.
		if !apierrors.IsConflict(err) {
			return err
		}
	}
}
