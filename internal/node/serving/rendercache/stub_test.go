package rendercache

import (
	"fmt"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// addDocument caches a document with a body of the given size and its compressed form. The caller must release it.
func addDocument(t *testing.T, cache *Cache, namespace string, size int) *Document {
	t.Helper()
	doc, _, err := cache.acquire(Key{Namespace: namespace}, 0, 0)
	if err != nil || !cache.reserve(doc, int64(size)) {
		t.Fatalf("no room for %d bytes of %s: %v", size, namespace, err)
	}
	doc.setResult(&document.Result{Bytes: make([]byte, size)})
	doc.Gzipped()
	return doc
}

func newSmallCache() *Cache {
	cache := New(&document.Workspace{}, nil, 0)
	cache.limit = 1 << 20
	return cache
}

func TestStubsLeaveRoomForBodies(t *testing.T) {
	cache := newSmallCache()
	const documents = 600 // Their stubs alone would fill the cache.
	for i := range documents {
		addDocument(t, cache, fmt.Sprint(i), 20<<10).Release()
	}
	if limit := cache.limit / 4; cache.stubBytes > limit || cache.stubBytes < limit-2*stubOverhead {
		t.Errorf("stubBytes = %d, want just under %d", cache.stubBytes, limit)
	}
	if got := cache.lru.Len(); got < 25 {
		t.Errorf("%d documents have their bodies, want at least 25", got)
	}
	if want := int64(cache.stubs.Len()) * stubOverhead; cache.stubBytes != want {
		t.Errorf("stubBytes = %d for %d stubs, want %d", cache.stubBytes, cache.stubs.Len(), want)
	}
	cache.DropUnused()
	if cache.used != 0 || cache.stubBytes != 0 || len(cache.byKey) != 0 {
		t.Errorf("after DropUnused: used = %d, stubBytes = %d, %d documents; want all 0",
			cache.used, cache.stubBytes, len(cache.byKey))
	}
}

func TestAbandonedStubsGiveWayToBodies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cache := newSmallCache()
		for i := range 600 {
			addDocument(t, cache, fmt.Sprint(i), 20<<10).Release()
		}
		cache.evictLocked(cache.stubBytes)
		time.Sleep(stubLifetime)
		const live = 18 // They need more than the three quarters that the stubs leave.
		for i := range live {
			addDocument(t, cache, fmt.Sprint("live", i), 45<<10).Release()
		}
		if got := cache.lru.Len(); got != live {
			t.Errorf("%d documents have their bodies, want %d", got, live)
		}
	})
}

func TestStubsMakeRoomForLargeDocument(t *testing.T) {
	cache := newSmallCache()
	for i := range 200 {
		addDocument(t, cache, fmt.Sprint(i), 20<<10).Release()
	}
	addDocument(t, cache, "large", 1000<<10).Release()
	if cache.used > cache.limit {
		t.Errorf("used = %d, want at most %d", cache.used, cache.limit)
	}
}

func TestDocumentInUseKeepsItsBody(t *testing.T) {
	cache := newSmallCache()
	const size = 100 << 10
	inUse := addDocument(t, cache, "in use", size)
	defer inUse.Release()
	for i := range 20 {
		addDocument(t, cache, fmt.Sprint(i), size).Release()
	}
	if inUse.isStub || len(inUse.Plain.Body) != size {
		t.Errorf("isStub = %v with %d bytes, want false and %d", inUse.isStub, len(inUse.Plain.Body), size)
	}
}
