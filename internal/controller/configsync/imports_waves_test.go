package configsync_test

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// waves is a source with many services, each with its own channel and one program.
type waves struct {
	*fixture
	services int
	stops    []func()

	mu sync.Mutex
	// deliveries counts the programs that got a file, by that file and by the source's step at the time.
	deliveries map[string]int
}

// serviceAt returns the namespace and name of a service.
func (w *waves) serviceAt(i int) (namespace, name string) {
	return []string{w.shop, w.home}[i%2], fmt.Sprint("s", i)
}

// startServices creates the source and the services, and waits until each program has the file "mode: v1". No channel
// has a bake.
func (w *waves) startServices() {
	w.letImport(w.shop, w.home)
	w.shareMode("v1")
	w.await(w.source(`bake: 0s, tolerancePercent: 0, steps: ["1", "10%", "100%"]`), "Synced")
	for i := range w.services {
		namespace, name := w.serviceAt(i)
		w.service(namespace, name, "prod/x: '1'")
		w.ownChannel(namespace, name, "bake: 0s")
	}
	w.within("the first import", w.allCurrent(), w.states)
	w.startPrograms()
	w.within("the programs' start", fmt.Sprint(w.services), func() any { return w.delivered()["mode: v1"] })
}

// allCurrent returns the result of states while no change is under way.
func (w *waves) allCurrent() string { return fmt.Sprintf("map[current:%d]", w.services) }

func (w *waves) startPrograms() {
	w.deliveries = map[string]int{}
	for i := range w.services {
		namespace, name := w.serviceAt(i)
		w.stops = append(w.stops, w.runProgram(namespace, name, func(file string) {
			// The step can't end before this program has accepted.
			source, err := w.store.Channel(w.t.Context(), w.pay, "kafka", store.ChannelOptions{})
			w.mu.Lock()
			defer w.mu.Unlock()
			w.deliveries[file]++
			if err == nil && source.Rollout.State == store.RolloutRunning {
				w.deliveries[fmt.Sprint(file, " in step ", source.Rollout.Step)]++
			}
		}))
	}
}

func (w *waves) stopPrograms() {
	for _, stop := range w.stops {
		stop()
	}
	w.stops = nil
}

func (w *waves) delivered() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.deliveries)
}

// within waits until a value is as wanted, and logs how long that took.
func (w *waves) within(what, want string, got func() any) {
	w.t.Helper()
	began := time.Now()
	harness.AwaitWithin(w.t, what, 5*time.Minute, func() error {
		if text := fmt.Sprint(got()); text != want {
			time.Sleep(500 * time.Millisecond)
			return fmt.Errorf("got %s, want %s", text, want)
		}
		return nil
	})
	w.t.Logf("%s: %v", what, time.Since(began).Round(time.Second))
}

// states counts the source's importers by their states.
func (w *waves) states() any {
	page, err := w.store.Readers(w.t.Context(), w.pay, store.ReadersOptions{Channel: "kafka", Limit: 1000})
	if err != nil {
		return err
	}
	counts := map[store.ImportState]int{}
	for _, reader := range page.Readers {
		counts[reader.Import]++
	}
	return counts
}

// behindRestore counts the resources for which the readers of a restored cluster wait.
func (w *waves) behindRestore(clusterID string) (count int) {
	for _, namespace := range []string{w.home, w.pay, w.shop} {
		var sets v1.ConfigSetList
		var channels v1.ConfigChannelList
		must(w.t, w.api.List(w.t.Context(), &sets, client.InNamespace(namespace)))
		must(w.t, w.api.List(w.t.Context(), &channels, client.InNamespace(namespace)))
		for _, set := range sets.Items {
			isReady := meta.IsStatusConditionTrue(set.Status.Conditions, v1.ConditionReady)
			if set.Status.ObservedClusterID != clusterID || !isReady {
				count++
			}
		}
		for _, channel := range channels.Items {
			if channel.Status.CaughtUpClusterID != clusterID {
				count++
			}
		}
	}
	return count
}

// replaceDirectory copies a directory while the store is down.
func (w *waves) replaceDirectory(from, to string) {
	w.killNodes()
	must(w.t, os.RemoveAll(to))
	output(w.t, "cp", "-a", from, to)
	w.startNodes()
}

