package lease

import (
	"context"

	"golang.org/x/sync/errgroup"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// termManager is the manager that the controllers of one term see. It shares the clients and the cache of the
// process's manager, so a new term lists nothing again, but it runs the controllers itself.
type termManager struct {
	manager.Manager
	// ctx ends with the term, or when the process shuts down.
	ctx       context.Context
	runnables []manager.Runnable
}

// Add keeps a runnable for run. It must not be called after run.
func (m *termManager) Add(runnable manager.Runnable) error {
	m.runnables = append(m.runnables, runnable)
	return nil
}

// run runs the runnables until m.ctx ends or one of them fails, and waits for all of them.
func (m *termManager) run() error {
	group, ctx := errgroup.WithContext(m.ctx)
	for _, runnable := range m.runnables {
		group.Go(func() error { return runnable.Start(ctx) })
	}
	<-ctx.Done()
	err := group.Wait()
	if m.ctx.Err() != nil {
		return nil // A controller that is stopped while it waits for the cache returns an error.
	}
	return err
}

// GetControllerOptions lets a controller have the name of its predecessor from an earlier term.
func (m *termManager) GetControllerOptions() config.Controller {
	options := m.Manager.GetControllerOptions()
	options.SkipNameValidation = new(true)
	return options
}

// GetCache returns the process's cache, whose informers drop a controller's event handlers after the term.
// controller-runtime never removes a handler, so each term would otherwise leak its handlers and their queues.
func (m *termManager) GetCache() cache.Cache {
	return termCache{Cache: m.Manager.GetCache(), ctx: m.ctx}
}

type termCache struct {
	cache.Cache
	ctx context.Context
}

// GetInformer implements cache.Cache.
func (c termCache) GetInformer(
	ctx context.Context, object client.Object, options ...cache.InformerGetOption,
) (cache.Informer, error) {
	informer, err := c.Cache.GetInformer(ctx, object, options...)
	if err != nil {
		return nil, err
	}
	return termInformer{Informer: informer, ctx: c.ctx}, nil
}

type termInformer struct {
	cache.Informer
	ctx context.Context
}

// AddEventHandlerWithOptions adds a handler until the term ends. It is the method that source.Kind calls.
func (i termInformer) AddEventHandlerWithOptions(
	handler toolscache.ResourceEventHandler, options toolscache.HandlerOptions,
) (toolscache.ResourceEventHandlerRegistration, error) {
	registration, err := i.Informer.AddEventHandlerWithOptions(handler, options)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(i.ctx, func() {
		_ = i.RemoveEventHandler(registration) // It fails only for another informer's registration.
	})
	return registration, nil
}
