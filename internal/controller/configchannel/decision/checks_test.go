package decision

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

var noData = QueryResult{Lacking: []string{""}}

// checkedWorld has the stable release a, one check, and a timeout of a minute.
func checkedWorld() *world {
	w := newWorld()
	w.o.Resource.Spec.Checks, w.o.Resource.Spec.Timeout =
		[]v1.ChannelCheck{{Name: "errors", Query: "up"}}, &metav1.Duration{Duration: time.Minute}
	w.do("a wait")
	return w
}

// answer finishes the round that the last reconcile asked for, and runs a reconcile.
func (w *world) answer(t *testing.T, a QueryResult) {
	t.Helper()
	if w.last.Query == nil {
		t.Fatalf("no query at %+v", w.last.Ready)
	}
	w.last.Query.Finish([]QueryResult{a}, w.o.Round)
	w.o.Round = w.last.Query
	w.reconcile()
}

// expect compares the reason, the posts and the message with parts of them.
func (w *world) expect(t *testing.T, parts ...string) {
	t.Helper()
	got := fmt.Sprintf("%s, passed %v, pending %v, warnings %v: %s",
		w.last.Ready.Reason, w.last.Passed, w.last.Pending, w.events, w.last.Ready.Message)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Fatalf("got %q, want %q", got, part)
		}
	}
}

// baking starts release b, and gives it to the readers.
func baking(t *testing.T, readers ...string) *world {
	w := checkedWorld()
	w.do("b wait")
	w.answer(t, noData)
	if w.rollout.Release != "b" || w.last.Query != nil {
		t.Fatalf("got %+v, and query %+v without readers", w.rollout, w.last.Query)
	}
	w.rollout.Step, w.rollout.Progress = 1, &store.RolloutProgress{Readers: readers, BakeLeftMillis: 300_000}
	w.reconcile()
	return w
}

func TestPreflightBlocksStart(t *testing.T) {
	for _, c := range []struct {
		answer QueryResult
		want   []string
	}{
		{QueryResult{}, []string{"Release b is at step", "warnings []"}},
		{QueryResult{Problem: "a syntax\nerror"}, []string{"ChecksUnavailable", "can't run: a syntax error"}},
		{noData, []string{"ChecksUnavailable", `no data for the readers ["pod"]`}},
		{QueryResult{Lacking: []string{"pod"}}, []string{"Release b is at step", "[CheckLacksReaders]"}},
		{QueryResult{Failing: []string{"pod"}}, []string{"Release b is at step", "[CheckFailsAlready]"}},
	} {
		w := checkedWorld()
		w.do("working b wait")
		w.answer(t, c.answer)
		w.expect(t, c.want...)
		if w.last.Ready.Reason == v1.ReasonChecksUnavailable {
			w.do("wait wait wait")
			w.answer(t, QueryResult{})
			w.expect(t, "Release b is at step")
		}
	}
}

func TestWithoutPrometheusOnlyARevertOrAFixStarts(t *testing.T) {
	for scenario, want := range map[string]string{
		"c": "ChecksUnavailable", "a": "Synced", "failing c": "Release c is at step",
	} {
		w := baking(t, "pod")
		w.o.HasPrometheus = false
		w.do("withdraw " + scenario + " wait")
		w.expect(t, want)
	}
}

func TestTwoFailuresInARowEndTheRollout(t *testing.T) {
	w, zero := baking(t, "pod"), QueryResult{Failing: []string{"pod"}}
	w.do("pause pass")
	w.answer(t, zero)
	w.expect(t, "SyncPaused, passed [], pending []")
	w.do("wait wait")
	w.answer(t, QueryResult{})
	w.expect(t, "SyncPaused, passed [errors]")
	w.do("wait wait wait")
	w.expect(t, "passed []") // The pass is too old to post.
	w.o.Resource.Spec.ReconcilePolicy = v1.ReconcileManaged
	w.answer(t, zero)
	w.expect(t, "Progressing")
	w.do("halt wait wait")
	w.answer(t, zero)
	w.expect(t, "Halted")
	w.rollout.Halted = ""
	w.reconcile()
	w.expect(t, "Withdrawn", "withdrawn: check errors failed 2 times in a row: the query returned 0 for reader pod")
}

func TestAReaderHasTheTimeoutForItsFirstPassingSample(t *testing.T) {
	for says, answer := range map[string]QueryResult{
		"no data within 1m0s":              noData,
		"no data for reader b within 1m0s": {Lacking: []string{"b"}},
		"0 for reader b":                   {Failing: []string{"b"}, FailedBefore: []string{"b"}},
		"0.":                               {Failing: []string{""}, FailedBefore: []string{""}},
	} {
		w := baking(t, "a", "b")
		for range 3 {
			w.answer(t, answer)
			w.expect(t, "Progressing, passed [], pending [errors]")
			w.do("wait wait")
		}
		w.answer(t, answer)
		w.expect(t, "Progressing, passed [], pending []")
		w.do("wait wait")
		w.answer(t, answer)
		w.expect(t, "Withdrawn", "inconclusive: check errors failed 2 times in a row: the query returned "+says)
	}
}

func TestAnOldFailureExcusesNoOtherReader(t *testing.T) {
	w := baking(t, "a", "b", "c")
	w.answer(t, QueryResult{Failing: []string{"a", "b", "c"}, FailedBefore: []string{"a", "c"}})
	w.expect(t, "pending []", "failed: the query returned 0 for reader b")
}

func TestNewReaderWithoutDataDelaysOnlyLaterSteps(t *testing.T) {
	w, lacking := baking(t, "a"), QueryResult{Lacking: []string{"new"}}
	w.answer(t, QueryResult{})
	w.rollout.Progress.Readers = []string{"a", "new"}
	w.do("wait wait")
	w.answer(t, lacking)
	w.expect(t, "passed [errors]")
	w.rollout.Step++
	w.do("wait wait")
	w.answer(t, lacking)
	w.expect(t, "passed [], pending [errors]", "waits for the first data for reader new")
}

func TestTheEndOfTheBakeStartsARoundAtOnce(t *testing.T) {
	w := baking(t, "a")
	w.rollout.Progress.BakeLeftMillis = 300
	w.answer(t, QueryResult{})
	if w.o.Round.Posted = true; w.last.Query != nil || w.last.Wait != 500*time.Millisecond {
		t.Errorf("before the end, got the query %+v and a wait of %v", w.last.Query, w.last.Wait)
	}
	w.rollout.Progress.BakeLeftMillis, w.rollout.Progress.AwaitedCheck = 0, "errors"
	if w.reconcile(); w.last.Query == nil {
		t.Error("no query after the bake")
	}
}
