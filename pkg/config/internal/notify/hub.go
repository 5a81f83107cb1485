package notify

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Hub notifies watches of changes. Apply only records the changed keys, and the goroutine in Run wakes the
// watches. So the number of watches doesn't slow Apply down.
type Hub struct {
	// Watches counts the open watches. Announce discards changes while it is 0.
	Watches atomic.Int64
	// wake holds a token while there is something to deliver.
	wake chan struct{}
	// delivering is locked while Deliver works on batch, which is empty otherwise.
	delivering sync.Mutex
	batch      model.ChangeList
	// Delivered is the revision up to which all open watches have been notified.
	Delivered atomic.Uint64

	// pendingMu guards pending, the changes that await delivery, and pendingUpTo.
	pendingMu sync.Mutex
	pending   model.ChangeList
	// pendingUpTo is the revision of the last announcement.
	pendingUpTo uint64

	// topicsMu guards the topics that haven't fired: of single keys, of prefixes, and of the whole store (all).
	topicsMu sync.Mutex
	keys     map[model.ChangedKey]*Topic
	prefixes map[string]*prefixTopics // by namespace
	all      *Topic
}

// Topic is shared by all watches of one scope. The first change closes Changed, which wakes them all. A watch
// must resubscribe to wait for another change.
type Topic struct {
	Changed chan struct{}
	// UnchangedUpTo is the revision up to which nothing had changed in scope, once Changed is closed.
	UnchangedUpTo uint64
	// refs counts the watches that hold the topic, under topicsMu.
	refs int
	// listeners are the channels of watches with several scopes, under topicsMu.
	listeners map[chan struct{}]struct{}
}

// Fired reports whether Changed is closed.
func (t *Topic) Fired() bool {
	select {
	case <-t.Changed:
		return true
	default:
		return false
	}
}

func newTopic() *Topic { return &Topic{Changed: make(chan struct{})} }

// prefixTopics are the watched prefixes of one namespace.
type prefixTopics struct {
	topics map[string]*Topic
	// lengths counts the topics by the length of their prefix, so that a
	// changed key is looked up once for each length in use.
	lengths map[int]int
}

// Init prepares a zero Hub for use.
func (h *Hub) Init() {
	h.wake = make(chan struct{}, 1)
	h.keys = map[model.ChangedKey]*Topic{}
	h.prefixes = map[string]*prefixTopics{}
}

// Announce queues the changes up to revision upTo for delivery, and empties the list. Call it after publishing
// the view. A watch increments Watches before it reads the view, so either the watch sees the new view, or
// Announce sees the watch.
func (h *Hub) Announce(changes *model.ChangeList, upTo uint64) {
	if changes.Empty() {
		return
	}
	if h.Watches.Load() == 0 {
		changes.Reset()
		return
	}
	h.pendingMu.Lock()
	changes.MoveTo(&h.pending)
	h.pendingUpTo = upTo
	h.pendingMu.Unlock()
	select {
	case h.wake <- struct{}{}:
	default: // A wake-up is already pending.
	}
}

// Run delivers until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
			h.Deliver()
		}
	}
}

// Deliver wakes the watches whose keys have changed.
func (h *Hub) Deliver() {
	h.delivering.Lock()
	defer h.delivering.Unlock()
	h.pendingMu.Lock()
	h.batch, h.pending = h.pending, h.batch
	upTo := h.pendingUpTo
	h.pendingMu.Unlock()
	unchangedUpTo := h.Delivered.Load()
	affected := h.detach(&h.batch)
	for _, t := range affected {
		t.UnchangedUpTo = unchangedUpTo
		close(t.Changed)
	}
	h.wakeListeners(affected)
	h.Delivered.Store(upTo)
	h.batch.Reset()
}

// ResetProgress forgets the delivered revision. Call it before publishing a state that may be older than the
// current one, because revisions will then be announced again.
func (h *Hub) ResetProgress() {
	h.delivering.Lock()
	defer h.delivering.Unlock()
	h.pendingMu.Lock()
	h.pendingUpTo = 0
	h.pendingMu.Unlock()
	h.Delivered.Store(0)
}

// detach removes and returns the topics that a batch of changes affects.
func (h *Hub) detach(batch *model.ChangeList) []*Topic {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	var affected []*Topic
	if h.all != nil {
		affected = append(affected, h.all)
		h.all = nil
	}
	if batch.Overflowed {
		return append(affected, h.detachEverything()...)
	}
	if len(batch.Namespaces) > 0 {
		affected = append(affected, h.detachNamespaces(batch.Namespaces)...)
	}
	for _, c := range batch.Keys {
		if t := h.keys[c]; t != nil {
			affected = append(affected, t)
			delete(h.keys, c)
		}
		if p := h.prefixes[c.Namespace]; p != nil {
			affected = append(affected, p.detach(c.Key)...)
			h.dropIfEmpty(c.Namespace, p)
		}
	}
	return affected
}

func (h *Hub) detachEverything() []*Topic {
	var affected []*Topic
	for _, t := range h.keys {
		affected = append(affected, t)
	}
	for _, p := range h.prefixes {
		for _, t := range p.topics {
			affected = append(affected, t)
		}
	}
	clear(h.keys)
	clear(h.prefixes)
	return affected
}

