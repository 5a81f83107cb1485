package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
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

// run stores the keys, and measures how fast clients, spread over all members, read them.
func (l documentLoad) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	ours, isConclave := d.(*conclaveCluster)
	if !isConclave {
		// etcd renders no documents. Its counterpart is a range read.
		return listLoad{keys: l.keys}.run(ctx, d, p)
	}
	clients, err := connectAll(d, documentClients, allMembers)
	if err != nil {
		return m, err
	}
	defer closeAll(clients)
	pairs := sampleConfig(l.keys)
	if err := putInBatches(ctx, clients[0], pairs); err != nil {
		return m, err
	}
	readers := load{clients: clients, warmUp: p.warmUp, duration: p.duration, onWarm: p.onWarm}
	for _, c := range clients {
		c.(*httpClient).gzip = l.gzip
	}
	doc, err := l.prepareDocument(ctx, ours, clients[0].(*httpClient), pairs)
	if err != nil {
		return m, err
	}
	readers.do = l.read(doc)
	if l.busy {
		return runWithWrites(ctx, d, readers)
	}
	m, err = readers.run(ctx, d)
	if err != nil {
		return m, err
	}
	if l.bare {
		return m, nil // The bare server has no metrics.
	}
	m.SentBytes = len(doc.body)
	m.PlainBytes = doc.plainBytes
	after, err := ours.scrape(ctx)
	// With nil for the earlier metrics, this counts all compressions since each member started.
	m.Compressions = after.maxIncrease(compressionsMetric, nil)
	return m, err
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

// runWithWrites runs a read load while other clients write. Failed writes count as failures too.
func runWithWrites(ctx context.Context, d deployment, readers load) (measurement, error) {
	clients, err := connectAll(d, busyWriters, allMembers)
	if err != nil {
		return measurement{}, err
	}
	defer closeAll(clients)
	writers := load{
		clients:  clients,
		do:       put(valueOfSize(256), keyCount),
		warmUp:   readers.warmUp,
		duration: readers.duration,
		rate:     busyRate,
	}
	var (
		writing  sync.WaitGroup
		written  measurement
		errWrite error
	)
	writing.Go(func() { written, errWrite = writers.run(ctx, d) })
	m, err := readers.run(ctx, d)
	writing.Wait()
	m.Failed += written.Failed
	m.failure = errors.Join(m.failure, written.failure)
	return m, errors.Join(err, errWrite)
}
