package decision_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// interval is the time between two rounds of checks.
const interval = 15 * time.Second

var (
	passes    = decision.QueryResult{}
	zero      = decision.QueryResult{Failing: []string{"pod"}}
	stillZero = decision.QueryResult{Failing: []string{"pod"}, FailedBefore: []string{"pod"}}
	noSample  = decision.QueryResult{Lacking: []string{"pod"}}
	noData    = decision.QueryResult{Lacking: []string{""}}
	broken    = decision.QueryResult{Problem: "a syntax\nerror"}
)

// checks sets the checks, and a timeout of two intervals.
func checks(names ...string) edit {
	return func(o *decision.Observed) {
		o.Resource.Spec.Checks = nil
		for _, name := range names {
			o.Resource.Spec.Checks = append(o.Resource.Spec.Checks, v1.ChannelCheck{Name: name, Query: "up"})
		}
		o.Resource.Spec.Timeout = &metav1.Duration{Duration: 2 * interval}
		o.Channel.Policy.Checks, o.Channel.Policy.TimeoutMillis = names, new((2 * interval).Milliseconds())
	}
}

func after(d time.Duration) edit { return func(o *decision.Observed) { o.Now = o.Now.Add(d) } }

// round lets Prometheus answer the round that Decide asks for, with one answer for each check.
func round(answers ...decision.QueryResult) edit {
	return func(o *decision.Observed) {
		asked := decision.Decide(o).Query
		asked.Finish(answers, o.Round)
		o.Round = asked
	}
}

// rounds are the rounds of one check, an interval apart.
func rounds(first decision.QueryResult, later ...decision.QueryResult) edit {
	edits := []edit{round(first)}
	for _, answer := range later {
		edits = append(edits, after(interval), round(answer))
	}
	return all(edits...)
}

func posted(o *decision.Observed) { o.Round.Posted = true }

// baking gives the candidate to the readers.
func baking(readers ...string) edit {
	return func(o *decision.Observed) {
		o.Channel.Rollout.Progress = &store.RolloutProgress{Readers: readers, BakeLeftMillis: 300_000}
	}
}

func bakeEnded(o *decision.Observed) {
	progress := o.Channel.Rollout.Progress
	progress.BakeLeftMillis, progress.AwaitedCheck = 0, "errors"
}

func TestRulesOfChecksBeforeAStart(t *testing.T) {
	oneReader := func(o *decision.Observed) {
		o.Readers.Readers = []store.Reader{{Name: "pod", State: store.ReaderAccepted}}
	}
	change := all(checks("errors"), keys("b"), oneReader)
	trying := want{ready: "Progressing", says: "trying the checks", queries: true}
	startsWith := func(event string) want { return want{action: decision.Start, ready: "Progressing", events: event} }
	checkRules(t, []rule{
		{"the operator first tries each query", given{change}, trying},
		{"with data it starts", given{change, round(passes)}, starts},
		{"without data the change waits", given{change, round(noData)}, want{
			ready: "ChecksUnavailable", says: `check errors has no data for the readers ["pod"]`,
		}},
		{"without readers no data is needed", given{checks("errors"), keys("b"), round(noData)}, starts},
		{"a broken query starts nothing", given{change, round(broken)}, want{
			ready: "ChecksUnavailable", says: "check errors can't run: a syntax error.",
		}},
		{"and is tried again", given{change, round(broken), after(2 * interval)},
			want{ready: "ChecksUnavailable", queries: true}},
		{"each check counts", given{change, checks("errors", "latency"), round(zero, broken)}, want{
			ready: "ChecksUnavailable", says: "check latency can't run",
		}},
		{"a check that fails already only warns", given{change, round(zero)}, startsWith("CheckFailsAlready")},
		{"and so does a reader without data", given{change, round(noSample)}, startsWith("CheckLacksReaders")},
		{"an old answer doesn't count", given{change, round(zero), after(2 * interval)}, trying},
		{"nor one from before the keys changed", given{change, round(passes), after(quiet), changedAgo(quiet)}, trying},
		{"nor one to other checks", given{change, round(passes), checks("latency")}, trying},
		{"a pause asks nothing", given{change, paused}, want{ready: "SyncPaused"}},

		{"without Prometheus nothing starts", given{change, noPrometheus}, want{
			ready: "ChecksUnavailable", says: "prometheus.url",
		}},
		{"except the first release", given{change, noPrometheus, noRollout, noRecord}, starts},
		{"a replacement", given{change, noPrometheus, bRuns, keys("c")}, starts},
		{"a revert", given{change, noPrometheus, rollout("b", withdrawn, "a"), keys("a")}, starts},
		{"and a possible fix", given{change, noPrometheus, noReaderWorks}, starts},
	})
}

