package configsync_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func manyKeys(stem string, count int, value string) string {
	var pairs []string
	for i := range count {
		pairs = append(pairs, fmt.Sprintf("%s%d: %s", stem, i, value))
	}
	return "data: {" + strings.Join(pairs, ", ") + "}"
}

// awaitIdle is awaitPass, and fails if the operator writes meanwhile.
func (s *fixture) awaitIdle(resources ...*unstructured.Unstructured) {
	s.t.Helper()
	writes := s.writes.Load()
	s.awaitPass(resources...)
	s.equal("writes at rest", s.writes.Load()-writes, 0)
}

// awaitPass waits for a whole reconcile of each resource, or for two listings of its version.
func (s *fixture) awaitPass(resources ...*unstructured.Unstructured) {
	s.t.Helper()
	passes, deadline := map[string]int64{}, time.Now().Add(3*time.Minute)
	looks := func(path string) int64 {
		return s.reads(path).Load() + s.reads(path[:strings.LastIndex(path, "/")]).Load()
	}
	for _, r := range resources {
		path := fmt.Sprintf("/apis/conclave.dev/v1/namespaces/%s/%ss/%s",
			r.GetNamespace(), strings.ToLower(r.GetKind()), r.GetName())
		passes[path] = looks(path)
	}
	for path, before := range passes {
		for looks(path) < before+2 {
			if time.Sleep(20 * time.Millisecond); time.Now().After(deadline) {
				s.t.Fatalf("%s gets no pass", path)
			}
		}
	}
}

func TestResourceSizeLimits(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(5*quick, false)
	before := s.revision()
	for _, stem := range []string{"a", "b"} {
		s.await(s.set(s.pay, "full", "prefix: full/, "+manyKeys(stem, 500, strings.Repeat("x", 2090))), "Synced")
	}
	s.equal("revision after replacing 500 keys", s.revision(), before+2)
	s.remove(s.await(s.export(s.pay, "full", "source: {prefix: full/}"), "Synced"))
	s.remove(s.await(s.set(s.pay, "full", "prefix: full/, "+manyKeys("a", 1, strings.Repeat("x", 1<<20))), "TooLarge"))
	s.await(s.set(s.pay, "long", "prefix: long/, "+manyKeys(strings.Repeat("k", 512), 1, "x")), "StoreRefused", "512")
	for _, name := range []string{"a", "b", "c"} {
		s.put(s.pay, "large/"+name, strings.Repeat("x", 3<<19))
		s.remove(s.await(s.export(s.pay, name, "source: {prefix: large/}"), "TooLarge"))
	}

	// 72 prefixes exceed a namespace's watches, so the last overlay is polled.
	s.protect(s.pay, access.Enforced, access.Read)
	s.put(s.pay, "db/base/a", "base")
	var last *unstructured.Unstructured
	for i := range 9 {
		for j := range 8 { // An export refuses an overlay without keys.
			s.put(s.pay, fmt.Sprintf("db/%d%d/b", i, j+1), "")
		}
		overlays := strings.ReplaceAll("[db/N1/, db/N2/, db/N3/, db/N4/, db/N5/, db/N6/, db/N7/, db/N8/]", "N", fmt.Sprint(i))
		last = s.await(s.export(s.shop, fmt.Sprint("e", i),
			"source: {namespace: "+s.pay+", prefix: db/base/, overlays: "+overlays+"}"), "Synced")
	}
	s.put(s.pay, "db/88/a", "polled")
	s.awaitData(last, "a:polled")
}

func liveMiB() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc+m.StackInuse) / (1 << 20)
}

func TestOperatorWithManyResources(t *testing.T) {
	tier.Long(t)
	count, changes, members, period := 10, 3, 1, quick
	if tier.Full() { // at the default periods
		count, changes, members, period = 500, 100, 3, 0
	}
	s := sharedKube(t).newFixture(t, members)
	s.protect("", access.Enforced)
	memory := liveMiB()
	s.operate(period, false)
	set := func(i, value int) *unstructured.Unstructured {
		return s.set(s.pay, fmt.Sprint("r", i),
			fmt.Sprintf("prefix: p%d/, data: {a: v%d, b: %s}", i, value, strings.Repeat("x", 32<<10)))
	}
	var all []*unstructured.Unstructured
	for i := range count / 2 {
		all = append(all, set(i, -1), s.export(s.pay, fmt.Sprint("r", i), fmt.Sprintf("source: {prefix: p%d/}", i)))
	}
	for _, resource := range all {
		delete(s.await(resource, "Synced").Object, "spec")
		resource.SetManagedFields(nil)
	}
	before, began := s.revision(), time.Now()
	s.awaitIdle(all...)
	s.equal("revision at rest", s.revision(), before)
	t.Logf("EVIDENCE %d resources of 32 KiB: watched for writes for %v; %.1f MiB of live memory",
		count, time.Since(began).Round(time.Second), liveMiB()-memory)
	var took []time.Duration
	for n := range changes {
		began := time.Now()
		s.awaitData(set(n%(count/2), n), fmt.Sprintf("a:v%d ", n))
		took = append(took, time.Since(began).Round(time.Millisecond))
	}
	slices.Sort(took)
	t.Logf("EVIDENCE from applying a ConfigSet to the ConfigMap, %d changes: median %v, maximum %v",
		changes, took[changes/2], took[changes-1])
}
