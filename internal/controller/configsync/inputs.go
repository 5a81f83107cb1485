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

// A watch can hang unnoticed, so it is trusted only for these multiples of Options.Period. After that, the API
// server must confirm an object's version: by a listing that all resources share, or by a read by name. A
// workload's failure takes three more periods to reach its ConfigChannel, and the total must fit into a minute.
const (
	listedPeriods = 2
	namedPeriods  = 5
)

// objectRef names a Kubernetes object. Without a name, it stands for a whole feed (the watch of a kind).
type objectRef struct {
	kind schema.GroupVersionKind
	key  client.ObjectKey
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
	// readers maps an object to the resources that have read it.
	readers map[objectRef]map[client.ObjectKey]bool
	// objectsRead maps a resource to the objects that it has read.
	objectsRead map[client.ObjectKey][]objectRef
}

// newInputIndex returns an inputIndex whose watches end with ctx.
func newInputIndex(
	ctx context.Context, api client.WithWatch, o Options, watched []WatchedKind, wake func(client.ObjectKey),
) *inputIndex {
	index := &inputIndex{
		api: api, feeds: map[objectRef]func() *feed{}, period: o.Period, wake: wake,
		readers: map[objectRef]map[client.ObjectKey]bool{}, objectsRead: map[client.ObjectKey][]objectRef{},
	}
	for _, objects := range watched {
		for _, namespace := range o.scopes() {
			f := &feed{WatchedKind: objects, namespace: namespace, api: api}
			feedRef := objectRef{f.Kind, client.ObjectKey{Namespace: namespace}}
			opened := func() { index.wakeReaders(feedRef) }
			changed := func(key client.ObjectKey) { index.wakeReaders(objectRef{f.Kind, key}) }
			index.feeds[feedRef] = sync.OnceValue(func() *feed {
				if !f.Cached {
					go f.run(ctx, o.Period, opened, changed)
				}
				return f
			})
		}
	}
	return index
}

// subscribe makes an object's changes wake a resource. It returns the object's feed, or nil.
func (index *inputIndex) subscribe(resource client.ObjectKey, object objectRef) *feed {
	for _, namespace := range []string{object.key.Namespace, metav1.NamespaceAll} {
		feedRef := objectRef{object.kind, client.ObjectKey{Namespace: namespace}}
		if startFeed := index.feeds[feedRef]; startFeed != nil {
			index.addReader(resource, object)
			// The feed wakes all its readers after a gap in its watch.
			index.addReader(resource, feedRef)
			return startFeed()
		}
	}
	return nil
}

func (index *inputIndex) addReader(resource client.ObjectKey, object objectRef) {
	index.mu.Lock()
	defer index.mu.Unlock()
	if index.readers[object] == nil {
		index.readers[object] = map[client.ObjectKey]bool{}
	}
	index.readers[object][resource] = true
	index.objectsRead[resource] = append(index.objectsRead[resource], object)
}

func (index *inputIndex) forget(resource client.ObjectKey) {
	index.mu.Lock()
	defer index.mu.Unlock()
	for _, object := range index.objectsRead[resource] {
		delete(index.readers[object], resource)
		if len(index.readers[object]) == 0 {
			delete(index.readers, object)
		}
	}
	delete(index.objectsRead, resource)
}

func (index *inputIndex) wakeReaders(object objectRef) {
	index.mu.Lock()
	defer index.mu.Unlock()
	for resource := range index.readers[object] {
		index.wake(resource)
	}
}

// confirm reports whether an input still has its version. It trusts the last confirmation for one period, or for
// several if a watch covers the object, and then asks the API server.
func (index *inputIndex) confirm(ctx context.Context, object objectRef, in *input) (bool, error) {
	watched := in.feed != nil && in.feed.isWatching()
	// A listing can't confirm that an object is still missing, because it may now exist without the feed's
	// label.
	listed := watched && in.feed.isListable() && in.version != ""
	maxAge := index.period
	switch {
	case listed:
		maxAge *= listedPeriods
	case watched:
		maxAge *= namedPeriods
	}
	if time.Since(in.confirmedAt) < maxAge {
		return true, nil
	}
	if listed {
		current := in.feed.list(ctx, maxAge)
		in.confirmedAt = current.readAt
		return current.versions[object.key] == in.version, current.err
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	current := new(metav1.PartialObjectMetadata)
	current.SetGroupVersionKind(object.kind)
	in.confirmedAt = time.Now()
	err := index.api.Get(ctx, object.key, current)
	return current.ResourceVersion == in.version, client.IgnoreNotFound(err)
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
	object := objectRef{kind, key}
	in := &input{confirmedAt: time.Now()}
	in.feed = t.index.subscribe(t.resource, object)
	// If the reconcile reads an object twice, keep the first version, so that a change in between is noticed.
	if t.inputs[object] == nil {
		t.inputs[object] = in
	}
	if err := t.Reader.Get(ctx, key, into, options...); err != nil {
		return err
	}
	in.version = into.GetResourceVersion()
	// The object lacks the feed's label, so the watch won't report it.
	if in.feed != nil && !in.feed.selects(into) {
		in.feed = nil
	}
	return nil
}

// recordWrite records the new version of an input that the reconcile has patched with an optimistic lock.
func (t *trackingReader) recordWrite(object client.Object) {
	kind, err := t.index.api.GroupVersionKindFor(object)
	in := t.inputs[objectRef{kind, client.ObjectKeyFromObject(object)}]
	if err == nil && in != nil {
		in.version = object.GetResourceVersion()
		in.confirmedAt = time.Now()
	}
}

// confirm reports whether all inputs still have their versions.
func (t *trackingReader) confirm(ctx context.Context) (bool, error) {
	for object, in := range t.inputs {
		same, err := t.index.confirm(ctx, object, in)
		if err != nil || !same {
			return false, err
		}
	}
	return true, nil
}
