package configsync_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/commits"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestEnvironmentsRevertRandomCommits deploys 300 seeded histories, each of which ends in a revert. Each batch has its
// own API server and store, which would otherwise slow down with the leftovers of earlier histories.
// To repeat one history, add -run '/./seed17$'.
func TestEnvironmentsRevertRandomCommits(t *testing.T) {
	tier.Long(t)
	const histories, batchSize, atOnce = 300, 60, 12
	harness.Program(t, "conclave")
	for first := 0; first < histories; first += batchSize {
		t.Run(fmt.Sprint("from", first), func(t *testing.T) {
			s := fixtureWithKubelet(t, 2*time.Second)
			var running sync.WaitGroup
			slots := make(chan struct{}, atOnce)
			for seed := first; seed < first+batchSize; seed++ {
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					name, namespace := fmt.Sprint("seed", seed), []string{s.home, s.pay, s.shop}[seed%3]
					t.Run(name, func(t *testing.T) {
						s.in(t, namespace).deployHistory(name, commits.History(uint64(seed), 4), seed%4 < 2)
					})
				})
			}
			running.Wait()
		})
	}
}

// deployHistory checks and deploys each commit, and compares the pods with it. It then uninstalls the service.
// With isSlow, a retired environment's channel is gone before the next commit. Otherwise that commit may find it.
func (s *fixture) deployHistory(name string, history []commits.Commit, isSlow bool) {
	var running []string
	for _, commit := range history {
		s.t.Log(commit.Subject)
		spec := commit.Spec(name, fastChannel)
		if status, output := s.check(name, spec); status != 0 {
			s.t.Fatalf("check of %s: got status %d, want 0:\n%s", spec, status, output)
		}
		isKept := func(e string) bool { return slices.Contains(commit.Environments, e) }
		retired := slices.DeleteFunc(slices.Clone(running), isKept)
		for _, e := range retired {
			s.removeProgram(name + "-" + e)
		}
		for _, e := range commit.Environments {
			if !slices.Contains(running, e) {
				s.program(name + "-" + e)
			}
		}
		running = commit.Environments
		s.deliver(name, spec)
		for _, e := range running {
			// The verdict doesn't wait for a Deployment that arrives after the export has looked for it.
			eventually(s.t, "true", func() string { return fmt.Sprint(len(s.podsOf(name+"-"+e)) > 0) })
			if got := s.runs(name + "-" + e); got != commit.Want(e) {
				s.t.Fatalf("%s runs\n%s\nwant\n%s", e, got, commit.Want(e))
			}
		}
		for _, e := range retired {
			if isSlow {
				s.expire(name + "-" + e)
			}
		}
	}
	s.remove(s.resource(v1.KindConfigSet, name))
	for _, e := range running {
		s.removeProgram(name + "-" + e)
		for _, kind := range []string{v1.KindConfigExport, v1.KindConfigChannel} { // envtest has no garbage collector.
			must(s.t, s.api.Delete(s.t.Context(), s.resource(kind, name+"-"+e)))
		}
	}
}

// expire lets the wait of an environment's retired resources end, and waits until its channel is deleted.
func (s *fixture) expire(name string) {
	mark := fmt.Sprintf(`{"metadata": {"annotations": {%q: "2000-01-01T00:00:00Z"}}}`, v1.AnnotationRetiredTime)
	for _, kind := range []string{v1.KindConfigExport, v1.KindConfigChannel} {
		err := s.api.Patch(s.t.Context(), s.resource(kind, name), client.RawPatch(types.MergePatchType, []byte(mark)))
		must(s.t, client.IgnoreNotFound(err))
	}
	eventually(s.t, "no_channel", func() string { return s.lastRollout(name) })
}
