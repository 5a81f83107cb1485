package node

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
)

// mixedCluster is a cluster whose members differ in memory and feature level.
type mixedCluster struct {
	*testCluster
	memory [5]int64
	levels [5]uint64
}

const testPollInterval = 100 * time.Millisecond

func newMixedCluster(t *testing.T) *mixedCluster {
	t.Helper()
	c := &mixedCluster{testCluster: newTestCluster(t)}
	c.editOptions = func(i int, o *Options) {
		o.MemoryLimit, o.maxFeatureLevel, o.statusPollInterval = c.memory[i], c.levels[i], testPollInterval
	}
	t.Cleanup(func() {
		for i := range c.stops {
			c.down(i)
		}
	})
	return c
}

func (c *mixedCluster) down(i int) {
	if c.stops[i] != nil {
		c.stop(i)
		c.stops[i] = nil
	}
}

// restart gives node i other memory and another level, and waits until it serves.
func (c *mixedCluster) restart(i int, memory int64, level uint64) {
	c.t.Helper()
	c.down(i)
	c.memory[i], c.levels[i] = memory, level
	c.start(i)
	c.await(i, 2, "/readyz", http.StatusOK, "")
}

// changeStore retries through elections.
func (c *mixedCluster) changeStore(i int, change admin.StoreChange) (store *admin.Store, err error) {
	for range 20 {
		store, err = c.admin(i).ChangeStore(c.t.Context(), change)
		if code := problemCode(err); code != "store_unavailable" && code != admin.CodeOutcomeUnknown {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	return store, err
}

func (c *mixedCluster) set(i int, change admin.StoreChange) *admin.Store {
	c.t.Helper()
	store, err := c.changeStore(i, change)
	if err != nil {
		c.t.Fatalf("%+v: %v", change, err)
	}
	return store
}

// store returns a linearizable description of the store.
func (c *mixedCluster) store(i int) *admin.Store {
	c.t.Helper()
	return c.set(i, admin.StoreChange{})
}

func (c *mixedCluster) wantSizes(when string, want sizing.Store) {
	c.t.Helper()
	if got := c.store(0); got.QuotaBytes != want.QuotaBytes || got.HistoryBytes != want.HistoryBytes {
		c.t.Fatalf("%s: the store is %+v, want %+v", when, got, want)
	}
}

// call sends JSON to node i and checks the status. It retries through elections.
func (c *mixedCluster) call(i int, method, path, body string, status int) (http.Header, string) {
	c.t.Helper()
	for attempt := 0; ; attempt++ {
		request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.at(i, 0)+path, strings.NewReader(body))
		if err != nil {
			c.t.Fatal(err)
		}
		request.Close = true
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			c.t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err == nil && response.StatusCode == status {
			return response.Header, string(text)
		}
		if response.StatusCode != http.StatusServiceUnavailable || attempt == 20 {
			c.t.Fatalf("%s %s: %d %s (%v), want %d", method, path, response.StatusCode, text, err, status)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// startAndWrite starts three nodes and writes one key through each as early as it can.
func (c *mixedCluster) startAndWrite() {
	var writers sync.WaitGroup
	for i := range 3 {
		c.start(i)
		writers.Go(func() {
			for range 10_000 {
				if code, _ := sendRequest(c.t, http.MethodPut,
					fmt.Sprintf("http://%s/v1/kv/test/k%d", c.at(i, 0), i), "v"); code/100 == 2 {
					return
				}
				time.Sleep(3 * time.Millisecond)
			}
			c.t.Errorf("node %d accepts no write", i)
		})
	}
	writers.Wait()
	c.clusterID = c.status(0).ClusterID
}

// memoryHolding returns the memory limit for a quota and a history of that many MiB each, and the sizes that a
// node chooses for this limit.
func memoryHolding(mebibytes int64) (int64, sizing.Store) {
	memory := sizing.Needs(sizing.Store{QuotaBytes: mebibytes << 20, HistoryBytes: mebibytes << 20}).MemoryBytes
	return memory, sizing.Limits{MemoryBytes: memory}.AutoSize()
}

func TestNewStoreIsSizedBeforeFirstWrite(t *testing.T) {
	c := newMixedCluster(t)
	small, fitted := memoryHolding(40)
	c.memory[2] = small
	c.startAndWrite()
	c.wantSizes("new", fitted)
	if got := c.store(0); got.SettingsRevision != 1 || got.Warning != "" {
		t.Errorf("the store is %+v, want settings of revision 1 that fit", got)
	}
	c.down(2) // Its limit still counts.
	header, _ := c.call(0, http.MethodPut, "/v1/settings", `{"quotaBytes":1073741824}`, http.StatusOK)
	if got := header.Get("Conclave-Warning"); !strings.Contains(got, "1024 MiB") {
		t.Errorf("the warning for a quota that doesn't fit is %q", got)
	}
	c.wantSizes("history omitted", sizing.Store{QuotaBytes: 1 << 30, HistoryBytes: fitted.HistoryBytes})
	c.call(0, http.MethodDelete, "/v1/settings", "", http.StatusNoContent)
	c.wantSizes("reset", fitted)
}

func TestOnlyAutomaticSizesGrow(t *testing.T) {
	c := newMixedCluster(t)
	small, fitted := memoryHolding(40)
	large, grown := memoryHolding(80)
	c.memory = [5]int64{small, large, small}
	c.startAll()
	fitted.QuotaBytes, grown.QuotaBytes = 8<<20, 8<<20
	c.set(0, admin.StoreChange{QuotaBytes: 8 << 20})
	c.down(2)
	c.restart(0, large, 0)
	c.restart(1, large, 0)
	time.Sleep(3 * testPollInterval)
	c.wantSizes("one member is unheard", fitted)
	c.restart(2, large, 0)
	c.await(0, 0, "/v1/settings", http.StatusOK, fmt.Sprint(grown.HistoryBytes))
	c.restart(2, small, 0)
	time.Sleep(3 * testPollInterval)
	c.wantSizes("one member has shrunk again", grown)
}

func TestEmptyStoreIsSizedWithMemberDown(t *testing.T) {
	c := newMixedCluster(t)
	c.startAll()
	c.down(2)
	small, fitted := memoryHolding(40)
	c.restart(0, small, 0)
	c.put(0, "k", "v")
	c.wantSizes("after the first write", fitted)
}

func TestAnExistingStoreKeepsItsSettingsAndWarns(t *testing.T) {
	c := newMixedCluster(t)
	c.startAndWrite()
	small, fitted := memoryHolding(40)
	c.restart(2, small, 0)
	c.awaitStatus(0, "warns", func(s *admin.Status) bool { return s.Store.Warning != "" })
	header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK)
	if got := header.Get("Conclave-Warning"); !strings.Contains(got, sizing.MiB(fitted.HistoryBytes)) ||
		c.store(2).SettingsRevision != 0 {
		t.Errorf("the warning is %q and the store %+v", got, c.store(2))
	}
	c.call(2, http.MethodPut, "/v1/settings", `{"historyRevisions":5}`, http.StatusOK)
	c.wantSizes("sizes omitted", sizing.Default)
	c.call(2, http.MethodDelete, "/v1/settings", "", http.StatusNoContent)
	c.wantSizes("reset", sizing.Default)
}

func TestChangeStoreWritesOnlyWhatDiffers(t *testing.T) {
	c := newMixedCluster(t)
	c.startAll()
	c.set(0, admin.StoreChange{QuotaBytes: 8 << 20, HistoryAgeMillis: 5000})
	for i := range 3 {
		got := c.set(i, admin.StoreChange{HistoryBytes: 4 << 20, HistoryRevisions: 7})
		if got.SettingsRevision != 2 || got.QuotaBytes != 8<<20 || got.HistoryAgeMillis != 5000 ||
			got.HistoryBytes != 4<<20 || got.HistoryRevisions != 7 {
			t.Errorf("through node %d: %+v", i, got)
		}
	}
	_, err := c.changeStore(0, admin.StoreChange{QuotaBytes: -1})
	wantProblem(t, err, admin.CodeInvalid, "quota")
}

func wantProblem(t *testing.T, err error, code, text string) {
	t.Helper()
	if problemCode(err) != code || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %s with %q", err, code, text)
	}
}
