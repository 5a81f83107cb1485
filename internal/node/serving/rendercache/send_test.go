package rendercache

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const testDocumentBytes = 1 << 20

// pacedReader is a client that sleeps for each chunk, unless it is aborted.
type pacedReader struct {
	pause time.Duration
	cut   chan struct{}
}

func (r pacedReader) Write(chunk []byte) (int, error) {
	select {
	case <-time.After(r.pause):
		return len(chunk), nil
	case <-r.cut:
		return 0, io.ErrClosedPipe
	}
}

// sendTo sends a document to a new reader, and returns a channel that is closed if the reader is aborted.
func sendTo(t *testing.T, c *Cache, namespace string, pause time.Duration) <-chan struct{} {
	t.Helper()
	doc, isNew, err := c.acquire(Key{Namespace: namespace}, 0, 0)
	if err != nil || (isNew && !c.reserve(doc, testDocumentBytes)) {
		t.Fatalf("acquire(%s) = %v, or reserve failed; want room for the document", namespace, err)
	}
	reader := pacedReader{pause: pause, cut: make(chan struct{})}
	go func() {
		defer doc.Release()
		doc.Send(reader, make([]byte, testDocumentBytes), func() { close(reader.cut) })
	}()
	time.Sleep(time.Millisecond)
	return reader.cut
}

func TestShedAbortsOnlyNecessaryStalledReaders(t *testing.T) {
	const stalled, slow = time.Hour, stallAfter - time.Millisecond
	type reader struct {
		document string
		pause    time.Duration
		cut      bool
	}
	for name, c := range map[string]struct {
		readers []reader
		fits    bool
	}{
		"the longest stalled": {fits: true, readers: []reader{
			{document: "a", pause: stalled, cut: true},
			{document: "b", pause: stalled},
		}},
		"all of one document": {fits: true, readers: []reader{
			{document: "a", pause: stalled, cut: true},
			{document: "b", pause: stalled},
			{document: "a", pause: stalled, cut: true},
		}},
		"not an older slow reader": {fits: true, readers: []reader{
			{document: "a", pause: slow},
			{document: "b", pause: stalled, cut: true},
		}},
		"not beside a slow reader": {fits: true, readers: []reader{
			{document: "a", pause: stalled},
			{document: "a", pause: slow},
			{document: "b", pause: stalled, cut: true},
		}},
		"nobody if all progress": {fits: false, readers: []reader{
			{document: "a", pause: slow},
			{document: "b", pause: slow},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cache := New(nil, nil, 0)
				cache.limit = 2 * (testDocumentBytes + documentOverhead)
				var cuts []<-chan struct{}
				for _, r := range c.readers {
					cuts = append(cuts, sendTo(t, cache, r.document, r.pause))
				}
				doc, _, err := cache.acquireOrShed(t.Context(), Key{Namespace: "new"}, 0, 0)
				if fits := err == nil && cache.reserveOrShed(t.Context(), doc, testDocumentBytes) == nil; fits != c.fits {
					t.Errorf("the new document fits: %t (acquireOrShed: %v), want %t", fits, err, c.fits)
				}
				if err == nil {
					doc.Release()
				}
				time.Sleep(10 * stalled)
				for i, r := range c.readers {
					cut := false
					select {
					case <-cuts[i]:
						cut = true
					default:
					}
					if cut != r.cut {
						t.Errorf("reader %d of %s, pausing %v: aborted: %t, want %t", i, r.document, r.pause, cut, r.cut)
					}
				}
				if cache.DropUnused(); cache.used != 0 || len(cache.senders) != 0 {
					t.Errorf("after DropUnused, %d bytes and %d senders remain, want none", cache.used, len(cache.senders))
				}
			})
		})
	}
}

func TestOversizedDocumentFailsWithoutShedding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cache := New(nil, nil, 0)
		cache.limit = 2 * testDocumentBytes
		cut := sendTo(t, cache, "a", time.Hour)
		time.Sleep(stallAfter)
		doc, _, err := cache.acquireOrShed(t.Context(), Key{Namespace: "new"}, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now() // The clock is simulated.
		if err := cache.reserveOrShed(t.Context(), doc, cache.limit); !errors.Is(err, config.ErrOverloaded) ||
			time.Since(began) != 0 {
			t.Errorf("reserveOrShed(the whole limit) = %v after %v, want ErrOverloaded at once", err, time.Since(began))
		}
		time.Sleep(10 * time.Hour)
		select {
		case <-cut:
			t.Error("a reader was aborted for a document that can never fit, want it left alone")
		default:
		}
	})
}
