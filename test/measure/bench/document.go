package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const (
	documentClients = 64
	// With documentLoad.busy, busyWriters clients together make busyRate puts a second.
	busyWriters = 16
	busyRate    = 200

	renderPath = "/v1/render/" + namespace + "?prefix=" + samplePrefix
	valuePath  = "/v1/kv/" + namespace + "/document"
)

// document is a verified response body, with its URL path and ETag.
type document struct {
	path, etag string
	body       []byte
	// plainBytes is the body's uncompressed size.
	plainBytes int
}

// render fetches all keys under samplePrefix as one JSON document, and checks that it holds exactly want.
func (c *httpClient) render(ctx context.Context, want []pair) (doc document, err error) {
	if doc.etag, err = c.do(ctx, http.MethodGet, c.base+renderPath, "", nil, ""); err != nil {
		return doc, err
	}
	doc.path = renderPath
	doc.body = bytes.Clone(c.body.Bytes())
	doc.plainBytes, err = checkDocument(doc.body, c.gzip, want)
	return doc, err
}

// putDocument stores a document's bytes as one value.
func (c *httpClient) putDocument(ctx context.Context, body []byte) (document, error) {
	etag, err := c.do(ctx, http.MethodPut, c.base+valuePath, "application/octet-stream", body, "")
	if err == nil && etag == "" {
		err = errors.New("the reply to a put has no ETag")
	}
	return document{path: valuePath, etag: etag, body: body}, err
}

// documentLoad reads one unchanged prefix from all members, with linearizable reads.
type documentLoad struct {
	keys int
	// asValue reads the rendered bytes from one key instead.
	asValue bool
	// conditional sends If-None-Match and expects 304.
	conditional bool
	// busy adds writes to other prefixes of the namespace.
	busy bool
	gzip bool
	// bare reads from a bare net/http server that repeats the node's 304.
	bare bool
}

// prepare stores the keys, and connects the readers to all members.
func (l documentLoad) prepare(ctx context.Context, d deployment) (turnFunc, error) {
	ours, isConclave := d.(*conclaveCluster)
	if !isConclave {
		// etcd renders no documents. Its counterpart is a range read.
		return listLoad{keys: l.keys}.prepare(ctx, d)
	}
	clients, err := connectForTurns(ctx, d, documentClients, allMembers)
	if err != nil {
		return nil, err
	}
	pairs := sampleConfig(l.keys)
	if err := putInBatches(ctx, clients[0], pairs); err != nil {
		return nil, err
	}
	for _, c := range clients {
		c.(*httpClient).gzip = l.gzip
	}
	doc, err := l.prepareDocument(ctx, ours, clients[0].(*httpClient), pairs)
	if err != nil {
		return nil, err
	}
	read := workers{clients: clients, do: l.read(doc)}.turnFunc()
	switch {
	case l.busy:
		writers, err := connectForTurns(ctx, d, busyWriters, allMembers)
		return withWrites(read, writers), err
	case l.gzip:
		return withCompressions(read, ours, doc), nil
	}
	return read, nil
}

// withCompressions returns turns that also report the document's sizes, and how often a member has compressed it.
func withCompressions(read turnFunc, d *conclaveCluster, doc document) turnFunc {
	return func(ctx context.Context, operations int) (measurement, error) {
		m, err := read(ctx, operations)
		if err != nil {
			return m, err
		}
		m.SentBytes = len(doc.body)
		m.PlainBytes = doc.plainBytes
		after, err := d.scrape(ctx)
		// With nil for the earlier metrics, this counts all compressions since each member started.
		m.Compressions = after.maxIncrease(compressionsMetric, nil)
		return m, err
	}
}

// prepareDocument returns the document that the readers must get. For a baseline, it also sets up the single key
// or the bare server that they read instead.
func (l documentLoad) prepareDocument(
	ctx context.Context, d *conclaveCluster, c *httpClient, pairs []pair,
) (document, error) {
	doc, err := c.render(ctx, pairs)
	if err != nil {
		return doc, err
	}
	if l.asValue {
		doc, err = c.putDocument(ctx, doc.body)
		if err != nil {
			return doc, err
		}
	}
	if l.bare {
		return doc, d.replaceWithBare(ctx, c, doc)
	}
	return doc, nil
}

// read returns an operation that fetches the document and compares every byte.
func (l documentLoad) read(doc document) operation {
	etag := ""
	want := doc.body
	if l.conditional {
		etag = doc.etag
		want = nil
	}
	return func(ctx context.Context, reader client, _ *rand.Rand) error {
		c := reader.(*httpClient)
		_, err := c.do(ctx, http.MethodGet, c.base+doc.path, "", nil, etag)
		if err != nil {
			return err
		}
		// The status must be 304 if and only if the request was conditional.
		notModified := c.status == http.StatusNotModified
		if !bytes.Equal(c.body.Bytes(), want) || notModified != l.conditional {
			return fmt.Errorf("GET %s: wrong reply %d %.80q", doc.path, c.status, c.body.Bytes())
		}
		return nil
	}
}

// withWrites returns turns during which the writers put busyRate keys a second. Failed writes count as failures too.
func withWrites(read turnFunc, writers []client) turnFunc {
	write := put(valueOfSize(256), keyCount)
	return func(ctx context.Context, operations int) (measurement, error) {
		due := time.NewTicker(time.Second / busyRate)
		defer due.Stop()
		stop := make(chan struct{})
		written := newTally()
		var writing sync.WaitGroup
		for i, c := range writers {
			writing.Go(func() {
				random := rand.New(rand.NewPCG(uint64(i), 1))
				for {
					select {
					case <-stop:
						return
					case <-due.C:
						written.run(ctx, write, c, random)
					}
				}
			})
		}
		m, err := read(ctx, operations)
		close(stop)
		writing.Wait()
		m.Failed += written.failed
		m.failure = errors.Join(m.failure, written.failure)
		return m, err
	}
}
