package decision

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// maxFailures is the number of failures in a row that withdraw a rollout.
	maxFailures = 2
	// MaxReaders limits the readers of a trial.
	MaxReaders = 100
)

// Round is one run of all checks. It is read-only once finished.
type Round struct {
	// Rollout is 0 in a trial before a start.
	Rollout uint64
	Step    int
	Readers []string
	Checks  []v1.ChannelCheck
	Began   time.Time
	Timeout time.Duration
	// Baseline is a time before any reader had the candidate. It is zero in a trial.
	Baseline time.Time
	// Posted is set once the leader knows the results.
	Posted bool

	// patience is how long a reader's first passing sample may take.
	patience time.Duration
	// baked is set once the step's bake has begun.
	baked   bool
	joined  map[string]joining
	results []result
}

// joining says when the operator first saw a reader with the candidate.
type joining struct {
	at time.Time
	// lateIn is the step whose bake had begun before that, or 0.
	lateIn int
}

// Answer is what Prometheus says to one query. In its lists, "" stands for all readers together.
type Answer struct {
	// Problem says why the answer is no verdict.
	Problem string
	// Lacking are the readers without a sample, and Failing those whose sample is 0.
	// FailedBefore are those whose sample was 0 at Round.Baseline.
	Lacking, Failing, FailedBefore []string
}

// result is a check's verdict. Without a failure and without anything to await, it passes.
type result struct {
	Answer
	failure, awaits string
	// conclusive is set if the failure is evidence against the candidate.
	conclusive bool
	// inARow counts the failures of this check, up to this round.
	inARow int
}

// current returns the last round if it is about a rollout and the spec's checks, or nil.
func (o *Observed) current(rollout uint64) *Round {
	if o.Round == nil || o.Round.Rollout != rollout || !slices.Equal(o.Round.Checks, o.Resource.Spec.Checks) {
		return nil
	}
	return o.Round
}

func (o *Observed) newRound(readers []string) *Round {
	return &Round{Readers: readers, Checks: o.Resource.Spec.Checks, Began: o.Now, Timeout: 2 * o.Channel.Policy.CheckInterval()}
}

// workingReaders names the readers that a trial asks about. An export stands for its pods.
func (o *Observed) workingReaders() (names []string) {
	for _, reader := range o.Readers.Readers {
		if reader.State != store.ReaderAccepted || reader.Candidate || reader.FailsOnStable {
			continue
		}
		if names = append(names, reader.Pods...); reader.Kind != store.KindExport {
			names = append(names, reader.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), MaxReaders)]
}

// checksWork reports whether Prometheus has just evaluated each query, with data for the stable
// release's readers. Otherwise a typing error or an outage would withdraw a good change.
func (o *Observed) checksWork(n *Next) bool {
	if len(o.Resource.Spec.Checks) == 0 {
		return true
	}
	if !o.HasPrometheus {
		n.Why = because(v1.ReasonChecksUnavailable, "No rollout starts, because the operator has no Prometheus. Set the chart value prometheus.url, or remove spec.checks.")
		return false
	}
	trial := o.current(0)
	fresh := trial != nil && trial.Began.After(o.Keys.Changed) && o.Now.Sub(trial.Began) < trial.Timeout
	if !fresh {
		n.Query = o.newRound(o.workingReaders())
	}
	n.Why = progressing("The operator is trying the checks.")
	var warnings []Why
	for i := 0; trial != nil && i < len(trial.results); i++ {
		switch answer, name := trial.results[i].Answer, trial.Checks[i].Name; {
		case answer.Problem != "":
			n.Why = because(v1.ReasonChecksUnavailable, "No rollout starts, because check %s can't run: %s.", name, oneLine(answer.Problem))
			return false
		case len(trial.Readers) == 0:
		case slices.Contains(answer.Lacking, ""):
			n.Why = because(v1.ReasonChecksUnavailable, "No rollout starts, because check %s has no data for the readers %s. Check that Prometheus scrapes them, "+
				"that the query's labels match, and that its window spans three scrapes, as [3m] does at the default interval.", name, some(trial.Readers))
			return false
		case len(answer.Failing) > 0:
			warnings = append(warnings, because("CheckFailsAlready", "Check %s returns 0%s before the rollout, so it passes only if the change is the fix.", name, about(answer.Failing[0])))
		case len(answer.Lacking) > 0:
			warnings = append(warnings, because("CheckLacksReaders", "Check %s has no data for the readers %s. It can't pass while one of them has the candidate and no data.", name, some(answer.Lacking)))
		}
	}
	if fresh {
		n.Warnings = append(n.Warnings, warnings...)
	}
	return fresh
}

