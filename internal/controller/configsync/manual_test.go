package configsync

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TakeOver stops a controller's own reconciles in a namespace, and returns a function that runs one. It returns nil
// until the controller has started. Call it before the namespace has a resource.
func (c *Controllers) TakeOver(plural, namespace string) func(ctx context.Context, name string) (string, error) {
	stored, _ := c.byPlural.Load(plural)
	d, runs := stored.(*Driver)
	if !runs {
		return nil
	}
	for range workers {
		d.shares.acquire(client.ObjectKey{Namespace: namespace})
	}
	return func(ctx context.Context, name string) (string, error) {
		key := client.ObjectKey{Namespace: namespace, Name: name}
		driver := *d
		driver.Period = time.Millisecond // A ConfigChannel waits this long for further changes.
		driver.tracker = d.inputs.beginTracking(key)
		driver.Live = driver.tracker
		return d.kind.Reconcile(ctx, &driver, key)
	}
}
