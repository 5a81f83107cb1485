package consulapi

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestPollConsistencyWithoutQuorum(t *testing.T) {
	for stale, want := range map[bool][]client.Consistency{
		false: {"", "", "", ""},
		true:  {"", "", client.Session, ""},
	} {
		bubble.Test(t, func(t *testing.T) {
			var got []client.Consistency
			await := func(ctx context.Context, o client.ReadOptions) error {
				got = append(got, o.Consistency)
				if o.Consistency != client.Session {
					return client.CodeNoLeader
				}
				<-ctx.Done()
				return ctx.Err()
			}
			q := &request{stale: stale}
			for range want {
				err := q.pollWithFallback(t.Context(), 5, await)
				if !errors.Is(err, client.CodeNoLeader) && !errors.Is(err, errWatchEnded) {
					t.Errorf("poll = %v, want an error after which the request waits again", err)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("stale = %v: polled at %q, want %q", stale, got, want)
			}
		})
	}
}
