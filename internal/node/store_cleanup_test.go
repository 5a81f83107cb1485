package node

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestAnIdleStorePrunesHistoryToALoweredLimit(t *testing.T) {
	c := newMixedCluster(t)
	c.startAll()
	var puts []string
	for i := range 64 {
		puts = append(puts, fmt.Sprintf(`{"op":"put","key":"k%d","text":"%s"}`, i, strings.Repeat("v", 2048)))
	}
	for range 30 {
		c.call(0, http.MethodPost, "/v1/txn", `{"namespace":"test","then":[`+strings.Join(puts, ",")+"]}", http.StatusOK)
	}
	if used := c.store(0).HistoryUsedBytes; used < 3<<20 {
		t.Fatalf("history has only %d bytes", used)
	}
	c.set(0, admin.StoreChange{HistoryBytes: 1 << 20})
	for i := range 3 {
		c.awaitStatus(i, "prunes", func(s *admin.Status) bool { return s.Store.HistoryUsedBytes <= 1<<20 })
	}
	if header, _ := c.call(0, http.MethodGet, "/v1/settings", "", http.StatusOK); header.Get("Conclave-Revision") != "31" {
		t.Errorf("31 writes end at revision %s", header.Get("Conclave-Revision"))
	}
}

func TestCleanupFreesExpiredIdempotencyRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		state, last := config.NewState(), time.Now()
		apply := func(_ context.Context, c internalCommand) (bool, error) {
			command, err := c.Encode()
			state.Apply(state.View().Index+1, config.Stamp{ElapsedMillis: uint64(time.Since(last).Milliseconds())},
				config.Origin{}, command)
			state.Publish()
			last = time.Now()
			return false, err
		}
		for i := range 1000 {
			if _, err := apply(t.Context(),
				&config.Put{Namespace: "conclave", Key: "cleanup", Idempotency: fmt.Sprint(i)}); err != nil {
				t.Fatal(err)
			}
		}
		go runCleanup(t.Context(), state, func() bool { return true }, apply)
		for _, step := range []struct {
			wait  time.Duration
			kept  int
			index uint64
		}{{10 * time.Minute, 1000, 1000}, {5 * time.Second, 0, 1004}, {time.Hour, 0, 1004}} {
			time.Sleep(step.wait)
			if v := state.View(); v.KeptResults != step.kept || v.Index != step.index || v.Revision != 1000 || v.Keys != 1 {
				t.Errorf("%+v: %d answers and %d keys at index %d, revision %d", step, v.KeptResults, v.Keys, v.Index, v.Revision)
			}
		}
	})
}
