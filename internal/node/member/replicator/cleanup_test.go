package replicator

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestCleanupFreesExpiredIdempotencyRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		state, last := config.NewState(), time.Now()
		apply := func(_ context.Context, c Command) (bool, error) {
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
		go RunCleanup(t.Context(), state, func() bool { return true }, apply)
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
