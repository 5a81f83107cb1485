package httpapi_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// keepLittleHistory makes ageHistory prune all but one revision.
func (a *api) keepLittleHistory() {
	settings := config.Settings{HistoryAgeMillis: 1, HistoryRevisions: 1}
	if _, err := a.store.PutSettings(a.t.Context(), config.PutSettings{Settings: settings}); err != nil {
		a.t.Fatal(err)
	}
}

func (a *api) ageHistory() {
	a.fake.set(func(f *fakeReplicator) {
		f.index++
		f.state.Apply(f.index, config.Stamp{ElapsedMillis: 10}, config.Origin{}, nil)
		f.state.Publish()
	})
}

// cacheHistory changes a store at random.
type cacheHistory struct {
	*api
	*rand.Rand
	// snapshots come from branches that use the same revisions for different writes.
	snapshots [][]byte
}

func (h *cacheHistory) pick(from ...string) string { return from[h.IntN(len(from))] }

// step returns what it did, or an error if the store refused it.
func (h *cacheHistory) step() (kind string, err error) {
	ctx, state := h.t.Context(), h.fake.state
	folder := h.pick("base/", "prod/", "eu/", "other/")
	key := folder + h.pick("a", "a", "b", "b", "c", "c", "d/e", "a/conflict")
	kind = h.pick("put", "put", "put", "put", "delete", "delete", "rollback",
		"prune", "release", "unrelease", "rights", "save",
		h.pick("install", "heal", "restore"))
	switch kind {
	case "put":
		value := h.pick("1", "null", `{"x":1}`, `{"y":2}`, `"`+strings.Repeat("long", 300)+`"`)
		_, err = h.store.Put(ctx, config.Put{
			Namespace: h.pick("pay", "pay", "shop"),
			Key:       key,
			Value:     []byte(value),
			MediaType: "application/json",
		})
	case "delete":
		_, err = h.store.Delete(ctx, config.Delete{Namespace: "pay", Key: key})
	case "rollback":
		_, err = h.store.Rollback(ctx, config.Rollback{
			Namespace: "pay", Prefix: h.pick("", folder), To: h.store.Revision() - h.Uint64N(4),
		})
	case "prune":
		h.ageHistory()
	case "release":
		_, err = h.store.MakeRelease(ctx, config.MakeRelease{
			Namespace: "pay", Name: "r", Prefix: h.pick("", "base/"), Revision: state.View().Oldest(),
		})
	case "unrelease":
		_, err = h.store.DeleteRelease(ctx, config.DeleteRelease{Namespace: "pay", Name: "r"})
	case "rights":
		h.grant(h.pick("", "", "", folder), access.Read)
	case "save":
		h.save()
	default:
		load := state.Restore
		if kind == "heal" {
			load = state.Correct
		}
		if err = load(bytes.NewReader(h.snapshots[h.IntN(len(h.snapshots))])); err == nil && kind == "restore" {
			err = state.Reopen(1)
		}
		h.fake.index = state.View().Index
	}
	return kind, err
}

func (h *cacheHistory) save() {
	var snapshot bytes.Buffer
	if _, err := h.fake.state.Snapshot().WriteTo(&snapshot); err != nil {
		h.t.Fatal(err)
	}
	h.snapshots = append(h.snapshots, snapshot.Bytes())
}

func (h *cacheHistory) target() string {
	return h.pick(layered, layered+"&explain=true", layered+"&format=env", layered+"&key=b&key=c",
		"/v1/render/pay?prefix=base/") +
		h.pick("", "", "", "&release=r", fmt.Sprint("&revision=", max(1, h.store.Revision()&^3)))
}

// comparableReply is a reply without its request ID.
func comparableReply(t *testing.T, r reply) string {
	if r.status >= 400 {
		return fmt.Sprint(r.status, r.problem(t).Detail)
	}
	return r.content()
}

func TestACachedAnswerEqualsAFreshOne(t *testing.T) {
	tier.CI(t)
	seen := map[string]int{}
	for seed := range tier.Size[uint64](6, 150) {
		h := &cacheHistory{api: newEnforcedAPI(t), Rand: rand.New(rand.NewPCG(seed, 0))}
		if seed%3 == 2 {
			h.handler.ShrinkRenderCache(32 << 10) // Many documents then lose their bodies.
		}
		h.keepLittleHistory()
		h.grant("", access.Read)
		h.save()
		uncached, err := httpapi.New(h.handler.Options)
		if err != nil {
			t.Fatal(err)
		}
		readOpts, tags := &api{handler: uncached}, map[string]string{}
		for step := range 500 {
			if kind, err := h.step(); err == nil {
				seen[kind]++
			}
			for range h.IntN(6) {
				q := getOf(h.target(), "Accept-Encoding: "+h.pick("gzip", "identity"),
					"Conclave-Optional: "+h.pick("*", "*", "eu/", "none/"))
				if tag := tags[q.target]; tag != "" && h.IntN(2) == 0 {
					q.header = append(q.header, "If-None-Match: "+tag)
				}
				if uncached.DropCaches(); uncached.RenderedBytes() != 0 {
					t.Fatalf("RenderedBytes() after DropCaches = %d, want 0: a document was not released",
						uncached.RenderedBytes())
				}
				got, want := h.app(q), readOpts.app(q)
				if comparableReply(t, got) != comparableReply(t, want) {
					t.Fatalf("seed %d, step %d, %s (-fresh +cached):\n%s",
						seed, step, q.describe(), cmp.Diff(comparableReply(t, want), comparableReply(t, got)))
				}
				tags[q.target] = got.header.Get("ETag")
				seen[fmt.Sprint(got.status, got.header.Get("Content-Encoding"))]++
			}
		}
		seen["hits"] += int(uncached.Load().Renders - h.handler.Load().Renders)
	}
	t.Log(seen)
	for kind := range strings.FieldsSeq("hits put delete rollback release unrelease install heal restore 200 200gzip 304 400 403 404 409 410") {
		if seen[kind] == 0 {
			t.Errorf("no history had %s", kind)
		}
	}
}