// TestImportWaves runs the operator with its real period.
func TestImportWaves(t *testing.T) {
	tier.Long(t)
	w := &waves{fixture: sharedKube(t).newFixture(t, 1), services: 200}
	w.operate(10*time.Second, false)
	w.startServices()
	allCurrent := w.allCurrent()

	w.shareMode("v2")
	for _, next := range []string{"running 1", "running 2", "running 3", "completed 3"} {
		w.within("until "+next, next, func() any { return fmt.Sprint(w.sourceRollout().State, " ", w.sourceRollout().Step) })
	}
	w.equal("the deliveries", w.delivered(),
		"map[mode: v1:200 mode: v2:200 mode: v2 in step 1:1 mode: v2 in step 2:19 mode: v2 in step 3:180]")
	w.within("the rest after the change", allCurrent, w.states)

	// The backup has a candidate that 20 services have rolled out, and that is withdrawn afterwards.
	w.await(w.source(`bake: 1h, steps: ["10%", "100%"]`), "Synced")
	w.shareMode("withdrawn")
	w.within("the first wave", "map[accepted:20 current:180]", w.states)
	dir, backup := w.nodes[0].Dir, t.TempDir()+"/backup"
	w.replaceDirectory(dir, backup)
	w.within("the store's restart", "map[accepted:20 current:180]", w.states)
	_, err := w.store.WithdrawRollout(t.Context(), w.pay, "kafka", "a test", store.RolloutOptions{})
	must(t, err)
	w.within("the withdrawal", "220", func() any { return w.delivered()["mode: v2"] })
	w.within("the rest after the withdrawal", allCurrent, w.states)

	// No RaftCluster controller runs here, so the test holds the readers back in its place.
	w.stopPrograms()
	w.patchStatus(w.cluster, `{"clusterID": null}`)
	w.await(w.shareMode("withdrawn"), "StoreUnavailable")
	w.replaceDirectory(backup, dir)
	w.patchStatus(w.cluster, `{"clusterID": "2"}`)
	w.within("the readers' hold", "0", func() any { return w.behindRestore("2") })
	for i := range w.services {
		namespace, name := w.serviceAt(i)
		entry, err := w.store.Get(t.Context(), namespace, name+"/base/kafka.yaml", store.ReadOptions{})
		must(t, err)
		w.equal("the live key of "+name, strings.TrimSpace(string(entry.Value)), "mode: v2")
	}
	w.startPrograms()
	w.within("the rest after the restore", allCurrent, w.states)
	w.within("the programs' start", "200", func() any { return w.delivered()["mode: v2"] })
	w.equal("the deliveries after the restore", w.delivered(), "map[mode: v2:200]")
}

// With the period slow and this silence, the importer's first poll of its source would come too late for the test.
func TestImporterFollowsItsSourceWithoutPolling(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(slow, false)
	s.letImport(s.shop)
	s.takeOver(access.ConfigChannels) // This waits for the controller's start.
	reconcileSource := s.controllers.TakeOver(access.ConfigChannels, s.pay)
	followSource := func(want string, object *unstructured.Unstructured, field string) {
		t.Helper()
		eventually(t, want, func() string {
			_, _ = reconcileSource(t.Context(), "kafka") // The next call repeats it.
			return s.field(object, field)
		})
	}
	s.await(s.shareMode("v1"), "Synced")
	source := s.source(`silence: 5m, bake: 0s, steps: ["100%"]`)
	followSource("Synced", source, "status.conditions")
	cart := s.set(s.shop, "cart", "prefix: cart/, "+s.importing("kafka", "kafka.yaml"))
	s.awaitImport(cart, "state:Current")

	s.shareMode("v2")
	followSource("running", source, "status.rollout.state")
	eventually(t, "[cart=applying/behind]", s.importers) // It has no ConfigChannel to try the candidate.
	_, err := s.store.PromoteRollout(t.Context(), s.pay, "kafka", store.RolloutOptions{})
	must(t, err)
	followSource("release:"+s.sourceRollout().Release, cart, "status.imports")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v2")
}