func TestRulesOfChecksInARollout(t *testing.T) {
	bake := all(checks("errors"), bRuns, baking("pod"))
	withdraws := func(cause store.WithdrawalCause, reason string) want {
		return want{action: decision.FailCheck, reason: reason, cause: cause, ready: "Progressing"}
	}
	notANumber := decision.QueryResult{Problem: "NaN", BadSample: true}
	idle, asks, passed := want{ready: "Progressing"}, want{ready: "Progressing", queries: true},
		want{ready: "Progressing", passed: "errors"}
	pending := func(says string) want { return want{ready: "Progressing", pending: "errors", says: says} }
	newJoin := all(round(passes), baking("pod", "new"), after(interval))
	newcomerLacks := round(decision.QueryResult{Lacking: []string{"new"}})
	nextStep := func(o *decision.Observed) { o.Channel.Rollout.Step++ }
	bakeEndsSoon := func(o *decision.Observed) { o.Channel.Rollout.Progress.BakeLeftMillis = 300 }
	checkRules(t, []rule{
		{"checks run once a reader has the candidate", given{bake}, asks},
		{"not before", given{bake, baking()}, idle},
		{"not before an approval", given{bake, withApprovers, unapproved}, want{ready: "AwaitingApproval"}},
		{"also in a person's rollout", given{bake, byPerson}, asks},
		{"also in a pause", given{bake, paused}, want{ready: "SyncPaused", queries: true}},
		{"without Prometheus nobody runs them", given{bake, noPrometheus}, idle},
		{"they run every 15 s", given{bake, round(passes), posted, after(interval)}, asks},
		{"and no sooner", given{bake, round(passes), posted, after(interval - time.Second)}, idle},
		{"the operator wakes at the bake's end", given{bake, round(passes), posted, bakeEndsSoon}, want{
			ready: "Progressing", wait: 500 * time.Millisecond,
		}},
		{"a bake ends with a new pass", given{bake, round(passes), posted, bakeEnded}, asks},
		{"a failure isn't repeated early for that", given{bake, round(zero), posted, bakeEnded}, idle},

		{"all samples 1 is a pass", given{bake, round(passes)}, passed},
		{"an old pass isn't posted", given{bake, round(passes), after(2 * interval)}, asks},
		{"nor one of another rollout",
			given{bake, round(passes), keys("c"), rollout("c", running, "a"), baking("pod")}, asks},
		{"nor one that the policy lacks",
			given{bake, round(passes), paused, func(o *decision.Observed) { o.Channel.Policy.Checks = nil }},
			want{ready: "SyncPaused"}},
		{"one failure only shows", given{bake, round(zero)}, want{
			ready: "Progressing", says: "Check errors failed: the query returned 0 for reader pod.",
		}},
		{"two in a row withdraw", given{bake, rounds(zero, zero)},
			withdraws(store.CauseEvidence, "check errors failed 2 times in a row: the query returned 0 for reader pod")},
		{"a pass between them resets the count", given{bake, rounds(zero, passes, zero)}, idle},
		{"a withdrawal posts no pass",
			given{bake, checks("latency", "errors"), round(passes, zero), after(interval), round(passes, zero)},
			withdraws(store.CauseEvidence, "check errors failed 2 times in a row: the query returned 0 for reader pod")},
		{"a halted rollout isn't withdrawn", given{bake, halted, rounds(zero, zero)}, want{
			ready: "Halted", says: "Check errors failed",
		}},
		{"another value is inconclusive", given{bake, rounds(notANumber, notANumber)},
			withdraws(store.CauseInconclusive, "inconclusive: check errors failed 2 times in a row: NaN")},
		{"an error holds the rollout", given{bake, rounds(broken, broken)}, want{
			ready: "Progressing", says: "Check errors can't run, so the rollout waits: a syntax error.",
		}},
		{"and uses up no reader's time", given{bake, rounds(broken, broken, broken, noSample, noSample)},
			pending("waits for the first data")},

		{"a reader without a sample waits", given{bake, rounds(noSample, noSample)},
			pending("waits for the first data for reader pod.")},
		{"up to the timeout", given{bake, rounds(noSample, noSample, noSample, noSample)},
			withdraws(store.CauseInconclusive,
				"inconclusive: check errors failed 2 times in a row: the query returned no data for reader pod within 30s")},
		{"so does a query without any", given{bake, rounds(noData)}, pending("waits for the first data.")},
		{"a 0 from before the rollout waits", given{bake, rounds(stillZero, stillZero)},
			pending("a result of 1 for reader pod, as it was 0 before the rollout")},
		{"also up to the timeout", given{bake, rounds(stillZero, stillZero, stillZero, stillZero)},
			withdraws(store.CauseInconclusive,
				"inconclusive: check errors failed 2 times in a row: the query returned 0 for reader pod")},
		{"it excuses no other reader", given{
			bake, baking("pod", "other"),
			round(decision.QueryResult{Failing: []string{"pod", "other"}, FailedBefore: []string{"pod"}}),
		},
			want{ready: "Progressing", says: "failed: the query returned 0 for reader other"}},
		{"a reader that joined in the bake needs no sample", given{bake, newJoin, newcomerLacks}, passed},
		{"until the next step", given{bake, newJoin, newcomerLacks, nextStep, after(interval), newcomerLacks},
			pending("for reader new")},
	})
}

