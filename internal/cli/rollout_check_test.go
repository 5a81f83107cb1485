//go:build unix

package cli

import (
	"context"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// eagerLeader begins the first step when asked for progress, and completes at the first pass.
type eagerLeader struct{ store *config.Store }

func (l eagerLeader) change(ctx context.Context, next *config.Channel) error {
	_, err := l.store.SetChannel(ctx, config.SetChannel{
		Namespace: "pay", Name: "live", IfRevision: next.Revision, Channel: next,
	})
	return err
}

func (l eagerLeader) Progress(ctx context.Context, _ uint64) (*rollout.Progress, error) {
	if next := *l.store.Current().Channel("pay", "live"); next.Rollout.Step == 0 {
		next.Rollout.Step, next.Rollout.First = 1, "pod-1"
		return nil, l.change(ctx, &next)
	}
	return &rollout.Progress{Waiting: "the bake to end", Accepted: 2,
		BakeLeftMillis: 3000, Readers: []string{"pod-1", "pod-2"}}, nil
}

func (l eagerLeader) Pass(ctx context.Context, result rollout.CheckResult) error {
	return l.change(ctx, rollout.Complete(l.store.Current().Channel("pay", "live"), result.Check+" passed"))
}

func TestChecksPassAndWithdraw(t *testing.T) {
	tier.Long(t)
	g := newAPIFixture(t)
	alone := newSoloCluster(t)
	store, err := config.NewStore(alone.State, alone, config.StoreOptions{})
	g.check(err)
	handler, err := httpapi.New(httpapi.Options{Store: store, Cluster: alone, Rollouts: eagerLeader{store}})
	g.check(err)
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(t.Context()) })
	server := httptest.NewServer(handler)
	t.Cleanup(func() { server.Close(); running.Wait() })
	g.env = map[string]string{"CONCLAVE_ENDPOINT": server.URL}

	g.save("good", "#!/bin/sh\ntest \"$CONCLAVE_READERS $CONCLAVE_RELEASE\" = 'pod-1,pod-2 live-r5'\n")
	g.save("bad", "#!/bin/sh\necho 7% errors; exit 3\n")
	for _, line := range []string{
		"put pay k --value 1", "channel set pay live --check errors --silence 5s",
		"rollout start pay live --now", "put pay k --value 2",
	} {
		g.want(line, "", 0, "")
	}
	g.want("rollout start pay live --check errors=./good", "", 0, "live-r5 completed: errors passed")
	g.want("put pay k --value 3", "", 0, "")
	g.want("rollout start pay live --check errors=./bad", "", exitWithdrawn,
		"step 1/4 (pod-1): waiting for the bake to end (2 accepted, 3s left)")
	g.want("rollout status pay live", "", 0, "withdrawn: check errors failed 2 times in a row")
}