// judge turns the last round into passes or a failure, and asks for the next round.
func (o *Observed) judge(n *Next, r *store.Rollout) {
	if len(o.Resource.Spec.Checks) == 0 || !o.HasPrometheus {
		return
	}
	last, passed := o.current(r.ID), true
	for i := 0; last != nil && i < len(last.results); i++ {
		result, name := last.results[i], last.Checks[i].Name
		passed = passed && result.failure == "" && result.awaits == ""
		post := !last.Posted && o.Now.Sub(last.Began) < last.Timeout && slices.Contains(o.Channel.Policy.Checks, name)
		switch {
		case result.inARow >= maxFailures && r.Halted == "":
			n.Action, n.Passed, n.Pending = FailCheck, nil, nil
			if n.Reason = fmt.Sprintf("check %s failed %d times in a row: %s", name, result.inARow, result.failure); !result.conclusive {
				n.Reason = "inconclusive: " + n.Reason
			}
			return
		case result.failure != "":
			n.Why.Message += fmt.Sprintf(" Check %s failed: %s.", name, result.failure)
		case result.awaits != "":
			if n.Why.Message += fmt.Sprintf(" Check %s waits for %s.", name, result.awaits); post {
				n.Pending = append(n.Pending, name)
			}
		case post:
			n.Passed = append(n.Passed, name)
		}
	}
	p := r.Progress
	if p == nil || len(p.Readers) == 0 {
		return
	}
	if p.BakeLeftMillis > 0 {
		n.Wait = min(n.Wait, time.Duration(p.BakeLeftMillis)*time.Millisecond+o.Quiet/50)
	}
	// After the bake, only a new pass is missing.
	if last == nil || o.Now.Sub(last.Began) >= o.Channel.Policy.CheckInterval() || passed && last.Posted && p.AwaitsCheck() {
		n.Query = o.nextRound(r, last)
	}
}

// nextRound continues last, which may be nil.
func (o *Observed) nextRound(r *store.Rollout, last *Round) *Round {
	last = cmp.Or(last, new(Round))
	round, late := o.newRound(r.Progress.Readers), last.baked && last.Step == r.Step
	round.Rollout, round.Step, round.Baseline, round.baked = r.ID, r.Step, cmp.Or(r.Approved, r.Started), late || r.Progress.BakeLeftMillis > 0
	if millis := o.Channel.Policy.TimeoutMillis; millis != nil {
		round.patience = time.Duration(*millis) * time.Millisecond
	}
	round.joined = map[string]joining{}
	for _, name := range round.Readers {
		joined, known := last.joined[name]
		if !known {
			if joined.at = o.Now; late {
				joined.lateIn = r.Step
			}
		}
		if round.joined[name] = joined; joined.at.After(round.joined[""].at) {
			round.joined[""] = joining{at: joined.at}
		}
	}
	return round
}

// Finish turns one answer for each check into its verdict. before is the round before, or nil.
func (r *Round) Finish(answers []Answer, before *Round) {
	continues := before != nil && before.Rollout == r.Rollout && slices.Equal(before.Checks, r.Checks)
	for i, answer := range answers {
		result := r.assess(answer)
		if result.failure != "" {
			if result.failure, result.inARow = oneLine(result.failure), 1; continues {
				result.inARow += before.results[i].inARow
			}
		}
		r.results = append(r.results, result)
	}
}

// assess gives a reader time for its first sample. It also gives time to a reader that failed
// before the rollout: a query's window keeps the old errors after their fix has arrived.
func (r *Round) assess(answer Answer) result {
	verdict := result{Answer: answer, failure: answer.Problem}
	overdue := func(name string) bool { return r.Began.Sub(r.joined[name].at) >= r.patience }
	for _, name := range answer.Failing {
		if !slices.Contains(answer.FailedBefore, name) || overdue(name) {
			verdict.failure, verdict.conclusive = "the query returned 0"+about(name), !slices.Contains(answer.FailedBefore, name)
		}
		if verdict.conclusive {
			return verdict
		}
		verdict.awaits = "a result of 1" + about(name) + ", as it was 0 before the rollout"
	}
	for _, name := range answer.Lacking {
		if overdue(name) {
			verdict.failure = fmt.Sprintf("the query returned no data%s within %v", about(name), r.patience)
		} else if r.joined[name].lateIn != r.Step { // A newcomer doesn't hold up a step.
			verdict.awaits = "the first data" + about(name)
		}
	}
	return verdict
}

func about(reader string) string {
	if reader == "" {
		return ""
	}
	return " for reader " + reader
}

// oneLine makes a text fit for a withdrawal's reason.
func oneLine(text string) string {
	const maxBytes = 300
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""), unicode.IsControl), " ")
}