func TestRulesOfWhatAQueryAsks(t *testing.T) {
	var many []store.Reader
	var firstHundred []string
	for i := range 101 {
		many = append(many, store.Reader{Name: fmt.Sprintf("pod-%03d", i), State: store.ReaderAccepted})
		firstHundred = append(firstHundred, many[i].Name)
	}
	readers := func(list ...store.Reader) edit { return func(o *decision.Observed) { o.Readers.Readers = list } }
	approval := epoch.Add(time.Minute)
	for _, c := range []struct {
		name     string
		given    given
		readers  []string
		baseline time.Time
	}{
		{"before a start, the working readers and an export's pods", given{readers(
			store.Reader{Name: "works", State: store.ReaderAccepted},
			store.Reader{Name: "rejects", State: store.ReaderRejected},
			store.Reader{Name: "rescued", State: store.ReaderAccepted, FailsOnStable: true},
			store.Reader{Name: "ahead", State: store.ReaderAccepted, Candidate: true},
			store.Reader{Name: "export", State: store.ReaderAccepted, Kind: store.KindExport, Pods: []string{"works", "web"}},
		)}, []string{"web", "works"}, time.Time{}},
		{"up to 100", given{readers(many...)}, firstHundred[:100], time.Time{}},
		{"in a rollout, the candidate's readers since its start", given{bRuns, baking("pod")}, []string{"pod"}, startOf("b")},
		{"or since its approval", given{bRuns, baking("pod"),
			func(o *decision.Observed) { o.Channel.Rollout.Approved = approval }}, []string{"pod"}, approval},
	} {
		query := decision.Decide(given{checks("errors"), keys("b"), all(c.given...)}.observed()).Query
		if query == nil || !slices.Equal(query.Readers, c.readers) ||
			!query.Baseline.Equal(c.baseline) || query.Timeout != 2*interval {
			t.Errorf("%s: got %+v, want the readers %q and the baseline %v", c.name, query, c.readers, c.baseline)
		}
	}
}

func TestChecksIgnoreTheNamesOfImporters(t *testing.T) {
	o := given{checks("errors"), bRuns, baking("configset:shop/cart")}.observed()
	if query := decision.Decide(o).Query; query == nil || len(query.Readers) > 0 {
		t.Errorf("Decide(an importer has the candidate).Query = %+v, want a round without readers", query)
	}
}
