package configsync

import (
	"context"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// How long a watch's silence counts, in units of Options.Period. After that, the API server must
// confirm an object's version: by a listing for all resources, or by name. A workload's failure
// takes three more periods to reach its ConfigChannel, and all must fit into a minute.
const (
	listedPeriods = 2
	namedPeriods  = 5
)

// reference names a Kubernetes object. Without a name, it stands for a feed.
type reference struct {
	kind schema.GroupVersionKind
	key  client.ObjectKey
}

// input is an object that a pass has read by name.
type input struct {
	// version is empty if the object didn't exist, or the read failed.
	version   string
	confirmed time.Time
	// feed is nil if none reports the object's changes.
	feed *feed
}

// inputs wakes a resource when an object changes that its last pass has read.
type inputs struct {
	api client.WithWatch
	// feeds are keyed by their kind and namespace. Each starts with the first read of its kind.
	feeds  map[reference]func() *feed
	period time.Duration
	wake   func(resource client.ObjectKey)

	mu sync.Mutex
	// readers has the resources that have read an object, and read the objects that a resource has read.
	readers map[reference]map[client.ObjectKey]bool
	read    map[client.ObjectKey][]reference
}

// newInputs returns inputs whose watches end with ctx.
func newInputs(ctx context.Context, api client.WithWatch, o Options, followed []Followed, wake func(client.ObjectKey)) *inputs {
	all := &inputs{
		api: api, feeds: map[reference]func() *feed{}, period: o.Period, wake: wake,
		readers: map[reference]map[client.ObjectKey]bool{}, read: map[client.ObjectKey][]reference{},
	}
	for _, objects := range followed {
		for _, namespace := range o.scopes() {
			f := &feed{Followed: objects, namespace: namespace, api: api}
			whole := reference{f.Kind, client.ObjectKey{Namespace: namespace}}
			opened := func() { all.wakeReaders(whole) }
			changed := func(key client.ObjectKey) { all.wakeReaders(reference{f.Kind, key}) }
			all.feeds[whole] = sync.OnceValue(func() *feed {
				if !f.Cached {
					go f.run(ctx, o.Period, opened, changed)
				}
				return f
			})
		}
	}
	return all
}

// follow makes an object's changes wake a resource. It returns the object's feed, or nil.
func (all *inputs) follow(resource client.ObjectKey, object reference) *feed {
	for _, namespace := range []string{object.key.Namespace, metav1.NamespaceAll} {
		whole := reference{object.kind, client.ObjectKey{Namespace: namespace}}
		if started := all.feeds[whole]; started != nil {
			all.addReader(resource, object)
			all.addReader(resource, whole)
			return started()
		}
	}
	return nil
}

func (all *inputs) addReader(resource client.ObjectKey, object reference) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.readers[object] == nil {
		all.readers[object] = map[client.ObjectKey]bool{}
	}
	all.readers[object][resource] = true
	all.read[resource] = append(all.read[resource], object)
}

func (all *inputs) forget(resource client.ObjectKey) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, object := range all.read[resource] {
		delete(all.readers[object], resource)
		if len(all.readers[object]) == 0 {
			delete(all.readers, object)
		}
	}
	delete(all.read, resource)
}

func (all *inputs) wakeReaders(object reference) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for resource := range all.readers[object] {
		all.wake(resource)
	}
}

// confirm reports whether an input still has its version. It asks the API server if that is due.
func (all *inputs) confirm(ctx context.Context, object reference, in *input) (bool, error) {
	watched := in.feed != nil && in.feed.isWatching()
	listed := watched && in.feed.isListable() && in.version != ""
	maxAge := all.period
	switch {
	case listed:
		maxAge *= listedPeriods
	case watched:
		maxAge *= namedPeriods
	}
	if time.Since(in.confirmed) < maxAge {
		return true, nil
	}
	if listed {
		now := in.feed.list(ctx, maxAge)
		in.confirmed = now.at
		return now.versions[object.key] == in.version, now.err
	}

	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	now := new(metav1.PartialObjectMetadata)
	now.SetGroupVersionKind(object.kind)
	in.confirmed = time.Now()
	err := all.api.Get(ctx, object.key, now)
	return now.ResourceVersion == in.version, client.IgnoreNotFound(err)
}

// trace is the reader of one pass. It reads from the API server, and records the inputs.
type trace struct {
	client.Reader
	all      *inputs
	resource client.ObjectKey
	inputs   map[reference]*input
}

// trace begins a pass, whose inputs replace those of the pass before.
func (all *inputs) trace(resource client.ObjectKey) *trace {
	all.forget(resource)
	return &trace{Reader: all.api, all: all, resource: resource, inputs: map[reference]*input{}}
}

// Get implements client.Reader. It follows the object before it reads, so no change falls in between.
func (t *trace) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	kind, err := t.all.api.GroupVersionKindFor(into)
	if err != nil {
		return err
	}
	object := reference{kind, key}
	in := &input{confirmed: time.Now()}
	in.feed = t.all.follow(t.resource, object)
	if t.inputs[object] == nil { // Of two reads, the older counts.
		t.inputs[object] = in
	}
	if err := t.Reader.Get(ctx, key, into, options...); err != nil {
		return err
	}
	in.version = into.GetResourceVersion()
	if in.feed != nil && !in.feed.selects(into) {
		in.feed = nil
	}
	return nil
}

// wrote records the version that the pass has given an input by a Locked patch.
func (t *trace) wrote(object client.Object) {
	kind, err := t.all.api.GroupVersionKindFor(object)
	in := t.inputs[reference{kind, client.ObjectKeyFromObject(object)}]
	if err == nil && in != nil {
		in.version = object.GetResourceVersion()
		in.confirmed = time.Now()
	}
}

// confirm reports whether all inputs still have their versions.
func (t *trace) confirm(ctx context.Context) (bool, error) {
	for object, in := range t.inputs {
		same, err := t.all.confirm(ctx, object, in)
		if err != nil || !same {
			return false, err
		}
	}
	return true, nil
}
