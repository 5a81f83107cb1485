package configsync

import (
	"context"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// An idle resource isn't polled. It is reconciled again when one of its inputs changes: the Kubernetes objects
// that its last reconcile read by name. This file records those inputs, and checks their resource versions.

// A watch can hang unnoticed, so the API server must confirm even a watched object's version from time to time.
// These intervals are multiples of Options.Period.
const (
	// periodsBetweenLists applies if one List confirms the objects of all resources, as it does for workloads. A
	// workload's failure takes three more periods to reach the ConfigChannel, and the total must fit into a minute.
	periodsBetweenLists = 2
	// periodsBetweenGets applies to the other watched objects, each of which costs a request.
	periodsBetweenGets = 5
)

// objectRef names a Kubernetes object. Without a name, it stands for a whole feed (the watch of a kind).
type objectRef struct {
	kind schema.GroupVersionKind
	key  client.ObjectKey
}

func feedRefOf(kind schema.GroupVersionKind, namespace string) objectRef {
	return objectRef{kind: kind, key: client.ObjectKey{Namespace: namespace}}
}

// input is an object that a reconcile has read by name.
type input struct {
	// version is empty if the object didn't exist, or the read failed.
	version string
	// confirmedAt is when the API server last showed that version.
	confirmedAt time.Time
	// feed is nil if no watch reports the object's changes.
	feed *feed
}

// inputIndex records which objects each resource read in its last reconcile, and wakes the resource when one of
// them changes.
type inputIndex struct {
	api client.WithWatch
	// feeds are keyed by their kind and namespace. Each starts with the first read of its kind.
	feeds  map[objectRef]func() *feed
	period time.Duration
	wake   func(resource client.ObjectKey)

	mu sync.Mutex
	// subscribers maps an object to the resources that have read it.
	subscribers map[objectRef]map[client.ObjectKey]bool
	// objectsRead maps a resource to the objects that it has read.
	objectsRead map[client.ObjectKey][]objectRef
}

// newInputIndex returns an inputIndex whose watches end with ctx.
func newInputIndex(
	ctx context.Context, api client.WithWatch, o Options, watched []WatchedKind, wake func(client.ObjectKey),
) *inputIndex {
	index := &inputIndex{
		api:         api,
		feeds:       map[objectRef]func() *feed{},
		period:      o.Period,
		wake:        wake,
		subscribers: map[objectRef]map[client.ObjectKey]bool{},
		objectsRead: map[client.ObjectKey][]objectRef{},
	}
	for _, kind := range watched {
		for _, namespace := range o.scopes() {
			index.addFeed(ctx, &feed{WatchedKind: kind, namespace: namespace, api: api})
		}
	}
	return index
}

// addFeed registers a feed. Its watch starts with the first subscriber, and ends with ctx.
func (index *inputIndex) addFeed(ctx context.Context, f *feed) {
	feedRef := feedRefOf(f.Kind, f.namespace)
	opened := func() { index.wakeSubscribers(feedRef) }
	changed := func(key client.ObjectKey) { index.wakeSubscribers(objectRef{kind: f.Kind, key: key}) }
	index.feeds[feedRef] = sync.OnceValue(func() *feed {
		if !f.Cached { // Otherwise the controller's cache watches the kind already.
			go f.run(ctx, index.period, opened, changed)
		}
		return f
	})
}

// subscribe makes an object's changes wake a resource. It returns the object's feed, or nil.
func (index *inputIndex) subscribe(resource client.ObjectKey, object objectRef) *feed {
	for _, namespace := range []string{object.key.Namespace, metav1.NamespaceAll} {
		feedRef := feedRefOf(object.kind, namespace)
		if startFeed := index.feeds[feedRef]; startFeed != nil {
			index.addSubscriber(resource, object)
			// The feed wakes all its subscribers after a gap in its watch.
			index.addSubscriber(resource, feedRef)
			return startFeed()
		}
	}
	return nil
}

func (index *inputIndex) addSubscriber(resource client.ObjectKey, object objectRef) {
	index.mu.Lock()
	defer index.mu.Unlock()
	if index.subscribers[object] == nil {
		index.subscribers[object] = map[client.ObjectKey]bool{}
	}
	index.subscribers[object][resource] = true
	index.objectsRead[resource] = append(index.objectsRead[resource], object)
}

func (index *inputIndex) forget(resource client.ObjectKey) {
	index.mu.Lock()
	defer index.mu.Unlock()
	for _, object := range index.objectsRead[resource] {
		delete(index.subscribers[object], resource)
		if len(index.subscribers[object]) == 0 {
			delete(index.subscribers, object)
		}
	}
	delete(index.objectsRead, resource)
}

func (index *inputIndex) wakeSubscribers(object objectRef) {
	index.mu.Lock()
	defer index.mu.Unlock()
	for resource := range index.subscribers[object] {
		index.wake(resource)
	}
}

// confirm reports whether an input still has its version. It trusts the last confirmation for one period, or for
// several if a watch covers the object, and then asks the API server.
func (index *inputIndex) confirm(ctx context.Context, object objectRef, tracked *input) (bool, error) {
	watched := tracked.feed != nil && tracked.feed.isWatching()
	if !watched {
		return index.confirmByGet(ctx, object, tracked, index.period)
	}
	// A listing can't confirm that an object is still missing, because it may now exist without the feed's label.
	existed := tracked.version != ""
	if existed && tracked.feed.isListable() {
		return confirmByList(ctx, object, tracked, periodsBetweenLists*index.period)
	}
	return index.confirmByGet(ctx, object, tracked, periodsBetweenGets*index.period)
}

// confirmByList compares an input's version with its feed's listing, unless it was confirmed within maxAge.
func confirmByList(ctx context.Context, object objectRef, tracked *input, maxAge time.Duration) (bool, error) {
	if time.Since(tracked.confirmedAt) < maxAge {
		return true, nil
	}
	current := tracked.feed.list(ctx, maxAge)
	tracked.confirmedAt = current.readAt
	return current.versions[object.key] == tracked.version, current.err
}

// confirmByGet is like confirmByList, but requests the single object's metadata.
func (index *inputIndex) confirmByGet(
	ctx context.Context, object objectRef, tracked *input, maxAge time.Duration,
) (bool, error) {
	if time.Since(tracked.confirmedAt) < maxAge {
		return true, nil
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	current := new(metav1.PartialObjectMetadata)
	current.SetGroupVersionKind(object.kind)
	tracked.confirmedAt = time.Now()
	err := index.api.Get(ctx, object.key, current)
	return current.ResourceVersion == tracked.version, client.IgnoreNotFound(err)
}

// trackingReader is the client.Reader of one reconcile. It reads from the API server, and records the inputs.
type trackingReader struct {
	client.Reader
	index    *inputIndex
	resource client.ObjectKey
	inputs   map[objectRef]*input
}

// beginTracking forgets a resource's previous inputs, and returns the reader for its next reconcile.
func (index *inputIndex) beginTracking(resource client.ObjectKey) *trackingReader {
	index.forget(resource)
	return &trackingReader{Reader: index.api, index: index, resource: resource, inputs: map[objectRef]*input{}}
}

// Get implements client.Reader. It subscribes to the object before it reads, so it misses no change in between.
func (t *trackingReader) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	kind, err := t.index.api.GroupVersionKindFor(into)
	if err != nil {
		return err
	}
	object := objectRef{kind: kind, key: key}
	tracked := &input{confirmedAt: time.Now()}
	tracked.feed = t.index.subscribe(t.resource, object)
	// If the reconcile reads an object twice, keep the first version, so that a change in between is noticed.
	if t.inputs[object] == nil {
		t.inputs[object] = tracked
	}
	if err := t.Reader.Get(ctx, key, into, options...); err != nil {
		return err
	}
	tracked.version = into.GetResourceVersion()
	// The object lacks the feed's label, so the watch won't report it.
	if tracked.feed != nil && !tracked.feed.selects(into) {
		tracked.feed = nil
	}
	return nil
}

// recordWrite records the new version of an input that the reconcile has patched with an optimistic lock.
func (t *trackingReader) recordWrite(object client.Object) {
	kind, err := t.index.api.GroupVersionKindFor(object)
	tracked := t.inputs[objectRef{kind: kind, key: client.ObjectKeyFromObject(object)}]
	if err == nil && tracked != nil {
		tracked.version = object.GetResourceVersion()
		tracked.confirmedAt = time.Now()
	}
}

// confirm reports whether all inputs still have their versions.
func (t *trackingReader) confirm(ctx context.Context) (bool, error) {
	for object, tracked := range t.inputs {
		same, err := t.index.confirm(ctx, object, tracked)
		if err != nil || !same {
			return false, err
		}
	}
	return true, nil
}