// detach takes out the topics of all prefixes of key.
func (p *prefixTopics) detach(key string) []*Topic {
	var affected []*Topic
	for length := range p.lengths {
		if length > len(key) {
			continue
		}
		if t := p.topics[key[:length]]; t != nil {
			affected = append(affected, t)
			p.remove(key[:length])
		}
	}
	return affected
}

func (p *prefixTopics) remove(prefix string) {
	delete(p.topics, prefix)
	p.lengths[len(prefix)]--
	if p.lengths[len(prefix)] == 0 {
		delete(p.lengths, len(prefix))
	}
}

func (h *Hub) dropIfEmpty(namespace string, p *prefixTopics) {
	if len(p.topics) == 0 {
		delete(h.prefixes, namespace)
	}
}

// detachNamespaces removes and returns the topics of all keys and prefixes in the namespaces.
func (h *Hub) detachNamespaces(namespaces []string) []*Topic {
	var affected []*Topic
	isChanged := make(map[string]bool, len(namespaces))
	for _, namespace := range namespaces {
		isChanged[namespace] = true
		p := h.prefixes[namespace]
		if p == nil {
			continue
		}
		for _, t := range p.topics {
			affected = append(affected, t)
		}
		delete(h.prefixes, namespace)
	}
	// Such changes are rare, so this scans all watched keys. An index by namespace would cost every watch memory.
	for key, t := range h.keys {
		if isChanged[key.Namespace] {
			affected = append(affected, t)
			delete(h.keys, key)
		}
	}
	return affected
}

// Subscribe returns a reference to the topic of a scope, creating the topic if needed.
func (h *Hub) Subscribe(scope Scope) *Topic {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	return h.subscribeLocked(scope)
}

func (h *Hub) subscribeLocked(scope Scope) *Topic {
	t := h.lookUp(scope)
	t.refs++
	return t
}

// Listen is like Subscribe, for a watch with several scopes. The first of its topics to
// fire closes changed.
func (h *Hub) Listen(scope Scope, changed chan struct{}) Subscription {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	t := h.subscribeLocked(scope)
	if t.listeners == nil {
		t.listeners = map[chan struct{}]struct{}{}
	}
	t.listeners[changed] = struct{}{}
	return Subscription{Scope: scope, Topic: t}
}

// Unlisten undoes Listen.
func (h *Hub) Unlisten(s Subscription, changed chan struct{}) {
	h.topicsMu.Lock()
	delete(s.Topic.listeners, changed)
	h.topicsMu.Unlock()
	h.Unsubscribe(s.Scope, s.Topic)
}

// wakeListeners closes the channels of watches with several scopes. Another of a watch's topics may have closed
// its channel already.
func (h *Hub) wakeListeners(fired []*Topic) {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	for _, t := range fired {
		for changed := range t.listeners {
			select {
			case <-changed:
			default:
				close(changed)
			}
		}
	}
}

// Resubscribe exchanges a reference to a fired topic for a reference to the scope's current topic. Deliver has
// already removed the fired topic from the maps.
func (h *Hub) Resubscribe(scope Scope, fired *Topic) *Topic {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	fired.refs--
	return h.subscribeLocked(scope)
}

// lookUp returns the topic of a scope, and creates it if needed. The caller holds topicsMu.
func (h *Hub) lookUp(scope Scope) *Topic {
	switch scope.kind {
	case scopeAll:
		if h.all == nil {
			h.all = newTopic()
		}
		return h.all
	case scopeKey:
		at := model.ChangedKey{Namespace: scope.namespace, Key: scope.name}
		t := h.keys[at]
		if t == nil {
			t = newTopic()
			h.keys[at] = t
		}
		return t
	default:
		return h.lookUpPrefix(scope.namespace, scope.name)
	}
}

func (h *Hub) lookUpPrefix(namespace, prefix string) *Topic {
	p := h.prefixes[namespace]
	if p == nil {
		p = &prefixTopics{topics: map[string]*Topic{}, lengths: map[int]int{}}
		h.prefixes[namespace] = p
	}
	t := p.topics[prefix]
	if t == nil {
		t = newTopic()
		p.topics[prefix] = t
		p.lengths[len(prefix)]++
	}
	return t
}

// Unsubscribe drops a reference to a topic. The last reference removes the topic from the maps, unless Deliver
// already has.
func (h *Hub) Unsubscribe(scope Scope, t *Topic) {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	t.refs--
	if t.refs > 0 {
		return
	}
	switch scope.kind {
	case scopeAll:
		if h.all == t {
			h.all = nil
		}
	case scopeKey:
		at := model.ChangedKey{Namespace: scope.namespace, Key: scope.name}
		if h.keys[at] == t {
			delete(h.keys, at)
		}
	default:
		p := h.prefixes[scope.namespace]
		if p != nil && p.topics[scope.name] == t {
			p.remove(scope.name)
			h.dropIfEmpty(scope.namespace, p)
		}
	}
}

// Topics returns how many scopes are watched.
func (h *Hub) Topics() int {
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	n := len(h.keys)
	for _, p := range h.prefixes {
		n += len(p.topics)
	}
	if h.all != nil {
		n++
	}
	return n
}

// Subscription links a watch to one topic. A watch's subscriptions form a list.
type Subscription struct {
	Scope Scope
	Topic *Topic
	Next  *Subscription
}
