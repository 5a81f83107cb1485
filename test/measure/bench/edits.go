package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// edits is a workload that writes many versions of YAML files, each of about size bytes. Each version replaces
// one line of the previous one.
type edits struct{ files, size, versions int }

// run measures the memory after the edits, and again after all servers were killed and started.
// Both times it first waits for p.duration, and afterwards checks that no history was dropped.
func (e edits) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	clients, err := connectAll(d, e.files, allMembers)
	if err != nil {
		return m, err
	}
	var writers errgroup.Group
	began := time.Now()
	for file, c := range clients {
		writers.Go(func() error { return e.write(ctx, c, file) })
	}
	err = writers.Wait()
	m.Operations = int64(e.files * e.versions)
	m.Took = time.Since(began)
	closeAll(clients)
	if err != nil {
		return m, err
	}
	if m.Resident, err = e.idleMemory(ctx, d, p); err != nil {
		return m, err
	}
	d.processes().kill()
	if err := d.processes().start(); err != nil {
		return m, err
	}
	if m.Restarted, err = e.idleMemory(ctx, d, p); err != nil {
		return m, err
	}
	m.RestartPeak, err = d.processes().total((*server).peak)
	return m, err
}

// original returns a file's first version.
func (e edits) original(file int) []byte { return yamlCorpus()[file*e.size:][:e.size] }

// write puts all versions of one file.
func (e edits) write(ctx context.Context, c client, file int) error {
	random := rand.New(rand.NewPCG(uint64(file), 2)) // repeatable data
	text := e.original(file)
	for range e.versions {
		if err := c.put(ctx, keyName(file), text); err != nil {
			return err
		}
		text = replaceRandomLine(text, random)
	}
	return nil
}

// replaceRandomLine returns a copy of text in which one line comes from elsewhere in the corpus.
func replaceRandomLine(text []byte, random *rand.Rand) []byte {
	lines := bytes.SplitAfter(text, []byte("\n"))
	// An excerpt may start in the middle of a line, so take its second line.
	source := excerpt(yamlCorpus(), 1000, random)
	newLine := bytes.SplitAfterN(source, []byte("\n"), 3)[1]
	lines[random.IntN(len(lines))] = newLine
	return slices.Concat(lines...)
}

// idleMemory returns the servers' resident memory after an idle period, and checks that each file's first
// version is still readable.
func (e edits) idleMemory(ctx context.Context, d deployment, p plan) (resident int64, err error) {
	if err := d.await(ctx); err != nil {
		return 0, err
	}
	time.Sleep(p.duration)
	if resident, err = d.processes().resident(); err != nil {
		return 0, err
	}
	c, err := d.connect(0)
	if err != nil {
		return 0, err
	}
	defer c.close()
	for file := range e.files {
		got, err := c.firstVersion(ctx, keyName(file))
		if err != nil || !bytes.Equal(got, e.original(file)) {
			return 0, fmt.Errorf("the first version of file %d is %.80q, error %v", file, got, err) //nolint:errorlint // it may be nil
		}
	}
	return resident, nil
}

func (c *httpClient) firstVersion(ctx context.Context, key string) ([]byte, error) {
	var meta struct{ CreateRevision uint64 }
	_, err := c.do(ctx, http.MethodGet, c.url(key)+"?meta=1", "", nil, "")
	if err == nil {
		err = json.Unmarshal(c.body.Bytes(), &meta)
	}
	if err == nil {
		_, err = c.do(ctx, http.MethodGet, fmt.Sprint(c.url(key), "?revision=", meta.CreateRevision), "", nil, "")
	}
	return c.body.Bytes(), err
}

func (c *etcdClient) firstVersion(ctx context.Context, key string) ([]byte, error) {
	reply, err := c.conn.client.Get(ctx, key, clientv3.WithKeysOnly())
	if err != nil || len(reply.Kvs) == 0 {
		return nil, err
	}
	reply, err = c.conn.client.Get(ctx, key, clientv3.WithRev(reply.Kvs[0].CreateRevision))
	if err != nil || len(reply.Kvs) == 0 {
		return nil, err
	}
	return reply.Kvs[0].Value, nil
}
