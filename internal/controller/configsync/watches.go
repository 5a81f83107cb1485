package configsync

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file triggers a resource's reconcile when its keys change in the store. Driver.Open subscribes the resource to
// its key prefixes. Resources share watches: two ConfigExports in the Kubernetes namespace shop that read web/ and db/
// of the store namespace shop use one watch, and a write to web/port enqueues only the first.

// Limits of one controller's store watches, in total and for one Kubernetes
// namespace. A resource beyond them is polled.
const (
	maxWatches          = 512
	maxNamespaceWatches = 64
)

// topic identifies a watch. Only resources with the same assertion, the identity under which the store checks
// their access, share one.
type topic struct {
	connection        *connection
	assertion         access.Assertion
	namespace, prefix string
}

type watch struct {
	stop context.CancelFunc
	// subscribers maps resources to their prefixes.
	subscribers map[client.ObjectKey][]string
}

// watches watches prefixes in stores, and enqueues the resources whose keys change.
type watches struct {
	enqueue    func(client.ObjectKey)
	retryDelay time.Duration
	running    sync.WaitGroup

	mu      sync.Mutex
	byTopic map[topic]*watch
	// wanted maps a resource to its topics, including those that have no watch because of the limits.
	wanted map[client.ObjectKey][]topic
}

func newWatches(enqueue func(client.ObjectKey), retryDelay time.Duration) *watches {
	return &watches{
		enqueue:    enqueue,
		retryDelay: retryDelay,
		byTopic:    map[topic]*watch{},
		wanted:     map[client.ObjectKey][]topic{},
	}
}

// topics returns the topic for each of a resource's prefixes.
func (s *Store) topics(prefixes []string) (topics []topic) {
	for _, prefix := range prefixes {
		t := topic{connection: s.connection, assertion: s.assertion, namespace: s.Namespace, prefix: prefix}
		// Without the name, the resources of one kind and namespace share the watch.
		t.assertion.Name = ""
		kubernetesNamespace := s.assertion.Namespace
		if s.Namespace == kubernetesNamespace {
			// Resources may read the whole store namespace of that name, so one watch serves all their prefixes.
			t.prefix = ""
		}
		topics = append(topics, t)
	}
	return topics
}

// subscribe replaces the prefixes that are watched for a resource. Without prefixes, s may be nil.
func (w *watches) subscribe(key client.ObjectKey, s *Store, prefixes []string) {
	topics := s.topics(prefixes)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.wanted[key] {
		if !slices.Contains(topics, t) {
			w.leave(key, t)
		}
	}
	w.wanted[key] = topics
	if len(topics) == 0 {
		delete(w.wanted, key)
	}
	for _, t := range topics {
		w.join(key, t, prefixes)
	}
}

// unsubscribe removes a resource from all its watches.
func (w *watches) unsubscribe(key client.ObjectKey) { w.subscribe(key, nil, nil) }

// join adds a resource to a topic's watch. It starts a missing watch if the limits allow that. w.mu must be held.
func (w *watches) join(key client.ObjectKey, t topic, prefixes []string) {
	if w.byTopic[t] == nil {
		if !w.hasRoom(key.Namespace) {
			return
		}
		w.byTopic[t] = w.start(t)
	}
	w.byTopic[t].subscribers[key] = prefixes
}

// leave removes a resource from a topic's watch, and stops a watch that has no subscribers left. w.mu must be held.
func (w *watches) leave(key client.ObjectKey, t topic) {
	topicWatch := w.byTopic[t]
	if topicWatch == nil {
		return
	}
	delete(topicWatch.subscribers, key)
	if len(topicWatch.subscribers) == 0 {
		topicWatch.stop()
		delete(w.byTopic, t)
	}
}

func (w *watches) hasRoom(namespace string) bool {
	inNamespace := 0
	for t := range w.byTopic {
		if t.assertion.Namespace == namespace {
			inNamespace++
		}
	}
	return len(w.byTopic) < maxWatches && inNamespace < maxNamespaceWatches
}

// covers reports whether each prefix of a resource has a watch.
func (w *watches) covers(key client.ObjectKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.wanted[key] {
		topicWatch := w.byTopic[t]
		if topicWatch == nil || topicWatch.subscribers[key] == nil {
			return false
		}
	}
	return true
}

// start runs a watch in the background, and restarts it after errors until it is stopped.
func (w *watches) start(t topic) *watch {
	ctx, stop := context.WithCancel(context.Background())
	started := &watch{stop: stop, subscribers: map[client.ObjectKey][]string{}}
	w.running.Go(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) { w.stream(ctx, t, started) }, w.retryDelay)
	})
	return started
}

// stream runs a watch until an error that the store's client doesn't retry. It drops that error, because the
// subscribers' own reads report the cause.
func (w *watches) stream(ctx context.Context, t topic, topicWatch *watch) {
	c, err := t.connection.client(t.assertion)
	if err != nil {
		return
	}
	// A minimal list yields the revision to watch from.
	page, err := c.List(ctx, t.namespace, store.ListOptions{Prefix: t.prefix, Limit: 1})
	if err != nil {
		return
	}
	all := func(string) bool { return true }
	// A subscriber may have read its keys before that revision, and the watch won't report a change in between.
	// So all subscribers must read again.
	w.notify(topicWatch, all)
	options := store.WatchOptions{Prefix: t.prefix, From: page.Revision, Initial: page.Revision == 0}
	for event, err := range c.Watch(ctx, t.namespace, options) {
		if err != nil || event.Kind == store.EventSync {
			// It is unknown which keys have changed, so all subscribers read again.
			w.notify(topicWatch, all)
			continue
		}
		w.notify(topicWatch, func(prefix string) bool {
			return slices.ContainsFunc(event.Changes, func(c store.Change) bool {
				return strings.HasPrefix(c.Entry.Key, prefix)
			})
		})
	}
}

// notify enqueues the watch's subscribers that have a changed prefix.
func (w *watches) notify(topicWatch *watch, changed func(prefix string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, prefixes := range topicWatch.subscribers {
		if slices.ContainsFunc(prefixes, changed) {
			w.enqueue(key)
		}
	}
}

// close ends all watches. No reconcile may be running.
func (w *watches) close() {
	w.mu.Lock()
	for _, topicWatch := range w.byTopic {
		clear(topicWatch.subscribers)
		topicWatch.stop()
	}
	w.mu.Unlock()
	w.running.Wait()
}