func TestWritesElsewhereCauseNoRender(t *testing.T) {
	a := newAPI(t, nil)
	a.keepLittleHistory()
	for i, c := range []struct {
		writes int
		prune  bool
	}{{1, false}, {5000, false}, {5, true}} {
		elsewhere := func() {
			for range c.writes {
				a.put("other", "1")
			}
			if c.prune {
				a.ageHistory()
			}
		}
		a.put("eu/a", "1")
		for range 2 {
			elsewhere()
			a.do(getOf(layered, anyOptional)).want(t, 200, `{"a":"1"}`+"\n")
		}
		elsewhere()
		a.remove("eu/a")
		a.do(getOf(layered, anyOptional)).want(t, 200, "{}\n")
		if renders := a.handler.Load().Renders; renders != int64(2*i+2) {
			t.Fatalf("%+v: %d renders, want %d", c, renders, 2*i+2)
		}
	}
}

func TestAChangeIsRenderedAndCompressedOnceFor5000Waiters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		for i := range 2000 {
			a.put(fmt.Sprint("base/", i), "1")
		}
		known := "If-None-Match: " + a.do(getOf(layered, withGzip, anyOptional)).header.Get("ETag")
		var waiters []*pendingPoll
		for range 5000 {
			waiters = append(waiters, a.poll(layered+"&wait=60s", known, withGzip, anyOptional))
		}
		a.put("eu/7", "2")
		first := <-waiters[0].answer
		for _, p := range waiters[1:] {
			(<-p.answer).want(t, 200, first.body)
		}
		if load := a.handler.Load(); load.Renders != 2 || load.Compressions != 2 ||
			!strings.Contains(first.decoded(t), `"7":"2"`) {
			t.Errorf("%+v, want 2 renders, 2 compressions and the new value", load)
		}
	})
}

func TestADocumentMatchesItsRevisionDuringWrites(t *testing.T) {
	a := newAPI(t, nil)
	a.put("eu/a", "1")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 500 {
				before, got := a.store.Revision(), a.do(getOf(layered, anyOptional))
				var revision uint64
				if _, err := fmt.Sscan(got.header.Get("Conclave-Revision"), &revision); err != nil || revision < before {
					t.Errorf("Conclave-Revision = %d (%v), want at least %d", revision, err, before)
				}
				got.want(t, 200, fmt.Sprintf(`{"a":"%d"}`+"\n", (revision-1)|1))
			}
		})
	}
	for revision := 3; revision < 4000; revision += 2 {
		a.put("other", "1")
		a.put("eu/a", fmt.Sprint(revision))
	}
	all.Wait()
}

func TestCachesAndWaitersKeepNoReplacedState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.keepLittleHistory()
		for i := range 8 {
			a.put(fmt.Sprint("base/", i), strings.Repeat("v", 1<<19))
			a.put(fmt.Sprint("prod/", i), "1")
		}
		if _, err := a.store.MakeRelease(t.Context(), config.MakeRelease{Namespace: "pay", Name: "r"}); err != nil {
			t.Fatal(err)
		}
		known := "If-None-Match: " + a.do(getOf(layered+"&release=r", anyOptional)).header.Get("ETag")
		p := a.poll(layered+"&wait=60s", known, anyOptional)
		before := liveHeapBytes()
		a.fake.state.Discard()
		if freed := before - liveHeapBytes(); freed < 3<<20 || !p.waiting() || a.handler.RenderedBytes() == 0 {
			t.Errorf("freed %d bytes, poll waiting: %v, RenderedBytes() = %d; want 3 MiB freed while the poll waits and its render is cached",
				freed, p.waiting(), a.handler.RenderedBytes())
		}
		<-p.answer
	})
}

// BenchmarkRenderHit compares the handler's time for 20,000 unchanged keys, a merged file and one value.
func BenchmarkRenderHit(b *testing.B) {
	a := newAPI(b, nil)
	for i := range 20_000 {
		a.put(fmt.Sprint("base/", i), "1")
	}
	a.put("dev/app.yaml", "db: {host: dev, pool: 8}")
	a.put("prod/app.yaml", "db: {pool: 32}")
	a.do(jsonPut(prodChannel, `{"layers":["dev/","prod/"]}`))
	a.do(rolloutOf("prod", `"start"`))
	for name, target := range map[string]string{
		"channel-long":  "/v1/render/pay?channel=prod&prefix=dev/&overlay=prod/&key=app.yaml&consistency=local",
		"channel-short": "/v1/render/pay?channel=prod&key=app.yaml&consistency=local",
		"value":         "/v1/kv/pay/base/1?consistency=local", "document": "/v1/render/pay?prefix=base/&consistency=local",
		"file": "/v1/render/pay?prefix=dev/&overlay=prod/&key=app.yaml&consistency=local",
	} {
		for status, header := range map[string]string{
			"200": withGzip, "304": "If-None-Match: " + a.do(getOf(target, withGzip)).header.Get("ETag"),
		} {
			b.Run(name+"/"+status, func(b *testing.B) {
				r, w := httptest.NewRequest(http.MethodGet, "http://localhost"+target, nil), &discard{header: http.Header{}}
				setHeader(r, []string{header})
				b.ReportAllocs()
				for b.Loop() {
					clear(w.header)
					a.handler.ServeHTTP(w, r)
				}
			})
		}
	}
}
