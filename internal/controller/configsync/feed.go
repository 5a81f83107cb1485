package configsync

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	kubewatch "k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// A resource with nothing to do isn't reconciled until a Kubernetes object that it has read changes, such as a
// ConfigExport's Deployment. A feed notices that in two ways: run watches the objects, and list reads their versions,
// in case the watch hangs.

const (
	// watchTime is how long one watch lasts, so also how long one can hang.
	watchTime = 5 * time.Minute
	// confirmTimeout bounds a request for versions.
	confirmTimeout = 5 * time.Second
	// pageSize is small, because kubectl apply keeps a copy of the values in the metadata.
	pageSize = 100
)

// WatchedKind describes objects whose changes wake the resources that have read them.
type WatchedKind struct {
	Kind schema.GroupVersionKind
	// Label, if set, limits the watch to the objects that have this label.
	Label string
	// Cached is set if the controller's cache watches the objects already.
	Cached bool
}

// feed watches the metadata of one kind of object, in one namespace or in all. It caches only resource versions.
type feed struct {
	WatchedKind
	namespace string
	api       client.WithWatch
	// open is set while a watch runs.
	open atomic.Bool

	mu   sync.Mutex
	last listing
}

// listing holds the resource versions of a feed's objects. They are no older than readAt.
type listing struct {
	versions map[client.ObjectKey]string
	readAt   time.Time
	err      error
}

// isWatching reports whether changes are being reported, by the controller's cache or by the feed's own watch.
func (f *feed) isWatching() bool { return f.Cached || f.open.Load() }

// isListable reports whether one listing is a cheap way to confirm the versions of the feed's objects. Without
// the cache's selection or a label, it would return every object of the kind, such as all PVCs.
func (f *feed) isListable() bool { return f.Cached || f.Label != "" }

func (f *feed) selects(object client.Object) bool {
	_, labeled := object.GetLabels()[f.Label]
	return labeled || f.Label == ""
}

func (f *feed) emptyList() *metav1.PartialObjectMetadataList {
	list := new(metav1.PartialObjectMetadataList)
	list.SetGroupVersionKind(f.Kind.GroupVersion().WithKind(f.Kind.Kind + "List"))
	return list
}

func (f *feed) readPage(
	ctx context.Context, limit int64, continueToken string,
) (*metav1.PartialObjectMetadataList, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	page := f.emptyList()
	options := &client.ListOptions{
		Namespace: f.namespace,
		Limit:     limit,
		Continue:  continueToken,
		Raw:       &metav1.ListOptions{LabelSelector: f.Label},
	}
	return page, f.api.List(ctx, page, options)
}

// list returns a listing that is younger than maxAge. All resources share the listing, including its error.
func (f *feed) list(ctx context.Context, maxAge time.Duration) listing {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.last.readAt) < maxAge {
		return f.last
	}
	f.last.readAt = time.Now()
	f.last.versions, f.last.err = f.readVersions(context.WithoutCancel(ctx))
	if f.last.err != nil {
		// A request that timed out may already be older than maxAge. Date the error from now, or each resource
		// that waits for the lock would repeat the request.
		f.last.readAt = time.Now()
	}
	return f.last
}

func (f *feed) readVersions(ctx context.Context) (map[client.ObjectKey]string, error) {
	versions := map[client.ObjectKey]string{}
	continueToken := ""
	for {
		page, err := f.readPage(ctx, pageSize, continueToken)
		if err != nil {
			return nil, err
		}
		for i := range page.Items {
			versions[client.ObjectKeyFromObject(&page.Items[i])] = page.Items[i].ResourceVersion
		}
		continueToken = page.Continue
		if continueToken == "" {
			return versions, nil
		}
	}
}

// run watches until ctx ends, and calls changed for each changed object. It calls opened when the first watch
// starts, and after each gap, in which it may have missed changes.
func (f *feed) run(ctx context.Context, retry time.Duration, opened func(), changed func(client.ObjectKey)) {
	version, logged := "", false
	wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
		var err error
		version, err = f.stream(ctx, version, opened, changed)
		if err == nil || ctx.Err() != nil {
			return
		}
		wasOpen := f.open.Swap(false)
		if wasOpen || !logged {
			log.FromContext(ctx).Info("Polling until a watch works", "kind", f.Kind.Kind,
				"namespace", f.namespace, "cause", err.Error())
		}
		logged = true
	}, retry)
}

// stream runs one watch from a resource version, or from now if the version is "". It returns the version for the next
// watch.
func (f *feed) stream(
	ctx context.Context, version string, opened func(), changed func(client.ObjectKey),
) (string, error) {
	if version == "" {
		// A minimal list yields the current resource version.
		page, err := f.readPage(ctx, 1, "")
		if err != nil {
			return "", err
		}
		version = page.ResourceVersion
	}
	ctx, cancel := context.WithTimeout(ctx, watchTime+confirmTimeout)
	defer cancel()
	changes, err := f.api.Watch(ctx, f.emptyList(), &client.ListOptions{Namespace: f.namespace, Raw: &metav1.ListOptions{
		LabelSelector:       f.Label,
		ResourceVersion:     version,
		AllowWatchBookmarks: true,
		TimeoutSeconds:      new(int64(watchTime / time.Second)),
	}})
	if err != nil {
		return "", err
	}
	defer changes.Stop()
	wasOpen := f.open.Swap(true)
	if !wasOpen {
		opened()
	}
	for event := range changes.ResultChan() {
		object, ok := event.Object.(*metav1.PartialObjectMetadata)
		if !ok {
			return "", fmt.Errorf("the watch ended: %w", apierrors.FromObject(event.Object))
		}
		version = object.ResourceVersion
		if event.Type != kubewatch.Bookmark {
			changed(client.ObjectKeyFromObject(object))
		}
	}
	return version, nil
}
